/**
 * Reads the log of one start of a container, oldest file first, and goes on as it grows.
 *
 * Invariant: every entry is given once and in order, across rotations: a file is read to its end before
 * its successor is opened.
 */
import { type FileHandle, open, stat } from 'node:fs/promises';
import { type Clock, systemClock } from '../../lib/clock.ts';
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
  /** Only lines with this in them. */
  grep?: Buffer;
  /** Only what was written there. */
  stream?: LogEntry['stream'] | undefined;
}

export interface LogSource {
  /** Oldest first; the last one is still written to. */
  files: string[];
  format: LogFormat;
  /** False once nothing will be written any more. */
  isLive: () => boolean;
}

export interface Reading {
  signal?: AbortSignal;
  clock?: Clock;
}

const chunkBytes = 64 * 1024;

/** Ends when the log does, when it is not followed at its present end, or when `signal` aborts. */
export async function* readLog(
  source: LogSource,
  query: LogQuery,
  reading: Reading = {},
): AsyncGenerator<Buffer> {
  yield* printLog(entriesOf(source, query, reading), query);
}

/** Those entries that are wanted, as text. */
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

/** What is written behind `start` in the newest file, until nothing will be any more or `signal` aborts. */
export async function* followLog(
  { files, format, isLive }: LogSource,
  start: OpenLog | undefined,
  reading: Reading,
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
  reading: Reading,
): AsyncGenerator<LogEntry[]> {
  const path = files.at(-1);
  if (path === undefined) return;
  const start = await openStart({ files, format, isLive }, tailLines);
  yield* growingFile({ path, start, lines: new LogLines(format), isLive, follow }, reading);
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

/** The file in which the last lines begin, there. */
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
  /** Of the newest file. */
  path: string;
  /** Where to begin. Undefined: there is no file. */
  start: OpenLog | undefined;
  lines: LogLines;
  isLive: () => boolean;
  follow: boolean;
}

async function* growingFile(
  { path, start, lines, isLive, follow }: GrowingFile,
  { signal, clock = systemClock }: Reading,
): AsyncGenerator<LogEntry[]> {
  const changes = follow ? new LogChanges(path, clock) : undefined;
  let file = start;
  try {
    while (file && !signal?.aborted) {
      // Asked before reading: what was written before the end is read after it.
      const wasLive = isLive();
      const isOld = (await successorOf(file, path)) !== undefined;
      yield* rest(file, lines);
      if (isOld) {
        // Asked again: names have moved on if that took long.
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
  /** Read so far. */
  atBytes: number;
}

async function openLog(path: string): Promise<OpenLog | undefined> {
  const handle = await open(path, 'r').catch(() => undefined);
  return handle && { handle, atBytes: 0 };
}

/** The newest file, or what comes behind its present end; it stays the one that is read, whatever its name becomes. */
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
  // Emptied in place (driver unconfined): what follows begins at the front.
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
 * The file that was begun after this one, which nothing is written to any more then. Told by what the names stand for
 * now: there may have been several rotations since it was opened. Undefined: it is the newest.
 */
async function successorOf({ handle }: OpenLog, path: string): Promise<string | undefined> {
  const { ino, mtimeMs } = await handle.stat();
  const newer: { name: string; timeMs: number }[] = [];
  for (const name of [path, ...rotatedPaths(path)]) {
    const found = await stat(name).catch(() => undefined);
    if (found?.ino === ino) return newer.at(-1)?.name;
    if (found) newer.push({ name, timeMs: Math.trunc(found.mtimeMs) });
  }
  // One that was cut meanwhile (log-cut.ts) is another file, with the same time.
  const copy = newer.findIndex(({ timeMs }) => timeMs === Math.trunc(mtimeMs));
  return copy < 0 ? newer.at(-1)?.name : newer[copy - 1]?.name;
}
