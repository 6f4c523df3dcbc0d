/**
 * A machine-wide lock that lets only one `gantry up` or `gantry down` run at a time. Each command can then
 * see which subnets, names, ports and processes the previous command used.
 *
 * A process takes the lock by binding a fixed UDP port, which no component uses. The kernel lets only one
 * process bind the port, across all users. It releases the port when that process exits.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import { lockFile } from '../../nodeagent/file-lock.ts';
import { claimUdpPort } from '../host/ports.ts';
import { type ClusterHome, readRecord } from './cluster-home.ts';

export const lockPort = 7442;
const retryMs = 20;
/** How long to wait for the lock. It is normally held for only a second or two. */
const timeoutMs = 60_000;

/** Runs `body` while holding the machine-wide lock. Throws ApiError Timeout if the lock cannot be acquired. */
export async function withMachineLock<T>(clock: Clock, body: () => Promise<T>): Promise<T> {
  const lock = await poll(() => claimUdpPort(lockPort), { clock, intervalMs: retryMs, timeoutMs });
  if (!lock)
    throw new ApiError(
      'Timeout',
      `timed out after ${timeoutMs / 1000} s waiting for another 'gantry up' or 'gantry down' to finish. These commands bind UDP port ${lockPort} of 127.0.0.1 as a lock; if neither is running, stop the program that uses that port`,
    );
  try {
    return await body();
  } finally {
    lock.close();
  }
}

/**
 * Like `withMachineLock`, for a change to one cluster. The node pools of a rootless cluster run in another network
 * namespace, where the port excludes no command, so that cluster also has a lock file.
 */
export function withClusterLock<T>(home: ClusterHome, clock: Clock, body: () => Promise<T>): Promise<T> {
  return withMachineLock(clock, async () => {
    if (!(await readRecord(home))?.rootless) return body();
    const unlock = await lockFile(home.path('lock'), AbortSignal.timeout(timeoutMs));
    return body().finally(unlock);
  });
}
