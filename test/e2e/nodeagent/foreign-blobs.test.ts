// @module-tag ci
/**
 * Tests a malicious registry whose manifest references the layers of another tenant's private image without
 * serving them.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { Credential } from '../../../api/registry/credentials.ts';
import { sha256 } from '../../../api/registry/digests.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { type EnsureImageResult, ImagePuller } from '../../../nodeagent/images/image-puller.ts';
import { blobPath } from '../../../nodeagent/images/image-store.ts';
import { registriesOf } from '../../../nodeagent/images/registry/registries.ts';
import { eventually } from '../../kit/eventually.ts';
import { TestRegistry } from '../../kit/registry.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-foreign-'));
const registry = new TestRegistry(directory);
let [manifest, config] = [Buffer.alloc(0), Buffer.alloc(0)];
const thief = createServer(({ url = '' }, response) => {
  const known = url.includes('/manifests/') ? manifest : url.endsWith(sha256(config)) ? config : undefined;
  response.writeHead(known ? 200 : 404).end(known);
});
let original = Buffer.alloc(0);
let puller: ImagePuller;
let [host, store] = ['', ''];
const refused = { reason: 'ErrImagePull', message: expect.stringContaining('404') };

beforeAll(async () => {
  await registry.up();
  const archive = join(directory, 'busybox.tar');
  await buildBusyboxImage({ binary: '/bin/busybox', archive });
  await registry.push(`oci-archive:${archive}`, 'team/app:1');
  const layout = join(directory, 'layout');
  await runCommand('skopeo', ['copy', '--quiet', `oci-archive:${archive}`, `dir:${layout}`]);
  original = readFileSync(join(layout, 'manifest.json'));
  await once(thief.listen(0, '127.0.0.1'), 'listening');
  host = `127.0.0.1:${(thief.address() as AddressInfo).port}`;
});
beforeEach(() => {
  store = mkdtempSync(join(directory, 'store-'));
  puller = pullerWith({});
});
afterEach(() => puller.stop());
afterAll(async () => {
  thief.close();
  await registry.down();
  rmSync(directory, { recursive: true });
});

function pullerWith(mirrors: Record<string, { endpoint: string[] }>): ImagePuller {
  const configs = { ...registry.configs, [host]: { tls: { insecure_skip_verify: true } } };
  return new ImagePuller({
    directory: store,
    clock: systemClock,
    registries: registriesOf({ configs, mirrors }),
  });
}

function pull(image: string, logins: Credential[] = []): Promise<EnsureImageResult> {
  const request = {
    owner: randomUUID(),
    image,
    logins: async () => logins,
    wake: () => {},
    onEvent: () => {},
  };
  return eventually('the pull ends', async () => {
    const answer = await puller.ensure(request);
    return answer.state === 'waiting' && answer.reason === 'ContainerCreating' ? false : answer;
  });
}

it('a registry cannot expose cached private layers by referencing them in a manifest', async () => {
  const own = await pull(`${registry.host}/team/app:1`, registry.logins());
  if (own.state !== 'ready') throw new Error(own.message);
  manifest = readFileSync(blobPath(store, own.image.digest));
  expect(await pull(`${host}/same:1`)).toMatchObject(refused);
  const real = JSON.parse(String(manifest));
  config = Buffer.concat([readFileSync(blobPath(store, real.config.digest)), Buffer.from(' ')]);
  const changed = { ...real.config, digest: sha256(config), size: config.length };
  manifest = Buffer.from(JSON.stringify({ ...real, config: changed }));
  expect(await pull(`${host}/other:1`)).toMatchObject(refused);
  expect(await pull(`${host}/same@${own.image.digest}`)).toMatchObject({ state: 'waiting' });
});

it("the blobs of an unfinished pull serve only that pull's credentials", async () => {
  const real = JSON.parse(String(original));
  const layer = registry.blobFile(real.layers[0].digest);
  config = readFileSync(registry.blobFile(real.config.digest));
  // Every blob arrives, and a file in the place of the images' directory then stops the pull.
  writeFileSync(join(store, 'images'), '');
  const image = `${registry.host}/team/app:1`;
  expect(await pull(image, registry.logins())).toMatchObject({ reason: 'ErrImagePull' });
  rmSync(join(store, 'images'));
  expect(existsSync(blobPath(store, real.layers[0].digest))).toBe(true);

  manifest = Buffer.concat([original, Buffer.from(' ')]);
  expect(await pull(`${host}/other:1`)).toMatchObject(refused);
  expect(await pull(`${host}/other:1`, [{ scope: host, auth: btoa('other:team') }])).toMatchObject(refused);

  renameSync(layer, `${layer}.away`);
  onTestFinished(() => renameSync(`${layer}.away`, layer));
  expect(await pull(image, registry.logins())).toMatchObject({ state: 'ready' });
});

it('a failed pull gives no access to the image once other credentials have pulled it', async () => {
  manifest = original;
  const logins = [{ scope: host, auth: btoa('other:team') }];
  expect(await pull(`${host}/same:1`, logins)).toMatchObject(refused);
  expect(await pull(`${registry.host}/team/app:1`, registry.logins())).toMatchObject({ state: 'ready' });
  expect(await pull(`${host}/same:1`, logins)).toMatchObject(refused);
});

it("an image stays private if an open mirror has its manifest, and its layers needed the task's credentials", async () => {
  manifest = original;
  puller = pullerWith({ [registry.host]: { endpoint: [`http://${host}`] } });
  expect(await pull(`${registry.host}/team/app:1`, registry.logins())).toMatchObject({ state: 'ready' });
  expect(await pull(`${host}/same:1`)).toMatchObject(refused);
});
