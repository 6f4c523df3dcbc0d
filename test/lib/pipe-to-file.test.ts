/** Tests that a file does not change after `pipeToFile` has settled. */
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { createGunzip, gzipSync } from 'node:zlib';
import { afterAll, expect, it } from 'vitest';
import { pipeToFile } from '../../lib/pipe-to-file.ts';

const root = mkdtempSync(join(tmpdir(), 'gantry-pipe-'));
afterAll(() => rmSync(root, { recursive: true }));

it('writes transformed data with the given mode', async () => {
  const path = join(root, 'whole');
  await pipeToFile(Readable.from([gzipSync('text')]), path, { through: createGunzip(), mode: 0o600 });
  expect(readFileSync(path, 'utf8')).toBe('text');
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

it('has created the file by the time it reports that the source failed', async () => {
  const refused = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new Error('refused')) }) };
  const path = join(root, 'partial');
  const outcome = await pipeToFile(refused, path).catch((error) => [error.message, existsSync(path)]);
  expect(outcome).toEqual(['refused', true]);
});

it('reports a file that cannot be opened', async () => {
  const written = pipeToFile(Readable.from(['text']), join(root, 'missing', 'file'));
  await expect(written).rejects.toMatchObject({ code: 'ENOENT' });
});
