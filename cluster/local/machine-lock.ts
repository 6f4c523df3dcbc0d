/**
 * One `up` at a time prepares a cluster on this machine, and no `down` removes one meanwhile: what it takes (subnet,
 * names, ports) or starts is there for the next one to see. The lock is a UDP port that no part uses: the kernel gives it to one process, whoever
 * runs it, and takes it back when that ends.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import { claimUdpPort } from '../host/ports.ts';

const lockPort = 7442;
const retryMs = 20;
/** Preparing takes a second or two. */
const timeoutMs = 60_000;

/** Runs `body` while no other process of this machine runs one. Throws Timeout when its turn does not come. */
export async function withMachineLock<T>(clock: Clock, body: () => Promise<T>): Promise<T> {
  const deadline = clock.monotonicMs() + timeoutMs;
  let lock = await claimUdpPort(lockPort);
  while (!lock) {
    if (clock.monotonicMs() > deadline)
      throw new ApiError(
        'Timeout',
        `UDP port ${lockPort} of 127.0.0.1 is held for ${timeoutMs / 1000} s already, by another 'gantry up' or 'gantry down', or by another program`,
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
