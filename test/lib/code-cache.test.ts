/** Tests which cache files V8 gets. `cachedDataRejected` is undefined if it got none, and false if it used one. */
import {
  chmodSync,
  chownSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import zlib from 'node:zlib';
import { afterAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { cacheDirectory, compileBundle } from '../../lib/code-cache.ts';

const root = mkdtempSync(join(tmpdir(), 'gantry-code-cache-'));
const bundle = join(root, 'program.js');
const cache = join(root, 'cache');

beforeEach(() => {
  writeFileSync(bundle, '1 + 1');
  compileBundle(bundle, cache).save?.();
});
afterAll(() => rmSync(root, { recursive: true }));

it('the second run uses the cache of the first, and does not write it again', () => {
  const { script, save } = compileBundle(bundle, cache);
  expect([script.cachedDataRejected, script.runInThisContext(), save]).toEqual([false, 2, undefined]);
});

it('runs without a cache on a Node.js that lacks crc32', () => {
  const setCrc32 = (crc32: unknown) => {
    Object.assign(zlib, { crc32 });
    syncBuiltinESMExports();
  };
  const { crc32 } = zlib;
  onTestFinished(() => setCrc32(crc32));
  setCrc32(undefined);
  const { script, save } = compileBundle(bundle, cache);
  expect([script.cachedDataRejected, script.runInThisContext(), save]).toEqual([undefined, 2, undefined]);
});

const faults: Record<string, () => void> = {
  'is for another bundle of the same length': () => writeFileSync(bundle, '3 - 1'),
  'is empty': () => truncateSync(cache, 0),
  'is incomplete': () => truncateSync(cache, 100),
  'is damaged': () => writeFileSync(cache, readFileSync(cache).fill(7, 60, 70)),
  'others can write': () => chmodSync(cache, 0o664),
  'is a symbolic link': () => {
    renameSync(cache, `${cache}.real`);
    symlinkSync(`${cache}.real`, cache);
  },
  ...(process.getuid?.() === 0 ? { 'another user owns': () => chownSync(cache, 65534, 65534) } : {}),
};

it.each(Object.entries(faults))('a cache that %s is ignored and replaced', (_fault, cause) => {
  cause();
  const { script, save } = compileBundle(bundle, cache);
  expect([script.cachedDataRejected, script.runInThisContext()]).toEqual([undefined, 2]);
  save?.();
  expect(compileBundle(bundle, cache).script.cachedDataRejected).toBe(false);
});

it('a cache that cannot be written is no error', () => {
  expect(compileBundle(bundle, join(root, 'missing/cache')).save).not.toThrow();
});

it('a cache directory that others can write is not used', () => {
  expect(cacheDirectory(root)).toBe(join(root, '.code-cache'));
  chmodSync(join(root, '.code-cache'), 0o777);
  expect(cacheDirectory(root)).toBeUndefined();
});
