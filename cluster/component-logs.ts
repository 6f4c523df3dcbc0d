/**
 * Rotates component logs so that they do not fill the disk. A component keeps its log file open, so the file
 * is copied and then truncated. Lines written between the two steps may be lost.
 */
import { copyFile, stat, truncate } from 'node:fs/promises';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { Loop } from '../lib/loop.ts';

export const maxLogBytes = 32 * 1024 * 1024;
const checkEveryMs = 60_000;

/** Returns a loop that checks the log files once a minute and rotates those that are too large. */
export function boundLogs(
  files: () => readonly string[],
  { clock, logger }: { clock: Clock; logger: Logger },
): Loop {
  return new Loop({
    name: 'component log rotation',
    step: async () => {
      for (const file of files()) await boundLog(file, maxLogBytes);
    },
    intervalMs: checkEveryMs,
    clock,
    logger,
  });
}

/**
 * Rotates a log file that is larger than `maxBytes`: copies it to `<file>.1`, then truncates the original. An
 * existing `<file>.1` is overwritten.
 */
export async function boundLog(file: string, maxBytes: number): Promise<void> {
  const { size } = await stat(file).catch(() => ({ size: 0 }));
  if (size <= maxBytes) return;
  await copyFile(file, `${file}.1`).catch((error: NodeJS.ErrnoException) => {
    // If the copy fails because the disk is full, truncate the log file anyway. Freeing space matters more
    // than keeping old log lines.
    if (error.code !== 'ENOSPC') throw error;
  });
  // Truncating is safe while a component has the file open. Components open their logs in append mode, so the
  // next write goes to the start of the emptied file.
  await truncate(file);
}
