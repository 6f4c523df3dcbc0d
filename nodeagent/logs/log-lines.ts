/**
 * Parses container logs, without doing any I/O. The container monitor, conmon, writes logs in the k8s-file
 * format, which is the same as the CRI log format:
 *
 *   2026-11-21T00:09:54.588719019+00:00 stdout F text      F: ends a line; P: continued in the next entry
 *
 * The `unconfined` driver runs tasks as plain host processes. Their logs are plain text without timestamps.
 *
 * Invariant: the parser never alters the logged bytes. While it waits for a newline, it buffers at most
 * `maxEntryBytes`.
 */

import { formatRoundedBytes } from '../../api/meta/quantity.ts';

export type LogFormat = 'k8s-file' | 'plain';

export interface LogEntry {
  /**
   * The entry's timestamp, in RFC 3339 format with nanoseconds. Empty if the log is in the plain-text format.
   */
  time: string;
  stream: 'stdout' | 'stderr';
  text: Buffer;
  /** Whether this entry ends a line, as opposed to being a partial line. */
  isEnd: boolean;
  /** Set if the container did not write this entry, which stands for output that is missing. */
  isLoss?: true;
}

/** Describes a gap in a log. `bytes` is the size that the missing output had in the log files, if it is known. */
export function lossText(bytes: number | undefined): string {
  return bytes === undefined
    ? 'output is missing here, because the node has deleted it or could not store it'
    : `${formatRoundedBytes(bytes)} of the log are missing here, because the log exceeded its size limit`;
}

export function lossEntry(bytes: number | undefined, time = ''): LogEntry {
  return { time, stream: 'stderr', text: Buffer.from(lossText(bytes)), isEnd: true, isLoss: true };
}

const newline = 0x0a;
const space = 0x20;
/**
 * The maximum number of bytes to buffer for one log entry. Entries written by conmon (the container monitor)
 * are much shorter, but a line in a plain-text log can be of any length.
 */
const maxEntryBytes = 64 * 1024;

/** Splits a byte stream into log entries, buffering an incomplete last entry. */
export class LogLines {
  readonly #format: LogFormat;
  #rest: Buffer = Buffer.alloc(0);

  constructor(format: LogFormat) {
    this.#format = format;
  }

  push(chunk: Buffer): LogEntry[] {
    const bytes = this.#rest.length > 0 ? Buffer.concat([this.#rest, chunk]) : chunk;
    const entries: LogEntry[] = [];
    let begin = 0;
    for (let end = bytes.indexOf(newline); end >= 0; end = bytes.indexOf(newline, begin)) {
      entries.push(parseEntry(bytes.subarray(begin, end), this.#format));
      begin = end + 1;
    }
    this.#rest = Buffer.from(bytes.subarray(begin));
    return this.#rest.length > maxEntryBytes ? [...entries, ...this.#takeRest()] : entries;
  }

  /** The number of buffered bytes that do not form a complete entry yet. */
  get restBytes(): number {
    return this.#rest.length;
  }

  /** Returns the unterminated last line of a plain-text log, if there is one. */
  flush(): LogEntry[] {
    return this.#rest.length === 0 || this.#format !== 'plain' ? [] : this.#takeRest();
  }

  #takeRest(): LogEntry[] {
    const text = this.#rest;
    this.#rest = Buffer.alloc(0);
    return [{ time: '', stream: 'stdout', text, isEnd: false }];
  }
}

/** Parses one log line. A line that is not in the k8s-file format is treated as plain stdout text. */
export function parseEntry(line: Buffer, format: LogFormat): LogEntry {
  const timeEnd = line.indexOf(space);
  const streamEnd = line.indexOf(space, timeEnd + 1);
  const stream = line.toString('latin1', timeEnd + 1, streamEnd);
  const tag = line.toString('latin1', streamEnd + 1, streamEnd + 2);
  const isEntry =
    format === 'k8s-file' &&
    timeEnd > 0 &&
    (stream === 'stdout' || stream === 'stderr') &&
    (tag === 'F' || tag === 'P');
  if (!isEntry) return { time: '', stream: 'stdout', text: line, isEnd: true };
  const time = line.toString('latin1', 0, timeEnd);
  return { time, stream, text: line.subarray(streamEnd + 3), isEnd: tag === 'F' };
}

const lineFeed = Buffer.from('\n');

/** Returns output as conmon would log it. */
export function formatEntries(
  output: Buffer,
  { stream, timeMs }: Pick<LogEntry, 'stream'> & { timeMs: number },
): Buffer {
  const prefix = `${new Date(timeMs).toISOString().replace('Z', '000000+00:00')} ${stream}`;
  const parts: Buffer[] = [];
  for (let begin = 0; begin < output.length;) {
    const end = output.indexOf(newline, begin);
    const text = output.subarray(begin, end < 0 ? undefined : end);
    parts.push(Buffer.from(`${prefix} ${end < 0 ? 'P' : 'F'} `), text, lineFeed);
    begin += text.length + 1;
  }
  return Buffer.concat(parts);
}

/**
 * Formats log entries for display. One line of output may be split across several log entries. Such a line
 * gets only one timestamp, at its start.
 */
export class LogPrinter {
  readonly #timestamps: boolean;
  #atLineStart = true;

  constructor(timestamps: boolean) {
    this.#timestamps = timestamps;
  }

  print(entries: readonly LogEntry[]): Buffer {
    const parts: Buffer[] = [];
    for (const { time, text, isEnd, isLoss } of entries) {
      if (isLoss && !this.#atLineStart) parts.push(lineFeed);
      if ((this.#atLineStart || isLoss) && this.#timestamps && time !== '')
        parts.push(Buffer.from(`${time} `));
      if (isLoss) parts.push(Buffer.from('gantry: '));
      parts.push(text);
      if (isEnd) parts.push(lineFeed);
      this.#atLineStart = isEnd;
    }
    return Buffer.concat(parts);
  }
}
