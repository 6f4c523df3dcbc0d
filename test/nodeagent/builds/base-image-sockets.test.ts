// @module-tag ci
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Credential } from '../../../api/registry/credentials.ts';
import { sha256 } from '../../../api/registry/digests.ts';
import { systemClock } from '../../../lib/clock.ts';
import { BaseImageSockets } from '../../../nodeagent/builds/base-image-sockets.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { ImagePuller } from '../../../nodeagent/images/image-puller.ts';
import { nodeImages } from '../../../operations/build/cluster/node-images.ts';
import { requireReference } from '../../../operations/build/cluster-images.ts';
import { needs, program, root } from '../../kit/prerequisites.ts';
import { TestRegistry } from '../../kit/registry.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

describe("a builder's socket", needs(root, program('docker-registry'), program('skopeo')), () => {
  const directory = scratchPath('gantry-base-');
  const imageDirectory = join(directory, 'images');
  const [registry, sockets] = [new TestRegistry(directory), new BaseImageSockets()];
  let images: ImagePuller;
  let [reference, digest] = ['', ''];

  async function pullAs(owner: string, logins: Credential[]): Promise<string> {
    const path = join(directory, owner);
    await sockets.open(path, { owner, images, imageDirectory, logins: async () => logins, onEvent() {} });
    const target = mkdtempSync(join(directory, 'saved-'));
    const wanted = { name: requireReference(reference), always: false };
    await nodeImages(path, new AbortController().signal)(wanted, ({ save }) => save(target));
    return target;
  }

  const statusOf = (owner: string, path: string) =>
    new Promise((resolve) =>
      get({ socketPath: join(directory, owner), path, agent: false }, (answer) =>
        resolve(answer.resume().statusCode),
      ),
    );

  beforeAll(async () => {
    mkdirSync(directory);
    const archive = join(directory, 'busybox.tar');
    await Promise.all([registry.up(), buildBusyboxImage({ binary: '/bin/busybox', archive })]);
    reference = await registry.push(`oci-archive:${archive}`, 'private:1');
    images = new ImagePuller({
      directory: imageDirectory,
      registries: registry.registries,
      clock: systemClock,
    });
  });
  afterAll(async () => {
    await Promise.all([sockets.close('red'), sockets.close('blue'), images?.stop(), registry.down()]);
    rmSync(directory, { recursive: true, force: true });
  });

  it("serves an image that the task's pull secret gives access to", async () => {
    const saved = await pullAs('red', registry.logins());
    const digestOf = (name: string): string => sha256(readFileSync(join(saved, name)));
    digest = digestOf('manifest.json');
    const blobs = readdirSync(saved).filter((name) => digestOf(name) === `sha256:${name}`);
    expect(blobs).toHaveLength(2);
  });

  it("serves neither that image nor its blobs to another tenant's builder", async () => {
    await expect(pullAs('blue', [])).rejects.toThrow('failed to pull image');
    expect(await statusOf('red', `/blobs/${digest}`)).toBe(200);
    for (const path of [`/blobs/${digest}`, '/blobs/../store-id', '/pull'])
      expect(await statusOf('blue', path)).toBe(404);
  });

  it('is gone after the task', async () => {
    await sockets.close('red');
    expect(existsSync(join(directory, 'red'))).toBe(false);
  });
});
