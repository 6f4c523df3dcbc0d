/**
 * A FUSE server whose file system is one empty directory. It runs as a process with /dev/fuse as descriptor 3, so
 * that a test can suspend or kill it (see fuse-mount.ts). The numbers are those of the kernel's fuse.h.
 */
import { readSync, writeSync } from 'node:fs';

const device = 3;
const [noSuchFile, notImplemented] = [-2, -38];
const [lookup, forget, getattr, statfs, init, opendir, readdir, releasedir, interrupt] = [
  1, 2, 3, 17, 26, 27, 28, 29, 36,
];

function withWords(length: number, words: Record<number, number> = {}): Buffer {
  const body = Buffer.alloc(length);
  for (const [offset, value] of Object.entries(words)) body.writeUInt32LE(value, Number(offset));
  return body;
}

const replies = new Map<number, Buffer | number>([
  [init, withWords(64, { 0: 7, 4: 23, 20: 4096 })],
  [getattr, withWords(104, { 16: 1, 76: 0o40777, 80: 2 })],
  [statfs, withWords(80, { 40: 4096, 44: 255 })],
  [opendir, withWords(16)],
  [readdir, withWords(0)],
  [releasedir, withWords(0)],
  [lookup, noSuchFile],
]);

for (const request = Buffer.alloc(1 << 17); readSync(device, request) > 0;) {
  const operation = request.readUInt32LE(4);
  if (operation === forget || operation === interrupt) continue;
  const reply = replies.get(operation) ?? notImplemented;
  const response = Buffer.concat([Buffer.alloc(16), ...(typeof reply === 'number' ? [] : [reply])]);
  response.writeUInt32LE(response.length, 0);
  response.writeInt32LE(typeof reply === 'number' ? reply : 0, 4);
  request.copy(response, 8, 8, 16);
  writeSync(device, response);
}
