/**
 * Reads the log of one run of a container, oldest file first, and optionally follows it.
 *
 * Invariant: every entry is returned once and in order, even across rotations, because each file is read to
 * its end before the next is opened.
 */
import { type FileHandle, open, stat } from 'node:fs/promises';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { ifMissing } from '../../lib/errors.ts';
import { LogChanges } from './log-changes.ts';
import { rotatedPaths } from './log-files.ts';
import { type LogEntry, type LogFormat, LogLines, LogPrinter } from './log-lines.ts';
import { tailStart } from './log-tail.ts';

export interface LogQuery {
  follow?: boolean;
  tailLines?: number;
  sinceMs?: number;
  timestamps?: boolean;
  limitBytes?: number;
  /** If set, only lines that contain these bytes are returned. */
  grep?: Buffer;
  /** If set, only this stream (stdout or stderr) is returned. */
  stream?: LogEntry['stream'] | undefined;
}

export interface LogSource {
  /** The log's files, oldest first. The last one is the active file. */
  files: string[];
  format: LogFormat;
  /** Reports whether the container may still write to the log. */
  isLive: () => boolean;
}

export interface LogReadOptions {
  signal?: AbortSignal;
  clock?: Clock;
}

const chunkBytes = 64 * 1024;

/**
 * Yields the formatted log. Stops at the current end or, with `follow`, when the container exits. Also stops
 * when `signal` aborts.
 */
export async function* readLog(
  source: LogSource,
  query: LogQuery,
  reading: LogReadOptions = {},
): AsyncGenerator<Buffer> {
  yield* printLog(entriesOf(source, query, reading), query);
}

/** Filters log entries by the query and formats them as text. */
export async function* printLog(log: AsyncIterable<LogEntry[]>, query: LogQuery): AsyncGenerator<Buffer> {
  const printer = new LogPrinter(query.timestamps ?? false);
  let left = query.limitBytes ?? Number.POSITIVE_INFINITY;
  for await (const entries of log) {
    const text = printer.print(entries.filter((entry) => isWanted(entry, query)));
    if (text.length > 0) yield text.subarray(0, left);
    left -= text.length;
    if (left <= 0) return;
  }
}

/** Yields the entries written after `start`, until the container exits or `signal` aborts. */
export async function* followLog(
  { files, format, isLive }: LogSource,
  start: OpenLog | undefined,
  reading: LogReadOptions,
): AsyncGenerator<LogEntry[]> {
  const path = files.at(-1);
  if (path === undefined) return;
  yield* growingFile({ path, start, lines: new LogLines(format), isLive, follow: true }, reading);
}

function isWanted(
  { time, stream, text }: LogEntry,
  { sinceMs, stream: wanted = stream, grep }: LogQuery,
): boolean {
  if (stream !== wanted || (grep && !text.includes(grep))) return false;
  return sinceMs === undefined || time === '' || Date.parse(time) >= sinceMs;
}

async function* entriesOf(
  { files, format, isLive }: LogSource,
  { follow = false, tailLines }: LogQuery,
  reading: LogReadOptions,
): AsyncGenerator<LogEntry[]> {
  const path = files.at(-1);
  if (path === undefined) return;
  const start = await openStart({ files, format, isLive }, tailLines);
  const log = growingFile({ path, start, lines: new LogLines(format), isLive, follow }, reading);
  yield* follow || tailLines === undefined ? log : firstLines(log, tailLines);
}

/**
 * Stops after `count` complete lines, because a running container adds lines while its tail is being read. An
 * unterminated line at the end of the log does not count.
 */
async function* firstLines(log: AsyncIterable<LogEntry[]>, count: number): AsyncGenerator<LogEntry[]> {
  let left = count;
  for await (const entries of log) {
    const ends = entries.flatMap(({ isEnd }, index) => (isEnd ? [index + 1] : []));
    if (ends.length > left) return yield entries.slice(0, ends[left - 1] ?? 0);
    left -= ends.length;
    yield entries;
  }
}

function openStart(source: LogSource, tailLines: number | undefined): Promise<OpenLog | undefined> {
  if (tailLines === undefined) return openOldest(source.files);
  return tailLines === 0 ? openNewestLog(source, { fromStart: false }) : openTail(source, tailLines);
}

async function openOldest(files: readonly string[]): Promise<OpenLog | undefined> {
  let start: OpenLog | undefined;
  for (const file of files) start ??= await openLog(file);
  return start;
}

/**
 * Finds where the log's last `count` lines begin. Returns the open log file that contains that position, and
 * the position's byte offset.
 */
async function openTail({ files, format }: LogSource, count: number): Promise<OpenLog | undefined> {
  let oldest: OpenLog | undefined;
  for (let at = files.length - 1, left = count; at >= 0; at--) {
    const file = await openLog(files[at] ?? '');
    if (!file) continue;
    await oldest?.handle.close();
    oldest = file;
    const { atBytes, lines } = await tailStart(file.handle, { format, count: left });
    if (atBytes !== undefined) return { ...file, atBytes };
    left -= lines;
  }
  return oldest;
}

interface GrowingFile {
  /** The path of the active (newest) log file. */
  path: string;
  /** The file and offset to start reading from. Undefined if there is no log file. */
  start: OpenLog | undefined;
  lines: LogLines;
  isLive: () => boolean;
  follow: boolean;
}

async function* growingFile(
  { path, start, lines, isLive, follow }: GrowingFile,
  { signal, clock = systemClock }: LogReadOptions,
): AsyncGenerator<LogEntry[]> {
  const changes = follow ? new LogChanges(path, clock) : undefined;
  let file = start;
  try {
    while (file && !signal?.aborted) {
      // Check whether the container is running before reading the log, not after. Otherwise output written
      // just before the container exits could be missed.
      const wasLive = isLive();
      const isOld = (await successorOf(file, path)) !== undefined;
      yield* rest(file, lines);
      if (isOld) {
        // Look up again which log file follows this one. Reading this file may have taken a long time, and
        // the log may have been rotated again in the meantime.
        const next = await successorOf(file, path);
        await file.handle.close();
        file = next === undefined ? undefined : await openLog(next);
        continue;
      }
      if (!changes || !wasLive) break;
      await changes.next();
    }
    yield lines.flush();
  } finally {
    changes?.close();
    await file?.handle.close();
  }
}

export interface OpenLog {
  handle: FileHandle;
  /** The byte offset in the log file at which the next read starts. */
  atBytes: number;
}

async function openLog(path: string): Promise<OpenLog | undefined> {
  const handle = await open(path, 'r').catch(ifMissing(undefined));
  return handle && { handle, atBytes: 0 };
}

/**
 * Opens the active log file at its start or its current end. The handle stays valid if the file is rotated.
 */
export async function openNewestLog(
  { files }: LogSource,
  { fromStart }: { fromStart: boolean },
): Promise<OpenLog | undefined> {
  const path = files.at(-1);
  const file = path === undefined ? undefined : await openLog(path);
  if (!file || fromStart) return file;
  return { ...file, atBytes: (await file.handle.stat()).size };
}

async function* rest(file: OpenLog, lines: LogLines): AsyncGenerator<LogEntry[]> {
  // If the log file has shrunk, read it again from the beginning. This happens when a task runs as a plain
  // process, without a container, because such a task's log is truncated in place.
  if ((await file.handle.stat()).size < file.atBytes) file.atBytes = 0;
  for (;;) {
    const { bytesRead, buffer } = await file.handle.read(
      Buffer.allocUnsafe(chunkBytes),
      0,
      chunkBytes,
      file.atBytes,
    );
    if (bytesRead === 0) return;
    file.atBytes += bytesRead;
    yield lines.push(buffer.subarray(0, bytesRead));
  }
}

/**
 * Returns the path of the next newer log file, or undefined if this file is the newest. Compares inodes,
 * because the log may have been rotated several times since the file was opened.
 */
async function successorOf({ handle }: OpenLog, path: string): Promise<string | undefined> {
  const { ino, mtimeMs } = await handle.stat();
  const newer: { name: string; timeMs: number }[] = [];
  for (const name of [path, ...rotatedPaths(path)]) {
    const found = await stat(name).catch(ifMissing(undefined));
    if (found?.ino === ino) return newer.at(-1)?.name;
    if (found) newer.push({ name, timeMs: Math.trunc(found.mtimeMs) });
  }
  // The loop did not find the open file under any of the log's file names. It may have been too large, and
  // been replaced with a shorter copy (log-cut.ts). Such a copy keeps the original's mtime, so search by
  // mtime instead of inode.
  const copy = newer.findIndex(({ timeMs }) => timeMs === Math.trunc(mtimeMs));
  return copy < 0 ? newer.at(-1)?.name : newer[copy - 1]?.name;
}
