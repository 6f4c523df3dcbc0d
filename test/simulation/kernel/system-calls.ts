/**
 * Redirects the functions of Node.js that depend on the outside world: time, randomness, files and the thread pool.
 * Outside a simulated process they work as usual. Import this file first, because modules keep references to them.
 */
import childProcess from 'node:child_process';
import crypto from 'node:crypto';
import dns from 'node:dns';
import fs from 'node:fs';
import net from 'node:net';
import { Transform } from 'node:stream';
import zlib from 'node:zlib';
import { delay, epochMs, type KernelEvent, kernel, self } from './kernel.ts';

type Call = (...args: unknown[]) => unknown;
const methodOf = (owner: object, name: string): Call => Reflect.get(owner, name);

function redirect(owner: object, name: string, simulated: (...args: never[]) => unknown): void {
  const real = methodOf(owner, name);
  function value(this: unknown, ...args: never[]): unknown {
    return kernel.current ? simulated(...args) : real.apply(this, args);
  }
  Object.defineProperty(owner, name, { value, writable: true });
}

class Timeout {
  readonly event: KernelEvent;

  constructor(delayMs: number, work: () => unknown) {
    this.event = self().after(delayMs, work);
  }

  unref(): this {
    return this;
  }
}

redirect(Date, 'now', () => epochMs + kernel.nowMs + self().host.clockOffsetMs);
redirect(performance, 'now', () => kernel.nowMs);
redirect(process.hrtime, 'bigint', () => BigInt(Math.floor(kernel.nowMs)) * 1_000_000n);
redirect(
  globalThis,
  'setTimeout',
  (work: Call, ms: number) => new Timeout(ms >= 1 ? Math.ceil(ms) : 1, work),
);
redirect(globalThis, 'setImmediate', (work: Call, ...args: unknown[]) => new Timeout(0, () => work(...args)));
redirect(globalThis, 'clearTimeout', (timeout?: Timeout) => {
  if (timeout) timeout.event.work = undefined;
});
redirect(globalThis, 'queueMicrotask', (work: Call) => void Promise.resolve().then(work));
redirect(AbortSignal, 'timeout', (ms: number) => {
  const limit = new AbortController();
  self().after(ms, () => limit.abort(new DOMException('The operation timed out', 'TimeoutError')));
  return limit.signal;
});

const randomBytes = (length: number): Buffer =>
  Buffer.from(Array.from({ length }, () => Math.floor(kernel.random.next() * 256)));
redirect(Math, 'random', () => kernel.random.next());
redirect(crypto, 'randomBytes', randomBytes);
redirect(crypto, 'randomUUID', () =>
  randomBytes(15)
    .toString('hex')
    .replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-'),
);

for (const name of ['deflateRaw', 'inflateRaw', 'gzip', 'gunzip'])
  redirect(zlib, name, (...args: unknown[]) => {
    const done = args.pop() as Call;
    delay(1)
      .then(() => methodOf(zlib, `${name}Sync`)(...args))
      .then((result) => done(null, result), done);
  });
redirect(zlib, 'createGzip', () => {
  const chunks: Buffer[] = [];
  return new Transform({
    transform(chunk, _encoding, done) {
      chunks.push(chunk);
      done();
    },
    flush: (done) => done(null, zlib.gzipSync(Buffer.concat(chunks))),
  });
});

for (const name of ['getuid', 'getgid']) redirect(process, name, () => 0);

function onDisk(name: string, args: unknown[]): unknown {
  if (args[0] === '/proc/uptime') return `${kernel.nowMs / 1000} 0`;
  const { disk } = self().host;
  const [path = '', newPath = ''] = args as string[];
  // Unlike the kernel, memfs follows a symbolic link when it renames or removes one.
  const isLink = (one: string) => disk.lstatSync(one, { throwIfNoEntry: false })?.isSymbolicLink();
  if (!((name === 'renameSync' || name === 'rmSync') && isLink(path)))
    return methodOf(disk, name).apply(disk, args);
  if (name === 'renameSync') {
    if (isLink(newPath)) disk.unlinkSync(newPath);
    disk.symlinkSync(disk.readlinkSync(path), newPath);
  }
  return disk.unlinkSync(path);
}

for (const name of Object.keys(fs).filter((one) => /Sync$|^create\w+Stream$/.test(one)))
  redirect(fs, name, (...args: unknown[]) => onDisk(name, args));
for (const name of Object.keys(fs.promises).filter((one) => one !== 'constants'))
  redirect(fs.promises, name, async (...args: unknown[]) => {
    // Each call is an event of its own, so that a process can be killed between any two.
    await delay(1);
    const { promises } = self().host.disk;
    return name.startsWith('open')
      ? methodOf(promises, name).apply(promises, args)
      : onDisk(`${name}Sync`, args);
  });

for (const [owner, name] of [
  [net.Socket.prototype, 'connect'],
  [net.Server.prototype, 'listen'],
  [childProcess.ChildProcess.prototype, 'spawn'],
  [childProcess, 'spawnSync'],
  [dns, 'lookup'],
  [dns.promises, 'lookup'],
  [process, 'kill'],
] as const)
  redirect(owner, name, () => {
    const error = new Error(`${self().name} called ${name}(), for which the simulation has no model`);
    kernel.fail(error);
    throw error;
  });
