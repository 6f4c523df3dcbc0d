/**
 * File locking compatible with kubectl's kubeconfig lock: the process that creates `<file>.lock` may write
 * the file.
 */
import { open, rm } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, sleep, systemClock } from '../../lib/clock.ts';

/**
 * Runs `act` while holding the lock. Throws ApiError Timeout if the lock is not free within 5 s, which
 * includes a stale lock left by a crashed process.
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
  for (let tries = 0; tries < 50; tries++) {
    try {
      await (await open(path, 'wx')).close();
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    await sleep(clock, 100);
  }
  throw new ApiError(
    'Timeout',
    `the file is locked by another process; if no other process is changing it, remove the stale lock ${path}`,
  );
}
