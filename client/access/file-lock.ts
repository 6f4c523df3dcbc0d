/** A lock beside a file, as kubectl has it for kubeconfigs: whoever makes `<file>.lock` may write the file. */
import { open, rm } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, sleep, systemClock } from '../../lib/clock.ts';

/** Throws ApiError Timeout when another program keeps the lock for 5 s, or died with it. */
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
    `another program is changing the file; if none is, remove its left-over lock ${path}`,
  );
}
