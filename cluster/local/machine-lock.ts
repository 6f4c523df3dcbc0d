/**
 * A machine-wide lock that serializes `gantry up` and `gantry down`, so that each command sees the subnets,
 * names, ports and processes of the previous one. The lock is a UDP port that no component uses. The kernel
 * grants it to only one process, across all users, and releases it when that process exits.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import { claimUdpPort } from '../host/ports.ts';

const lockPort = 7442;
const retryMs = 20;
/** How long to wait for the lock. It is normally held for only a second or two. */
const timeoutMs = 60_000;

/**
 * Runs `body` while holding the machine-wide lock. Throws ApiError Timeout if the lock cannot be acquired.
 */
export async function withMachineLock<T>(clock: Clock, body: () => Promise<T>): Promise<T> {
  const deadline = clock.monotonicMs() + timeoutMs;
  let lock = await claimUdpPort(lockPort);
  while (!lock) {
    if (clock.monotonicMs() > deadline)
      throw new ApiError(
        'Timeout',
        `timed out after ${timeoutMs / 1000} s waiting for the lock on UDP port ${lockPort} of 127.0.0.1; another 'gantry up' or 'gantry down', or another program, is holding it`,
      );
    await sleep(clock, retryMs);
    lock = await claimUdpPort(lockPort);
  }
  try {
    return await body();
  } finally {
    lock.close();
  }
}
