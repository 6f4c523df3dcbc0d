/**
 * Tests a malicious registry whose manifest references the layers of another tenant's private image without
 * serving them.
 */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Credential } from '../../../api/registry/credentials.ts';
import { sha256 } from '../../../api/registry/digests.ts';
import { systemClock } from '../../../lib/clock.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { type EnsureImageResult, ImagePuller } from '../../../nodeagent/images/image-puller.ts';
import { blobPath } from '../../../nodeagent/images/image-store.ts';
import { registriesOf } from '../../../nodeagent/images/registry/registries.ts';
import { eventually } from '../../kit/eventually.ts';
import { TestRegistry } from '../../kit/registry.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-foreign-'));
const store = join(directory, 'store');
const registry = new TestRegistry(directory);
let [manifest, config] = [Buffer.alloc(0), Buffer.alloc(0)];
const thief = createServer(({ url = '' }, response) => {
  const known = url.includes('/manifests/') ? manifest : url.endsWith(sha256(config)) ? config : undefined;
  response.writeHead(known ? 200 : 404).end(known);
});
let puller: ImagePuller;
let host = '';

beforeAll(async () => {
  await registry.up();
  const archive = join(directory, 'busybox.tar');
  await buildBusyboxImage({ binary: '/bin/busybox', archive });
  await registry.push(`oci-archive:${archive}`, 'team/app:1');
  await once(thief.listen(0, '127.0.0.1'), 'listening');
  host = `127.0.0.1:${(thief.address() as AddressInfo).port}`;
  const configs = {
    [registry.host]: { tls: { ca_file: registry.caFile } },
    [host]: { tls: { insecure_skip_verify: true } },
  };
  puller = new ImagePuller({ directory: store, clock: systemClock, registries: registriesOf({ configs }) });
});
afterAll(async () => {
  await puller.stop();
  thief.close();
  await registry.down();
  rmSync(directory, { recursive: true });
});

function pull(image: string, logins: Credential[] = []): Promise<EnsureImageResult> {
  const request = { owner: image, image, logins: async () => logins, wake: () => {}, onEvent: () => {} };
  return eventually('the pull ends', async () => {
    const answer = await puller.ensure(request);
    return answer.state === 'waiting' && answer.reason === 'ContainerCreating' ? false : answer;
  });
}

it('a registry cannot expose cached private layers by referencing them in a manifest', async () => {
  const own = await pull(`${registry.host}/team/app:1`, registry.logins());
  if (own.state !== 'ready') throw new Error(own.message);
  const refused = { reason: 'ErrImagePull', message: expect.stringContaining('404') };
  manifest = readFileSync(blobPath(store, own.image.digest));
  expect(await pull(`${host}/same:1`)).toMatchObject(refused);
  const real = JSON.parse(String(manifest));
  config = Buffer.concat([readFileSync(blobPath(store, real.config.digest)), Buffer.from(' ')]);
  const changed = { ...real.config, digest: sha256(config), size: config.length };
  manifest = Buffer.from(JSON.stringify({ ...real, config: changed }));
  expect(await pull(`${host}/other:1`)).toMatchObject(refused);
  expect(await pull(`${host}/same@${own.image.digest}`)).toMatchObject({ state: 'waiting' });
});
