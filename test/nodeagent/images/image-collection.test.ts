/**
 * Tests an image store with two images. One has an empty manifest file, as a power failure can leave behind.
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { sha256 } from '../../../api/registry/digests.ts';
import { httpServer } from '../../../client/transport/http-server.ts';
import { BlobUploads } from '../../../nodeagent/images/blob-uploads.ts';
import { collectImages } from '../../../nodeagent/images/image-collection.ts';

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
    write(`names/${name}`, digest);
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
