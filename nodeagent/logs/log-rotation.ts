/**
 * Rotates a log when it reaches 10 MB, and retains 5 files. Rotation renames `log` to `log.1`, `log.1` to
 * `log.2` and so on. It then tells conmon, the container's supervisor process, to reopen the log. No output
 * is lost, because conmon keeps writing to the renamed file until it reopens the log. If a process has no
 * supervisor, its log is copied and truncated instead.
 */
import { closeSync, fstatSync, ftruncateSync, openSync, readSync, writeSync } from 'node:fs';
import { copyFile, rename, rm, stat } from 'node:fs/promises';
import { ifMissing } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { Runtime } from '../runtime/runtime.ts';
import type { ContainerLife, TaskRecord } from '../task/task-record.ts';
import { trimToTail } from './log-cut.ts';
import { logPaths, maxLogFiles } from './log-files.ts';

export interface LogRotationOptions {
  runtime: Runtime;
  records: () => TaskRecord[];
  logDirectory: string;
  logger: Logger;
  maxBytes?: number;
  intervalMs?: number;
}

const tenMegabytes = 10 * 1024 ** 2;
/**
 * Some logs are rotated by copying and then truncating them. The container may write more output during the
 * copy. The agent copies that additional output too, up to this many bytes. If there is more, the container
 * is writing faster than the agent can copy, and the rest is lost.
 */
const longestTail = 16 * 1024 ** 2;

export function logRotation(options: LogRotationOptions): Loop {
  const { logger, intervalMs = 10_000 } = options;
  const left = new WeakSet<ContainerLife>();
  return new Loop({ name: 'log-rotation', step: () => rotateAll(options, left), intervalMs, logger });
}

/**
 * Limits the disk space of all container logs. A running container's log is rotated when it gets too large. A
 * stopped container's log no longer grows, so it is cut down to the size limit just once. `left` remembers
 * the stopped containers that have been handled, so that later calls skip them.
 */
async function rotateAll(options: LogRotationOptions, left: WeakSet<ContainerLife>): Promise<void> {
  const { records, logDirectory, logger, maxBytes = tenMegabytes } = options;
  for (const record of records()) {
    for (const { name, starts, life } of record.containers) {
      if (life.state === 'starting' || left.has(life)) continue;
      const path = logPaths(logDirectory, record.uid, name).current(starts - 1);
      try {
        // Trim the most recently rotated log file, because it may be too large. Between two rotation checks,
        // a container can write more than the combined size limit of all its log files.
        await trimToTail(`${path}.1`, maxBytes * maxLogFiles);
        if (life.state === 'running') await keepSmall(options, life.cid, path);
        else await trimToTail(path, maxBytes * maxLogFiles);
        if (life.state !== 'running') left.add(life);
      } catch (error) {
        logger.warn({ path, err: error }, 'failed to rotate container log');
      }
    }
  }
}

async function keepSmall(
  { runtime, maxBytes = tenMegabytes }: LogRotationOptions,
  cid: string,
  path: string,
): Promise<void> {
  const size = (await stat(path).catch(ifMissing(undefined)))?.size;
  // If the log file is missing, an earlier rotation was interrupted after it renamed the file. Finish that
  // rotation by reopening the log.
  if (size === undefined && runtime.logRotation === 'reopen') await runtime.reopenLog(cid);
  else if ((size ?? 0) > maxBytes) await rotateLog(runtime, cid, path);
}

export async function rotateLog(runtime: Runtime, cid: string, path: string): Promise<void> {
  if (runtime.logRotation === 'truncate') {
    const copy = `${path}.part`;
    try {
      await copyFile(path, copy);
      // Rename the older log files (`.1` to `.2`, and so on) only after the copy succeeds. Otherwise, on a
      // full disk, every failed attempt would delete one old file.
      await ageLogs(path);
      await rename(copy, `${path}.1`);
    } finally {
      await rm(copy, { force: true });
    }
    cutLog(path, `${path}.1`);
    return;
  }
  await ageLogs(path);
  await rename(path, `${path}.1`);
  await runtime.reopenLog(cid);
}

async function ageLogs(path: string): Promise<void> {
  await rm(`${path}.${maxLogFiles - 1}`, { force: true });
  for (let age = maxLogFiles - 2; age >= 1; age--)
    await rename(`${path}.${age}`, `${path}.${age + 1}`).catch(ifMissing(undefined));
}

/**
 * Finishes a log rotation after the log has been copied. Appends to the copy any output that was written in
 * the meantime, and then truncates the log immediately. At most `longestTail` bytes are appended, and any
 * further output is lost. Output that is written in the microseconds between the last read and the truncation
 * is lost too.
 */
function cutLog(path: string, to: string): void {
  const [log, copy] = [openSync(path, 'r+'), openSync(to, 'a')];
  try {
    const buffer = Buffer.allocUnsafe(64 * 1024);
    const start = fstatSync(copy).size;
    for (let length = 1, copied = 0; length > 0 && copied < longestTail; copied += length) {
      length = readSync(log, buffer, { position: start + copied });
      writeSync(copy, buffer, 0, length);
    }
    ftruncateSync(log);
  } finally {
    closeSync(log);
    closeSync(copy);
  }
}
