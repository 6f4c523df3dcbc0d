/** Reads and writes length-prefixed frames on blocking file descriptors. */
import { readSync, writeSync } from 'node:fs';

/** Fills the buffer, and returns the part that was read. That part is shorter only at the end of the input. */
export function readFully(fd: number, buffer: Buffer): Buffer {
  let length = 0;
  while (length < buffer.length) {
    const count = readSync(fd, buffer, length, buffer.length - length, null);
    if (count === 0) break;
    length += count;
  }
  return buffer.subarray(0, length);
}

export function writeFully(fd: number, data: Buffer, position?: number): void {
  for (let done = 0; done < data.length;)
    done += writeSync(fd, data, done, data.length - done, position === undefined ? null : position + done);
}

export function writeFrame(fd: number, ...parts: Buffer[]): void {
  const frame = Buffer.concat([Buffer.alloc(4), ...parts]);
  frame.writeUInt32BE(frame.length - 4);
  writeFully(fd, frame);
}

/** Yields frames up to the next empty one. Throws if the input ends before it. */
export function* framesFrom(fd: number): Generator<Buffer, undefined> {
  for (;;) {
    const length = readExactly(fd, 4).readUInt32BE();
    if (length === 0) return;
    yield readExactly(fd, length);
  }
}

export function readExactly(fd: number, length: number): Buffer {
  const data = readFully(fd, Buffer.allocUnsafe(length));
  if (data.length < length) throw new Error('the input ended early');
  return data;
}
