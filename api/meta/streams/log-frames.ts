/**
 * The wire format of a log that is requested with `frames=true` (docs/design/0132). Plain text cannot tell a client
 * where to resume, which stream a byte belongs to, or whether the log has ended rather than the connection.
 *
 * After a fixed first line, each frame is one line of JSON, followed by the bytes of the parts that the line lists.
 * The node agent writes frames, and the API server forwards them without parsing them.
 */
import { ApiError } from '../api-error.ts';

export type OutputStream = 'stdout' | 'stderr';

/** A place in a container's log. It stays valid across log rotations and restarts of the agent. */
export interface LogPosition {
  /** The number of the container's run, counted from 0. */
  start: number;
  /** The number of bytes that were written to the log files of that run before this place. */
  offset: number;
}

export interface LogFrame {
  /** Where the log continues after this frame. Unset if the server is of an earlier release, and sent plain text. */
  position?: LogPosition;
  parts: { stream: OutputStream; bytes: Buffer }[];
  /** Describes output that is missing before this frame. */
  loss?: string | undefined;
  /** Set on the last frame of a complete response. */
  isLast?: true;
}

/** How long a node keeps output for a reader that does not confirm it, once that output would otherwise be deleted. */
export const outputHoldMs = 5 * 60_000;

export const framesPreamble = Buffer.from('gantry log frames 1\n');

export function formatPosition({ start, offset }: LogPosition): string {
  return `${start}:${offset}`;
}

/** Throws ApiError BadRequest if the text is not a result of `formatPosition`. */
export function parsePosition(text: string): LogPosition {
  const [, start, offset] = /^(\d{1,9}):(\d{1,15})$/.exec(text) ?? [];
  if (offset !== undefined) return { start: Number(start), offset: Number(offset) };
  throw new ApiError('BadRequest', `invalid position ${JSON.stringify(text)}: must be START:OFFSET`);
}

type FrameHeader = Omit<LogFrame, 'parts'> & { parts: [OutputStream, number][] };

export function encodeFrame({ parts, ...rest }: LogFrame): Buffer {
  const header: FrameHeader = { ...rest, parts: parts.map(({ stream, bytes }) => [stream, bytes.length]) };
  return Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), ...parts.map(({ bytes }) => bytes)]);
}

/**
 * Yields the whole frames of a response, and drops a last one that was cut short. A response in plain text gives at
 * least one frame, in which all output counts as standard output.
 */
export async function* decodeFrames(chunks: AsyncIterable<Buffer>): AsyncGenerator<LogFrame> {
  let rest: Buffer = Buffer.alloc(0);
  let format: 'frames' | 'text' | undefined;
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    if (format === undefined) {
      const head = rest.subarray(0, framesPreamble.length);
      if (!head.equals(framesPreamble.subarray(0, head.length))) format = 'text';
      else if (head.length === framesPreamble.length) [format, rest] = ['frames', rest.subarray(head.length)];
    }
    if (format === 'text') {
      yield { parts: [{ stream: 'stdout', bytes: rest }] };
      rest = Buffer.alloc(0);
    } else if (format === 'frames') rest = yield* wholeFrames(rest);
  }
  if (format === undefined) yield { parts: [{ stream: 'stdout', bytes: rest }] };
}

/** Yields the frames that the bytes contain, and returns the bytes of an incomplete one. */
function* wholeFrames(bytes: Buffer): Generator<LogFrame, Buffer> {
  for (let rest = bytes; ;) {
    let at = rest.indexOf('\n') + 1;
    if (at === 0) return rest;
    const header: FrameHeader = JSON.parse(rest.toString('utf8', 0, at));
    const parts: LogFrame['parts'] = [];
    for (const [stream, length] of header.parts) {
      parts.push({ stream, bytes: rest.subarray(at, at + length) });
      at += length;
    }
    if (at > rest.length) return rest;
    yield { ...header, parts };
    rest = rest.subarray(at);
  }
}
