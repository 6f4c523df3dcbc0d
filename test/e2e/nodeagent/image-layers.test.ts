// @module-tag ci
/** Unpacks images as separate layers, and compares the result with what umoci makes of the whole image. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { sha256 } from '../../../api/registry/digests.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { fileWithHighOwner } from '../../../nodeagent/images/file-owners.ts';
import { collectImages } from '../../../nodeagent/images/image-collection.ts';
import type { Descriptor } from '../../../nodeagent/images/image-manifest.ts';
import {
  addBlob,
  blobPath,
  imageAt,
  imageSizeBytes,
  inScratch,
  type ReadyImage,
} from '../../../nodeagent/images/image-store.ts';
import { flattenImage } from '../../../nodeagent/images/layers/flatten.ts';
import { readLayerMeta } from '../../../nodeagent/images/layers/layer-store.ts';
import { readableRootfs } from '../../../nodeagent/images/layers/merged-view.ts';
import { unpackImage } from '../../../nodeagent/images/unpack.ts';
import { encodeHeader, padded, type TarHeader } from '../../kit/tar-blocks.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-layers-'));
afterAll(() => rmSync(directory, { recursive: true }));
const fresh = (): string => mkdtempSync(join(directory, 'store-'));

const entry = (path: string, body = '', header: Partial<TarHeader> = {}): Buffer =>
  Buffer.concat([
    encodeHeader({ path, type: '0', mode: 0o644, size: body.length, mtime: 7, linkPath: '', ...header }),
    padded(Buffer.from(body)),
  ]);
const layer = (...entries: Buffer[]): Buffer => Buffer.concat([...entries, Buffer.alloc(1024)]);

const folder = (path: string, mode = 0o755) => entry(path, '', { type: '5', mode });
const symlink = (path: string, linkPath: string) => entry(path, '', { type: '2', linkPath });
const hardLink = (path: string, linkPath: string) => entry(path, '', { type: '1', linkPath });
const base = layer(
  folder('./'),
  folder('app/', 0o2750),
  entry('large', 'x'.repeat(2 << 20), { mode: 0o4755 }),
  hardLink('twin', 'large'),
  symlink('link', '/app'),
  ...['version', 'one', 'two', 'app/old'].map((path) => entry(path, 'base')),
);
const unpacker = [process.execPath, join(import.meta.dirname, '../../../dist/nodeagent/layers/main.js')];

async function add(store: string, ...layers: Buffer[]): Promise<string> {
  const blob = async (bytes: Buffer): Promise<Descriptor> => {
    await addBlob(store, bytes, sha256(bytes));
    return { mediaType: 'application/octet-stream', digest: sha256(bytes), size: bytes.length };
  };
  const json = (value: object): Promise<Descriptor> => blob(Buffer.from(JSON.stringify(value)));
  const config = await json({ rootfs: { type: 'layers', diff_ids: layers.map(sha256) } });
  return (await json({ config, layers: await Promise.all(layers.map(blob)) })).digest;
}

async function unpack(store: string, digest: string, layerUnpacker?: string[]) {
  await inScratch(store, (scratch) => unpackImage(store, digest, scratch, layerUnpacker));
  return (await imageAt(store, digest)) as Required<ReadyImage>;
}

async function filesIn(rootfs: string) {
  const format = ['-printf', '%P %M %U %G %l', '-type', 'f', '-printf', ' %n %s %T@', ',', '-printf', '\\n'];
  return (await runCommand('find', [rootfs, '-mindepth', '1', ...format])).split('\n').sort();
}

it.each([
  ['a changed file', true, [entry('version', 'changed')]],
  ['a file that needs a separate process', true, [entry('huge', 'x'.repeat(9 << 20))]],
  ['whiteouts', true, [entry('.wh.one'), entry('.wh.app')]],
  [
    'a file over a directory, and a directory over a link',
    true,
    [entry('app'), folder('link'), entry('link/a')],
  ],
  ['no entries', true, []],
  ['an opaque directory', false, [folder('app'), entry('app/.wh..wh..opq'), entry('app/new')]],
  ['a path through a lower link', false, [entry('link/new')]],
  ['an unlisted parent', false, [entry('app/new')]],
  ['a hard link to a lower file', false, [hardLink('uno', 'one')]],
  ['a repeated entry', false, [entry('new', 'first'), entry('new', 'second')]],
  ['a pipe', false, [entry('pipe', '', { type: '6' })]],
  ['a high owner', false, [entry('pax', '13 uid=70000\n', { type: 'x' }), entry('theirs')]],
])('a layer with %s gives the files that umoci gives', async (_what, isPlain, entries) => {
  const [store, other] = [fresh(), fresh()];
  const layers = [base, layer(...entries), layer(entry('top'))];
  const image = await unpack(store, await add(store, ...layers), unpacker);
  const flat = await unpack(other, await add(other, ...layers));
  expect(await filesIn(await readableRootfs(image))).toEqual(await filesIn(flat.rootfs));
  expect('highestOwner' in (await readLayerMeta(store, image.layers.ids[1]!))!).toBe(isPlain);
  for (const read of [imageSizeBytes, fileWithHighOwner])
    expect(await read(store, image.digest)).toBe(await read(other, image.digest));
  await flattenImage(store, image);
  expect(await filesIn(image.rootfs)).toEqual(await filesIn(flat.rootfs));
  expect(readFileSync('/proc/self/mountinfo', 'utf8')).not.toContain(store);
});

it('a layer writes nothing outside the image', async () => {
  const [store, outside] = [fresh(), fresh()];
  const unpackOne = async (...entries: Buffer[]) =>
    unpack(store, await add(store, layer(...entries)), unpacker);
  await expect(unpackOne(entry('../escaped'))).rejects.toThrow('outside the image root');
  await unpackOne(symlink('out', outside), entry('out/escaped'));
  await unpackOne(symlink('out', outside), folder('out'), entry('out/escaped'));
  await unpackOne(symlink('out', `${outside}/escaped`), entry('out'));
  expect(readdirSync(outside)).toEqual([]);
});

it.each([
  ['without separate layers', undefined, entry('top'), 'drwxr-x--x 70'],
  ['with separate layers', unpacker, entry('top'), 'drwxr-x--x 70'],
  ['whose last layer resets it', unpacker, folder('./'), 'drwxr-xr-x 0'],
  ['whose last layer restricts it', unpacker, folder('./', 0o700), 'drwx------ 0'],
])(
  'the top directory of an image %s has the last owner and mode given',
  async (_what, program, top, wanted) => {
    const store = fresh();
    const owned = layer(entry('pax', '10 uid=70\n', { type: 'x' }), folder('./', 0o751));
    const image = await unpack(store, await add(store, owned, layer(top)), program);
    await flattenImage(store, image);
    expect(await runCommand('stat', ['--format', '%A %u', image.rootfs])).toContain(wanted);
  },
);

it('a layer is complete although its unpacker is killed midway', async () => {
  const store = fresh();
  const killed = `fs.mkdirSync(JSON.parse(process.argv[1]).rootfs + '/partial', { recursive: true }); process.kill(process.pid, 9)`;
  const digest = await add(store, layer(entry('huge', 'x'.repeat(9 << 20))));
  const image = await unpack(store, digest, [process.execPath, '-e', killed]);
  expect(readdirSync(await readableRootfs(image))).toEqual(['huge']);
});

it('images share a layer, which is removed with the last of them', async () => {
  const store = fresh();
  await unpack(store, await add(store, base, layer(entry('first'))), unpacker);
  const digest = await add(store, base, layer(entry('second')));
  rmSync(blobPath(store, sha256(base)));
  const { layers } = await unpack(store, digest, unpacker);
  const collect = (...used: string[]) =>
    collectImages(store, { nowMs: Date.now() + 1000, minAgeMs: 0, inUse: async () => new Set(used) });
  await collect(digest);
  expect(readdirSync(layers.directory).sort()).toEqual([...layers.ids].sort());
  await collect();
  expect(readdirSync(layers.directory)).toEqual([]);
});
