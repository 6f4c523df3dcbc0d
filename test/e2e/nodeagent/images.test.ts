// @module-tag ci
import { linkSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sha256 } from '../../../api/registry/digests.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { loadImage } from '../../../nodeagent/images/archives/image-load.ts';
import { preloadImages } from '../../../nodeagent/images/archives/preload.ts';
import { collectImages } from '../../../nodeagent/images/image-collection.ts';
import type { Descriptor } from '../../../nodeagent/images/image-manifest.ts';
import { blobPath, findImage, listImages, touchImage } from '../../../nodeagent/images/image-store.ts';
import { mountMapped } from '../../../nodeagent/runtime/oci/id-mapping.ts';
import { encodeHeader, padded } from '../../kit/tar-blocks.ts';

describe('images on a node', () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-images-'));
  const oci = join(directory, 'oci.tar');
  const docker = join(directory, 'docker: odd name.tar');
  const layout = join(directory, 'layout');
  const fresh = (): string => mkdtempSync(join(directory, 'store-'));
  const nothing = async (): Promise<Set<string>> => new Set();

  beforeAll(async () => {
    await buildBusyboxImage({ binary: '/bin/busybox', archive: oci });
    const plain = join(directory, 'docker.tar');
    await runCommand('skopeo', ['copy', `oci-archive:${oci}`, `docker-archive:${plain}:team/box:1`]);
    await runCommand('mv', [plain, docker]);
    await runCommand('skopeo', ['copy', `oci-archive:${oci}`, `oci:${layout}:box:2`]);
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it.each([
    ['an OCI archive', () => oci, 'busybox:latest'],
    ['a Docker archive, in a file with a colon', () => docker, 'team/box:1'],
    ['an OCI layout directory', () => layout, 'box:2'],
  ])('are loaded from %s', async (_form, archive, name) => {
    const store = fresh();
    const [loaded] = await loadImage(store, archive());
    expect(loaded).toMatchObject({ names: [name], digest: expect.stringMatching(/^sha256:/) });
    expect(await findImage(store, name)).toMatchObject({ digest: loaded?.digest, config: { Cmd: ['sh'] } });
    expect(readdirSync(join(store, 'tmp'))).toEqual([]);
  });

  it('include a busybox whose wget accepts -T and resolves names', async () => {
    const bundle = join(fresh(), 'bundle');
    await runCommand('umoci', ['unpack', '--image', `${layout}:box:2`, bundle]);
    const script = `ip link set lo up; cd "$0"; mount -t proc proc proc; mount --rbind /dev dev
      dnsmasq --conf-file=/dev/null --pid-file --no-resolv --local=/#/ --host-record=web.test,127.0.0.1
      echo nameserver 127.0.0.1 >etc/resolv.conf; echo hello >tmp/index.html
      chroot . /bin/sh -ec 'httpd -h /tmp; wget -Y off -T5 -nv -qO- http://web.test'`;
    const isolated = ['--net', '--mount', '--pid', '--fork', 'sh', '-ec', script, join(bundle, 'rootfs')];
    expect((await runCommand('unshare', isolated)).trim()).toBe('hello');
  });

  it('are found under every spelling of their name, and by digest', async () => {
    const store = fresh();
    const [loaded] = await loadImage(store, oci);
    const digest = loaded?.digest ?? '';
    for (const name of ['busybox', 'docker.io/library/busybox:latest', `any@${digest}`, digest])
      expect(await findImage(store, name)).toBeDefined();
    expect(await findImage(store, 'busybox:2')).toBeUndefined();
    expect(await findImage(store, '../../etc')).toBeUndefined();
  });

  it('are unpacked once, even when loaded concurrently under several names', async () => {
    const store = fresh();
    await Promise.all(['a', 'b', 'b'].map((name) => loadImage(store, oci, { name })));
    expect(readdirSync(join(store, 'images'))).toHaveLength(1);
    expect((await listImages(store)).map(({ names }) => names)).toEqual([['a:latest', 'b:latest']]);
  });

  it('are reloaded without overwriting a blob that may be open', async () => {
    const store = fresh();
    const [image] = await loadImage(store, oci);
    const manifest = blobPath(store, image?.digest ?? '');
    const opened = join(store, 'opened');
    linkSync(manifest, opened);
    await loadImage(store, oci);
    expect(statSync(manifest).ino).not.toBe(statSync(opened).ino);
  });

  it.each([
    ['no archive', 'hello'],
    ['nothing', ''],
  ])('are not loaded from %s, and the attempt leaves no files', async (_case, text) => {
    const store = fresh();
    const file = join(directory, 'broken.tar');
    writeFileSync(file, text);
    await expect(loadImage(store, file)).rejects.toMatchObject({ reason: 'BadRequest' });
    await expect(loadImage(store, '/nonexistent')).rejects.toMatchObject({ reason: 'BadRequest' });
    expect(readdirSync(join(store, 'tmp'))).toEqual([]);
    expect(await listImages(store)).toEqual([]);
  });

  it.each(['gzip', 'zstd', 'xz', 'bzip2'])('are loaded from an archive compressed with %s', async (tool) => {
    const packed = join(directory, `packed-${tool}`);
    await runCommand('cp', [oci, packed]);
    await runCommand(tool, [packed]);
    const extension = { gzip: 'gz', zstd: 'zst', xz: 'xz', bzip2: 'bz2' }[tool];
    const store = fresh();
    await loadImage(store, `${packed}.${extension}`);
    expect(await findImage(store, 'busybox')).toBeDefined();
  });

  it('are collected least recently used first, except those in use, preloaded or just used', async () => {
    const store = fresh();
    const digests: string[] = [];
    for (const name of ['a', 'b', 'c', 'd']) {
      await buildBusyboxImage({ binary: '/bin/busybox', archive: oci, name });
      const [image] = await loadImage(store, oci);
      digests.push(image?.digest ?? '');
    }
    const preload = join(directory, 'preload');
    mkdirSync(preload, { recursive: true });
    await buildBusyboxImage({ binary: '/bin/busybox', archive: join(preload, 'p.tar'), name: 'p' });
    await preloadImages(store, preload, silentLogger);
    const nowMs = systemClock.now();
    for (const [index, digest] of digests.entries()) await touchImage(store, digest, nowMs - 600_000 + index);
    await touchImage(store, digests[3] ?? '', nowMs);
    const inUse = async () => new Set([digests[0] ?? '']);
    const collect = (bytes?: number) =>
      collectImages(store, {
        nowMs,
        inUse,
        minAgeMs: 120_000,
        removesLoaded: true,
        ...(bytes === undefined ? {} : { bytes }),
      });
    expect((await collect(1)).removed.map(({ names }) => names)).toEqual([['b:latest']]);
    expect((await collect()).removed.map(({ names }) => names)).toEqual([['c:latest']]);
    expect((await listImages(store)).map(({ names }) => names)).toEqual([
      ['a:latest'],
      ['d:latest'],
      ['p:latest'],
    ]);
    expect(await findImage(store, 'b')).toBeUndefined();
  });

  it('are kept while a container with a user namespace runs from them', async () => {
    const store = fresh();
    const [image] = await loadImage(store, oci, { name: 'used' });
    const target = mkdtempSync(join(directory, 'mounted-'));
    const source = (await findImage(store, 'used'))?.rootfs ?? '';
    const prune = () =>
      collectImages(store, { nowMs: systemClock.now(), inUse: nothing, minAgeMs: 0, removesLoaded: true });
    await mountMapped({ base: 65_536 }, [{ source, target }]);
    try {
      expect((await prune()).removed).toEqual([]);
    } finally {
      await runCommand('umount', [target]);
    }
    expect((await prune()).removed.map(({ digest }) => digest)).toEqual([image?.digest]);
  });

  it('are kept if they come into use during a collection', async () => {
    const store = fresh();
    for (const name of ['a', 'b']) {
      await buildBusyboxImage({ binary: '/bin/busybox', archive: oci, name });
      const [image] = await loadImage(store, oci);
      await touchImage(store, image?.digest ?? '', name === 'a' ? 1000 : 2000);
    }
    const nowMs = systemClock.now();
    const useLast = async (): Promise<Set<string>> => {
      await touchImage(store, (await findImage(store, 'b'))?.digest ?? '', nowMs + 1);
      return new Set();
    };
    const { removed } = await collectImages(store, {
      nowMs,
      inUse: useLast,
      minAgeMs: 0,
      removesLoaded: true,
    });
    expect(removed.map(({ names }) => names)).toEqual([['a:latest']]);
  });

  it('that a power failure has damaged count as missing and can be loaded again', async () => {
    const store = fresh();
    const [image] = await loadImage(store, oci, { name: 'damaged' });
    writeFileSync(join(store, 'images', image?.digest.slice(7) ?? '', 'meta.json'), '');
    expect(await listImages(store)).toEqual([]);
    await loadImage(store, oci, { name: 'damaged' });
    expect((await listImages(store)).map(({ names }) => names)).toEqual([['damaged:latest']]);
  });

  it('are preloaded again if a power failure has emptied the list of preloaded images', async () => {
    const store = fresh();
    writeFileSync(join(store, 'preloaded.json'), '');
    const preload = mkdtempSync(join(directory, 'preload-'));
    await buildBusyboxImage({ binary: '/bin/busybox', archive: join(preload, 'p.tar'), name: 'p' });
    await preloadImages(store, preload, silentLogger);
    expect(await findImage(store, 'p')).toBeDefined();
  });

  it('leave no blob or name behind, even after an interrupted removal', async () => {
    const store = fresh();
    const [image] = await loadImage(store, oci, { name: 'gone' });
    await runCommand('rm', ['-r', join(store, 'images', image?.digest.slice(7) ?? '')]);
    const later = systemClock.now() + 7_200_000;
    await collectImages(store, { nowMs: later, inUse: nothing, minAgeMs: 0 });
    for (const kind of ['images', 'names', 'tmp', 'blobs/sha256'])
      expect(readdirSync(join(store, kind))).toEqual([]);
  });

  it('cannot escape their directory through symlinks or absolute paths when unpacked', async () => {
    const outside = join(directory, 'outside');
    mkdirSync(outside);
    const file = (path: string, body: string): Buffer =>
      Buffer.concat([
        encodeHeader({ path, type: '0', mode: 0o4755, size: body.length, mtime: 0, linkPath: '' }),
        padded(Buffer.from(body)),
      ]);
    const link = { path: 'way', type: '2', mode: 0o777, size: 0, mtime: 0, linkPath: outside };
    const layer = Buffer.concat([
      encodeHeader(link),
      file('way/in', 'through the link'),
      file(join(outside, 'absolute'), 'by its path'),
      Buffer.alloc(1024),
    ]);
    const store = fresh();
    await loadImage(store, writeLayout(join(directory, 'evil'), layer), { name: 'evil' });
    expect(readdirSync(outside)).toEqual([]);
    const rootfs = (await findImage(store, 'evil'))?.rootfs ?? '';
    expect(readdirSync(join(rootfs, outside)).sort()).toEqual(['absolute', 'in']);
  });

  const layerWith = (...entries: object[]): Buffer => {
    const file = { path: 'file', type: '0', mode: 0o666, size: 0, mtime: 0, linkPath: '' };
    return Buffer.concat([
      ...entries.map((entry) => encodeHeader({ ...file, ...entry })),
      Buffer.alloc(1024),
    ]);
  };

  it('are unpacked without their device nodes', async () => {
    const store = fresh();
    const layer = layerWith(
      {},
      { path: 'disk', type: '4' },
      { path: 'dev/mem', type: '3' },
      { path: 'var/dev/null', type: '3' },
    );
    await loadImage(store, writeLayout(join(directory, 'devices'), layer), { name: 'devices' });
    const rootfs = (await findImage(store, 'devices'))?.rootfs ?? '';
    expect(readdirSync(rootfs, { recursive: true }).sort()).toEqual(['dev', 'file', 'var', 'var/dev']);
  });

  it('with a path traversal are rejected and leave no files', async () => {
    const store = fresh();
    const layout = writeLayout(join(directory, 'bad'), layerWith({ path: '../../escaped' }));
    await expect(loadImage(store, layout, { name: 'bad' })).rejects.toThrow('path outside the image root');
    expect(await listImages(store)).toEqual([]);
    expect(readdirSync(join(store, 'tmp'))).toEqual([]);
  });

  it('are rejected if their name is invalid', async () => {
    await expect(loadImage(fresh(), oci, { name: '--help' })).rejects.toMatchObject({ reason: 'BadRequest' });
  });
});

/** Writes an OCI image layout with a single layer. */
function writeLayout(path: string, layer: Buffer): string {
  const blobs = join(path, 'blobs', 'sha256');
  mkdirSync(blobs, { recursive: true });
  const blob = (mediaType: string, bytes: Buffer): Descriptor => {
    const digest = sha256(bytes);
    writeFileSync(join(blobs, digest.slice(7)), bytes);
    return { mediaType: `application/vnd.oci.image.${mediaType}`, digest, size: bytes.length };
  };
  const layers = [blob('layer.v1.tar', layer)];
  const diffIds = { type: 'layers', diff_ids: [layers[0]?.digest] };
  const config = { architecture: 'amd64', os: 'linux', config: {}, rootfs: diffIds };
  const described = blob('config.v1+json', Buffer.from(JSON.stringify(config)));
  const manifest = Buffer.from(JSON.stringify({ schemaVersion: 2, config: described, layers }));
  const index = { schemaVersion: 2, manifests: [blob('manifest.v1+json', manifest)] };
  writeFileSync(join(path, 'index.json'), JSON.stringify(index));
  writeFileSync(join(path, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
  return path;
}
