// @module-tag ci
/** Unpacks images that share their lowest layer, and compares the result with a full unpack. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { sha256 } from '../../../api/registry/digests.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { collectImages } from '../../../nodeagent/images/image-collection.ts';
import type { Descriptor } from '../../../nodeagent/images/image-manifest.ts';
import {
  addBlob,
  blobPath,
  imageDirectory,
  imageSizeBytes,
  inScratch,
} from '../../../nodeagent/images/image-store.ts';
import { unpackImage } from '../../../nodeagent/images/unpack.ts';
import { encodeHeader, padded, type TarHeader } from '../../kit/tar-blocks.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-bases-'));
afterAll(() => rmSync(directory, { recursive: true }));
const fresh = (): string => mkdtempSync(join(directory, 'store-'));

const entry = (path: string, body = '', header: Partial<TarHeader> = {}): Buffer =>
  Buffer.concat([
    encodeHeader({ path, type: '0', mode: 0o644, size: body.length, mtime: 7, linkPath: '', ...header }),
    padded(Buffer.from(body)),
  ]);
const layer = (...entries: Buffer[]): Buffer => Buffer.concat([...entries, Buffer.alloc(1024)]);

const nextOwner = entry('pax', '10 uid=70\n', { type: 'x' });
const base = layer(
  entry('./', '', { type: '5', mode: 0o751 }),
  nextOwner,
  entry('large', 'x'.repeat(5 << 20), { mode: 0o4755 }),
  entry('twin', '', { type: '1', linkPath: 'large' }),
  entry('link', '', { type: '2', linkPath: '/app' }),
  ...['version', 'one', 'two', 'three', 'app/old'].map((path) => entry(path, 'base')),
);
const change = (name: string): Buffer =>
  layer(entry('version', name), entry(`.wh.${name}`), entry('app/.wh..wh..opq'), entry(`link/${name}`));

async function add(store: string, ...layers: Buffer[]): Promise<string> {
  const blob = async (bytes: Buffer): Promise<Descriptor> => {
    await addBlob(store, bytes, sha256(bytes));
    return { mediaType: 'application/octet-stream', digest: sha256(bytes), size: bytes.length };
  };
  const json = (value: object): Promise<Descriptor> => blob(Buffer.from(JSON.stringify(value)));
  const config = await json({ rootfs: { type: 'layers', diff_ids: layers.map(sha256) } });
  return (await json({ config, layers: await Promise.all(layers.map(blob)) })).digest;
}

async function unpack(store: string, digest: string): Promise<unknown> {
  await inScratch(store, (scratch) => unpackImage(store, digest, scratch));
  const format = ['-printf', '%P %M %U %n %l', '-type', 'f', '-printf', ' %s %T@', ',', '-printf', '\\n'];
  const files = await runCommand('find', [join(imageDirectory(store, digest), 'rootfs'), ...format]);
  return [files.split('\n').sort(), await imageSizeBytes(store, digest)];
}

it('an image that reuses a base equals one that is unpacked in full', async () => {
  const store = fresh();
  const images = [[base, change('one')], [base, change('two')], [base, change('three')], [base]];
  for (const [index, layers] of images.entries()) {
    const [alone, digest] = [fresh(), await add(store, ...layers)];
    // The second image has saved the base, so the later ones must not read its layer.
    if (index > 1) rmSync(blobPath(store, sha256(base)));
    expect(await unpack(store, digest)).toEqual(await unpack(alone, await add(alone, ...layers)));
  }
  await expect(unpack(store, await add(store, base, layer(entry('../escaped', ''))))).rejects.toThrow(
    'outside the image root',
  );
  expect(readdirSync(join(store, 'bases'))).toHaveLength(1);
  const { removed } = await collectImages(store, {
    nowMs: Date.now(),
    minAgeMs: 0,
    inUse: async () => new Set(),
    bytes: 1,
  });
  expect([removed, readdirSync(join(store, 'bases'))]).toEqual([[], []]);
});

it('the top directory keeps the owner that a shared layer gives it', async () => {
  const store = fresh();
  for (const name of ['one', 'two']) {
    const digest = await add(store, Buffer.concat([nextOwner, base]), change(name));
    expect(String(await unpack(store, digest))).toContain('drwxr-x--x 70');
  }
});
