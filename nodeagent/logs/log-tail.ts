/**
 * Finds where the last N lines of a log start by scanning backwards. Only one block is held in memory,
 * however long the lines are.
 */
import type { FileHandle } from 'node:fs/promises';
import { type LogFormat, parseEntry } from './log-lines.ts';

const newline = 0x0a;
const blockBytes = 64 * 1024;
/**
 * The number of bytes to read from the start of a log entry to find its tag: `F` for a full line or `P` for a
 * partial line.
 */
const headBytes = 64;

export interface TailStart {
  /**
   * The byte offset at which the last `count` lines of the log file start. Undefined if the file has no more
   * than `count` lines.
   */
  atBytes?: number;
  /** The number of complete lines found in the scanned part of the file. */
  lines: number;
}

export async function tailStart(
  handle: FileHandle,
  { format, count }: { format: LogFormat; count: number },
): Promise<TailStart> {
  let lines = 0;
  let entryEnd: number | undefined;
  for await (const { beginsAt, head } of entriesBackwards(handle)) {
    // Skip the first item that the backward scan yields. That item is not a complete log entry, but the data
    // after the file's last newline.
    if (entryEnd !== undefined && endsLine(head, format) && ++lines > count)
      return { atBytes: entryEnd, lines: count };
    entryEnd = beginsAt;
  }
  return { lines };
}

/** Yields the file offset and the first few bytes of each log entry, starting with the last entry. */
async function* entriesBackwards(
  handle: FileHandle,
): AsyncGenerator<{ beginsAt: number; head: Buffer<ArrayBuffer> }> {
  let later = Buffer.alloc(0);
  for (let to = (await handle.stat()).size; to > 0;) {
    const from = Math.max(0, to - blockBytes);
    const bytes = Buffer.concat([Buffer.alloc(to - from), later]);
    await handle.read(bytes, 0, to - from, from);
    for (let end = to - from; end > 0;) {
      const begin = bytes.lastIndexOf(newline, end - 1) + 1;
      if (begin === 0) break;
      yield { beginsAt: from + begin, head: bytes.subarray(begin, begin + headBytes) };
      end = begin - 1;
    }
    later = bytes.subarray(0, headBytes);
    to = from;
  }
  yield { beginsAt: 0, head: later };
}

function endsLine(head: Buffer, format: LogFormat): boolean {
  const end = head.indexOf(newline);
  return parseEntry(end < 0 ? head : head.subarray(0, end), format).isEnd;
}
