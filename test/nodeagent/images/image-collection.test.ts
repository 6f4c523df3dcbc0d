/**
 * Tests an image store with two images. One has an empty manifest file, as a power failure can leave behind.
 */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { sha256 } from '../../../api/registry/digests.ts';
import { httpServer } from '../../../client/transport/http-server.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { pinBlobs, removeUnusedBlobs } from '../../../nodeagent/images/blob-removal.ts';
import { BlobUploads } from '../../../nodeagent/images/blob-uploads.ts';
import { collectImages } from '../../../nodeagent/images/image-collection.ts';
import { ImageCollector } from '../../../nodeagent/images/image-collector.ts';
import { readNames, writeName } from '../../../nodeagent/images/image-names.ts';
import { blobPath, imageDirectory, inScratch, touchImage } from '../../../nodeagent/images/image-store.ts';

const digestOf = (content: string): string => sha256(Buffer.from(content));
const config = { mediaType: 'application/vnd.oci.image.config.v1+json', size: 2, digest: digestOf('{}') };
const whole = JSON.stringify({ schemaVersion: 2, config, layers: [] });
const images = { damaged: digestOf('what it was'), whole: digestOf(whole) };
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-collection-'));
  const write = (path: string, content: string): void => {
    mkdirSync(join(directory, path, '..'), { recursive: true });
    writeFileSync(join(directory, path), content);
  };
  const blob = (digest: string): string => `blobs/${digest.replace(':', '/')}`;
  for (const [name, digest] of Object.entries(images)) {
    write(`names/${name}`, `${digest} pulled`);
    write(`images/${digest.slice('sha256:'.length)}/meta.json`, '{"config":{},"sizeBytes":1}');
    write(blob(digest), name === 'whole' ? whole : '');
  }
  write(blob(config.digest), '{}');
});
afterEach(() => rmSync(directory, { recursive: true }));

test('an image with a corrupt manifest is garbage-collected and does not block the collection of others', async () => {
  const nowMs = Date.now() + 1000;
  const { removed } = await collectImages(directory, { nowMs, inUse: async () => new Set(), minAgeMs: 0 });
  expect(removed.flatMap(({ names }) => names).sort()).toEqual(['damaged', 'whole']);
  expect(readdirSync(join(directory, 'blobs', 'sha256'))).toEqual([]);
});

test('the node serves the blobs of intact images to peers despite a corrupt image', async () => {
  const server = httpServer();
  new BlobUploads(directory).serve(server);
  expect((await server.inject(`/blobs/${config.digest}`)).body).toBe('{}');
});

test('a loaded image is removed only by a prune, and each removal is recorded as an event', async () => {
  // All releases have written the name of a loaded image like this.
  writeFileSync(join(directory, 'names', 'whole'), images.whole);
  const clock = new VirtualClock(Date.now());
  for (const digest of Object.values(images)) await touchImage(directory, digest, clock.now() - 1000);
  const events: string[] = [];
  const collector = new ImageCollector({
    directory,
    references: () => [],
    highPercent: 0,
    lowPercent: 0,
    minAgeMs: 0,
    onEvent: ({ reason, message }) => events.push(`${reason}: ${message.replace(/ \(.*\)/, '')}`),
    clock,
    logger: silentLogger,
  });
  await collector.freeSpace();
  await collector.freeSpace();
  await collector.prune();
  expect(events).toEqual([
    'ImagesRemoved: removed unused images to free disk space: damaged',
    "ImagesRemoved: removed unused images for 'gantry image prune': whole",
  ]);
});

test('earlier versions of a stored image are removed on an empty disk, unless they are recent, needed or have another name', async () => {
  const clock = new VirtualClock(Date.now());
  const nameOf = (repository: string, hours: number) =>
    `gantry.internal/${repository}@${digestOf(`${hours}`)}`;
  const add = async (name: string, hours: number) => {
    const digest = digestOf(`${hours}`);
    mkdirSync(imageDirectory(directory, digest), { recursive: true });
    writeFileSync(join(imageDirectory(directory, digest), 'meta.json'), '{"config":{},"sizeBytes":1}');
    await writeName(directory, name, { digest, origin: 'pulled' });
    await touchImage(directory, digest, clock.now() - hours * 3_600_000);
  };
  for (const hours of [1, 2, 3, 23, 25, 26, 27, 28]) await add(nameOf('red/web', hours), hours);
  for (const hours of [26, 41, 42, 43]) await add(nameOf('blue/web', hours), hours);
  for (const hours of [27, 51, 52, 53, 54]) await add(`registry.test/web:${hours}`, hours);
  const before = [...(await readNames(directory)).keys()];
  const events: string[] = [];
  const collector = new ImageCollector({
    directory,
    references: () => [nameOf('red/web', 28)],
    highPercent: 101,
    lowPercent: 100,
    minAgeMs: 0,
    onEvent: ({ message }) => events.push(message),
    clock,
    logger: silentLogger,
  });
  collector.start();
  await clock.advance(0);
  await collector.stop();
  const after = await readNames(directory);
  expect(before.filter((name) => !after.has(name)).sort()).toEqual([
    nameOf('blue/web', 43),
    nameOf('red/web', 25),
  ]);
  expect(events).toEqual([expect.stringContaining('that newer versions have replaced')]);
});

test('two agents that share the store can collect at once', async () => {
  const collect = () =>
    collectImages(directory, { nowMs: Date.now() + 1000, inUse: async () => new Set(), minAgeMs: 0 });
  const results = await Promise.all([collect(), collect()]);
  expect(results.flatMap(({ removed }) => removed)).toHaveLength(2);
});

test('a download that has lasted for hours keeps its files, and the blobs that it shares with a removed image', async () => {
  const nowMs = Date.now() + 7_200_000;
  const collect = () => collectImages(directory, { nowMs, inUse: async () => new Set(), minAgeMs: 0 });
  await inScratch(directory, async (scratch) => {
    await pinBlobs(scratch, [config.digest]);
    writeFileSync(join(scratch, 'layer'), '');
    utimesSync(join(scratch, 'layer'), nowMs / 1000, nowMs / 1000);
    expect((await collect()).removed).toHaveLength(2);
    expect([join(scratch, 'layer'), blobPath(directory, config.digest)].map(existsSync)).toEqual([
      true,
      true,
    ]);
  });
  await collect();
  expect(readdirSync(join(directory, 'blobs', 'sha256'))).toEqual([]);
});

test.each([
  ['stops when it has freed enough', { bytes: 1, minAgeMs: 0 }],
  ['keeps a recently used image', { minAgeMs: 90_000 }],
])('a collection starts with the least recently used image, and %s', async (_fact, limits) => {
  const nowMs = Date.now();
  await touchImage(directory, images.whole, nowMs - 120_000);
  await touchImage(directory, images.damaged, nowMs - 60_000);
  const { removed } = await collectImages(directory, { nowMs, inUse: async () => new Set(), ...limits });
  expect(removed.flatMap(({ names }) => names)).toEqual(['whole']);
});

test.each([
  ['no image below', 101, ['damaged', 'whole']],
  ['the images that no task needs above', 0, ['whole']],
])('the agent removes %s the high threshold', async (_what, highPercent, remaining) => {
  const collector = new ImageCollector({
    directory,
    references: () => [images.whole, 'absent:1'],
    highPercent,
    // A negative threshold makes the collector free space even on an empty disk.
    lowPercent: -1,
    minAgeMs: 0,
    onEvent: () => {},
    clock: new VirtualClock(Date.now() + 60_000),
    logger: silentLogger,
  });
  collector.start();
  await collector.stop();
  expect(readdirSync(join(directory, 'names')).sort()).toEqual(remaining);
});

test('a collection deletes the leftovers of interrupted pulls after an hour, and names without an image', async () => {
  const leftovers = ['tmp/pull/layer', 'downloads/record'].map((path) => join(directory, path));
  for (const path of leftovers) {
    mkdirSync(join(path, '..'), { recursive: true });
    writeFileSync(path, '');
  }
  writeFileSync(join(directory, 'names', 'dangling'), `${digestOf('gone')} pulled`);
  const inUse = async () => new Set(Object.values(images));
  await collectImages(directory, { nowMs: Date.now(), inUse, minAgeMs: 0 });
  expect(leftovers.map(existsSync)).toEqual([true, true]);
  await collectImages(directory, { nowMs: Date.now() + 7_200_000, inUse, minAgeMs: 0 });
  expect(leftovers.map(existsSync)).toEqual([false, false]);
  expect(readdirSync(join(directory, 'names')).sort()).toEqual(['damaged', 'whole']);
});

test('a blob stays if a pull pins it while it is being removed', async () => {
  const digest = digestOf('layer');
  writeFileSync(blobPath(directory, digest), 'layer');
  await inScratch(directory, async (scratch) => {
    // The pin file is a FIFO at first, which holds up the removal's first read until the real file has replaced it.
    const pins = join(scratch, 'pinned-blobs');
    execFileSync('mkfifo', [pins]);
    const removal = removeUnusedBlobs(directory, [digest]);
    const fifo = await open(pins, 'w');
    renameSync(pins, `${pins}.fifo`);
    await pinBlobs(scratch, [digest]);
    await fifo.close();
    await removal;
  });
  expect(existsSync(blobPath(directory, digest))).toBe(true);
});
