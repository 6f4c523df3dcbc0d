/**
 * File locking that is compatible with the way kubectl locks a kubeconfig. A process acquires the lock by
 * creating `<file>.lock`. Only that process may then write `<file>`.
 */
import { open, rm } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { undefinedIfCode } from '../../lib/errors.ts';
import { isSharingViolation } from '../../lib/platform.ts';
import { poll } from '../../lib/poll.ts';

/**
 * Runs `act` while holding the lock. Throws ApiError Timeout if the lock does not become free within 5 s. A
 * stale lock file left by a crashed process causes the same error.
 */
export async function withFileLock<T>(
  file: string,
  act: () => Promise<T>,
  clock: Clock = systemClock,
): Promise<T> {
  const path = `${file}.lock`;
  await take(path, clock);
  try {
    return await act();
  } finally {
    await rm(path, { force: true });
  }
}

async function take(path: string, clock: Clock): Promise<void> {
  const create = () => open(path, 'wx').catch(undefinedIfCode('EEXIST'));
  // Windows denies access to a lock file that its holder is deleting. The last attempt reports a lasting denial.
  const attempt = () =>
    create().catch((error: unknown) => (isSharingViolation(error) ? undefined : Promise.reject(error)));
  const lock = (await poll(attempt, { clock, intervalMs: 100, timeoutMs: 5000 })) ?? (await create());
  if (lock) return lock.close();
  throw new ApiError(
    'Timeout',
    `timed out waiting for the lock file ${path}; another process holds the lock, or crashed and left it behind. If no gantry or kubectl command is running, delete the lock file and try again`,
  );
}
