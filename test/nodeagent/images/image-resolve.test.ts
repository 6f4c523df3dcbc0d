/** Tests resolving image indexes: with and without platforms, nested, and for other architectures. */
import { describe, expect, it } from 'vitest';
import { parseReference } from '../../../api/kinds/tasks/image-reference.ts';
import { sha256 } from '../../../api/registry/digests.ts';
import type { Descriptor } from '../../../nodeagent/images/image-manifest.ts';
import { manifestOf, resolveImage } from '../../../nodeagent/images/image-resolve.ts';
import { Connections } from '../../../nodeagent/images/registry/connections.ts';
import {
  noRegistries,
  type Registries,
  registriesOf,
} from '../../../nodeagent/images/registry/registries.ts';
import { architecture } from '../../../nodeagent/node/machine.ts';
import { listening } from '../../kit/listening.ts';

const blobs = new Map<string, string>();
const put = (content: object): Descriptor => {
  const text = JSON.stringify(content);
  const digest = sha256(Buffer.from(text));
  blobs.set(digest, text);
  return { mediaType: 'm', digest, size: text.length };
};
const imageFor = (machine: string | undefined, note = ''): Descriptor =>
  put({ config: put({ os: 'linux', architecture: machine, note }), layers: [] });

async function resolve(index: object, registries: Registries = noRegistries, host = ''): Promise<string> {
  const named = put(index);
  const registry = await listening(({ url = '' }, response) => {
    const found = blobs.get(url.endsWith('/1') ? named.digest : url.replace(/^.*\//, ''));
    response.writeHead(found === undefined ? 404 : 200).end(found);
  });
  const { signal } = new AbortController();
  const name = parseReference(`${host || registry}/app:1`)!;
  const options = {
    registries,
    connections: new Connections(registries),
    logins: [],
    signal,
    mayBeCached: false,
  };
  return (await manifestOf(await resolveImage(name, options), signal)).digest;
}

describe('an image index', () => {
  const here = architecture();
  const other = here === 's390x' ? 'amd64' : 's390x';

  it("without platforms is resolved by the architecture in each image's configuration", async () => {
    const [wrong, right] = [imageFor(other), imageFor(here)];
    expect(await resolve({ manifests: [wrong, right] })).toBe(right.digest);
    const silent = imageFor(undefined);
    expect(await resolve({ manifests: [wrong, silent] })).toBe(silent.digest);
    await expect(resolve({ manifests: [wrong] })).rejects.toThrow(`only for linux/${other}`);
  });

  it('that contains another index resolves to the image for this machine', async () => {
    const right = imageFor(here, 'inner');
    const inner = put({ manifests: [{ ...right, platform: { os: 'linux', architecture: here } }] });
    expect(await resolve({ manifests: [inner] })).toBe(right.digest);
  });
});

it('the error includes both failures if the mirror and the registry both fail', async () => {
  const registries = registriesOf({ mirrors: { '127.0.0.1:9': { endpoint: ['http://127.0.0.1:10'] } } });
  const problem = /127\.0\.0\.1:10: .*ECONNREFUSED.*; 127\.0\.0\.1:9: .*ECONNREFUSED/;
  await expect(resolve({}, registries, '127.0.0.1:9')).rejects.toThrow(problem);
});
