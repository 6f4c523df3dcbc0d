/**
 * Parses a watch response, which contains one JSON event per line.
 *
 * Invariant: bytes are decoded only at line ends, so a character split across chunks stays intact. An
 * overlong line is rejected before it exhausts memory.
 */
import { ApiError, type Status } from '../../api/meta/api-error.ts';
import type { WatchEvent } from '../../api/meta/object-meta.ts';
import { isJsonObject } from '../../lib/json.ts';

const lineFeed = 0x0a;
const maxLineBytes = 64 * 1024 * 1024;

/** Yields the non-empty lines of a byte stream, without their line feeds. */
export async function* linesOf(
  chunks: AsyncIterable<Buffer>,
  limitBytes = maxLineBytes,
): AsyncGenerator<string> {
  /** The buffered chunks of the current, incomplete line. */
  let pending: Buffer[] = [];
  let pendingBytes = 0;
  for await (const chunk of chunks) {
    let start = 0;
    for (let end = chunk.indexOf(lineFeed); end >= 0; end = chunk.indexOf(lineFeed, start)) {
      const line =
        pending.length === 0
          ? chunk.toString('utf8', start, end)
          : Buffer.concat([...pending, chunk.subarray(start, end)]).toString();
      pending = [];
      pendingBytes = 0;
      start = end + 1;
      if (line.trim() !== '') yield line;
    }
    if (start === chunk.length) continue;
    pending.push(chunk.subarray(start));
    pendingBytes += chunk.length - start;
    if (pendingBytes > limitBytes)
      throw new ApiError(
        'InternalError',
        `a line of the watch response exceeds the limit of ${limitBytes} bytes`,
      );
  }
  if (pending.length > 0)
    throw new ApiError('ServiceUnavailable', 'the watch response ended in the middle of an event');
}

/**
 * Parses one watch event. Throws the ApiError of an ERROR event, or InternalError if the line is not a valid
 * event.
 */
export function parseWatchLine<T>(line: string): WatchEvent<T> {
  const event = parseJson(line) as Partial<WatchEvent<T>> | { type: 'ERROR'; object: Status } | null;
  if (!isJsonObject(event) || !isJsonObject(event.object)) throw malformed(line);
  switch (event.type) {
    case 'ADDED':
    case 'MODIFIED':
    case 'DELETED':
    case 'BOOKMARK':
      return event as WatchEvent<T>;
    case 'ERROR':
      throw ApiError.fromStatus(event.object as Status, 500);
    default:
      throw malformed(line);
  }
}

function parseJson(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    throw malformed(line);
  }
}

function malformed(line: string): ApiError {
  return new ApiError('InternalError', `invalid watch event: ${JSON.stringify(line.slice(0, 200))}`);
}
