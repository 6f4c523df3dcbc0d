// @module-tag ci
/** Image policies, with a real registry and real cosign on loopback. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import {
  Deployment,
  ImagePolicy,
  Job,
  Namespace,
  Pod,
  Secret,
  ServiceAccount,
  Task,
} from '../../../../api/kinds/resources.ts';
import { sha256 } from '../../../../api/registry/digests.ts';
import type { Client } from '../../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { admittedTemplate } from '../../../../controllers/fleet/admitted-template.ts';
import { type OutboundRequest, sendOutbound } from '../../../../lib/outbound/request.ts';
import { readAll } from '../../../../lib/read-all.ts';
import { createSigner, type Signer } from '../../../kit/cosign.ts';
import { needs, program } from '../../../kit/prerequisites.ts';
import { TestRegistry } from '../../../kit/registry.ts';

const manifestType = 'application/vnd.oci.image.manifest.v1+json';
const indexType = 'application/vnd.oci.image.index.v1+json';
const key = { namespace: 'default', name: 'web' };
const digests: Record<string, string> = {};
let directory: string;
let registry: TestRegistry;
let signer: Signer;
let stranger: Signer;
let cluster: TestCluster;
let client: Client;
let warnings: string[];

const image = (tag: string): string => `${registry.host}/app:${tag}`;
const pinned = (tag: string): string => `${image(tag)}@${digests[tag]}`;
const specOf = (reference: string) => ({
  containers: [{ name: 'main', image: reference }],
  imagePullSecrets: [{ name: 'login' }],
});
const createPod = (
  reference: string,
  more: object = {},
  metadata: object = { namespace: 'default', generateName: 'web-' },
) => client.create(Pod, { metadata, spec: { ...specOf(reference), ...more } } as never);
const changePolicy = (spec: object) =>
  client.patch(ImagePolicy, { name: 'signed' }, { type: 'merge', body: { spec } });
const deployment = (spec: object) =>
  ({
    metadata: key,
    spec: {
      selector: { matchLabels: { app: 'web' } },
      template: { metadata: { labels: { app: 'web' } }, spec },
    },
  }) as never;

async function send(path: string, request: OutboundRequest, type = manifestType) {
  const headers = { authorization: `Basic ${btoa(registry.user)}`, accept: type, 'content-type': type };
  const response = await sendOutbound(new URL(path, `https://${registry.host}/v2/app/`), {
    ...request,
    headers,
    ca: readFileSync(registry.caFile),
  });
  expect(response.statusCode).toBeLessThan(300);
  return { location: response.headers.location, body: await readAll(response) };
}

async function push(tag: string): Promise<void> {
  const blob = Buffer.from(JSON.stringify({ author: tag }));
  const { location } = await send('blobs/uploads/', { method: 'POST' });
  await send(`${location}&digest=${sha256(blob)}`, { method: 'PUT', body: blob });
  const config = {
    mediaType: 'application/vnd.oci.image.config.v1+json',
    digest: sha256(blob),
    size: blob.length,
  };
  const body = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: manifestType, config, layers: [] }));
  await send(`manifests/${tag}`, { method: 'PUT', body });
  digests[tag] = sha256(body);
}

async function copyTag(from: string, to: string, type = manifestType): Promise<void> {
  const { body } = await send(`manifests/${from}`, {}, type);
  await send(`manifests/${to}`, { method: 'PUT', body }, type);
}

interface RegistryProxy {
  host: string;
  state: 'up' | 'down' | 'throttled';
}

/**
 * Makes the policy trust a plain HTTP proxy of the registry. docker-registry lacks the referrers API, so the proxy
 * serves cosign's index under that path, and hides its tag.
 */
async function useProxy(): Promise<RegistryProxy> {
  const server = createHttpServer(async ({ url = '', socket }, response) => {
    const isReferrers = url.includes('/referrers/');
    if (proxy.state === 'down') return socket.destroy();
    if (proxy.state === 'throttled' && isReferrers) return response.writeHead(429).end();
    if (url.includes('/sha256-')) return response.writeHead(404).end();
    const path = url.replace('referrers/sha256:', 'manifests/sha256-');
    return response.end((await send(path, {}, isReferrers ? indexType : manifestType)).body);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const proxy: RegistryProxy = { host, state: 'up' };
  await changePolicy({ images: [`${host}/**`], plainHTTP: true });
  return proxy;
}

describe('an image policy', needs(program('cosign'), program('docker-registry')), () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'gantry-cosign-'));
    registry = await new TestRegistry(directory).up();
    [signer, stranger] = await Promise.all([
      createSigner(registry, 'own'),
      createSigner(registry, 'other', 'rsa'),
    ]);
    for (const tag of ['bundle', 'legacy', 'unsigned', 'attested', 'copied', 'rsa']) await push(tag);
    await signer.sign(image('bundle'));
    await signer.sign(image('legacy'), '--new-bundle-format=false');
    await stranger.sign(image('rsa'));
    await signer.attest(image('attested'));
  }, 120_000);
  afterAll(async () => {
    await registry.down();
    rmSync(directory, { recursive: true });
  });
  beforeEach(async () => {
    cluster = await testCluster();
    warnings = [];
    client = cluster.client.withWarningHandler((warning) => warnings.push(warning));
    await client.create(Secret, {
      metadata: { ...key, name: 'login' },
      type: 'kubernetes.io/dockerconfigjson',
      data: { '.dockerconfigjson': btoa(registry.dockerConfig()) },
    });
    const spec = {
      images: [`${registry.host}/**`],
      publicKeys: [signer.publicKey],
      registryCA: readFileSync(registry.caFile, 'utf8'),
    };
    await client.create(ImagePolicy, { metadata: { name: 'signed' }, spec });
  });
  afterEach(() => cluster.stop());

  it.each(['bundle', 'legacy'])(
    'pins an image with a %s signature, until its key is removed',
    async (tag) => {
      const { metadata } = await createPod(image(tag));
      expect((await client.get(Task, metadata)).spec.containers[0]!.image).toBe(pinned(tag));
      await changePolicy({ publicKeys: [stranger.publicKey] });
      await expect(createPod(pinned(tag))).rejects.toThrow('is signed, but not with a key of the policy');
      await client.patch(Pod, metadata, {
        type: 'merge',
        body: { metadata: { labels: { still: 'editable' } } },
      });
    },
  );

  it('refuses an unsigned image wherever a task can get one', async () => {
    const bad = image('unsigned');
    const extra = [{ name: 'extra', image: bad }];
    const task = { metadata: { ...key, name: 'task' }, spec: specOf(bad) };
    const controllers = cluster.clientAs({
      name: 'system:gantry-controllers',
      groups: ['system:gantry', 'system:authenticated'],
    });
    await createPod(image('bundle'), {}, key);
    for (const write of [
      () => createPod(bad),
      () => createPod(image('bundle'), { initContainers: extra }),
      () => createPod(image('bundle'), { volumes: [{ name: 'data', image: { reference: bad } }] }),
      () => controllers.create(Task, task),
      () => client.transact([{ verb: 'create', resource: Task, draft: task }]),
      () => client.patch(Pod, key, { type: 'strategic', body: { spec: specOf(bad) } }),
      () =>
        client.patch(Task, key, {
          type: 'json',
          body: [{ op: 'replace', path: '/spec/containers/0/image', value: bad }],
        }),
      () =>
        client.patch(
          Pod,
          key,
          { type: 'merge', body: { spec: { ephemeralContainers: extra } } },
          { subresource: 'ephemeralcontainers' as never },
        ),
      () => client.create(Job, { metadata: key, spec: { template: { spec: specOf(bad) } } }),
      () => client.create(Deployment, deployment(specOf(bad))),
    ])
      await expect(write()).rejects.toThrow(
        `image "${bad}" does not satisfy ImagePolicy "signed": ${digests['unsigned']} has no signature`,
      );
  });

  it("accepts neither an attestation nor another image's signature", async () => {
    const tagOf = (tag: string): string => digests[tag]!.replace(':', '-');
    await copyTag(tagOf('bundle'), tagOf('copied'), indexType);
    await copyTag(`${tagOf('legacy')}.sig`, `${tagOf('copied')}.sig`);
    for (const reference of [image('attested'), image('copied'), `${image('bundle')}@${digests['unsigned']}`])
      await expect(createPod(reference)).rejects.toThrow('has no signature');
  });

  it('keeps the digest when the tag moves and the manifest is applied again', async () => {
    await copyTag('bundle', 'latest');
    const volumes = [{ name: 'data', image: { reference: image('latest') } }];
    const pod = await createPod(image('latest'), { volumes }, key);
    await copyTag('unsigned', 'latest');
    const again = await client.patch(Pod, key, {
      type: 'strategic',
      body: { spec: { ...specOf(image('latest')), volumes } },
    });
    expect(again.spec).toEqual(pod.spec);
    await expect(createPod(image('latest'))).rejects.toThrow('has no signature');
    const updated = await client.patch(Pod, key, {
      type: 'strategic',
      body: { spec: specOf(image('legacy')) },
    });
    expect(updated.spec.containers[0]!.image).toBe(pinned('legacy'));
  });

  it('leaves templates unchanged, and only warns if their pull secret does not exist yet', async () => {
    const { spec } = await client.create(Deployment, deployment(specOf(image('bundle'))), { dryRun: true });
    expect(spec.template.spec.containers[0]!.image).toBe(image('bundle'));
    await client.create(
      Deployment,
      deployment({ ...specOf(image('bundle')), imagePullSecrets: [{ name: 'later' }] }),
    );
    expect(warnings.join()).toContain('Secret "later" does not exist');
  });

  it("uses the pull secrets of a template's ServiceAccount, and warns of those that are unusable", async () => {
    const create = (serviceAccountName: string) =>
      client.create(
        Deployment,
        deployment({ ...specOf(image('unsigned')), imagePullSecrets: [], serviceAccountName }),
        { dryRun: true },
      );
    await client.create(Secret, { metadata: { ...key, name: 'empty' } });
    for (const name of ['login', 'empty'])
      await client.create(ServiceAccount, { metadata: { ...key, name }, imagePullSecrets: [{ name }] });
    await expect(create('login')).rejects.toThrow('has no signature');
    await create('empty');
    await create('missing');
    expect(warnings.join()).toMatch(/Secret "empty" has no key.*ServiceAccount "missing" does not exist/);
  });

  it('refuses a task whose image reference cannot be parsed', async () => {
    const spec = specOf(`${registry.host}/App`);
    await expect(client.create(Task, { metadata: key, spec })).rejects.toThrow(
      'it is not a valid image reference',
    );
  });

  it('shares no credentials or results between namespaces, and skips those it does not select', async () => {
    const other = { ...key, namespace: 'other' };
    await client.create(Namespace, { metadata: { name: 'other' } });
    await createPod(pinned('bundle'));
    await expect(createPod(pinned('bundle'), {}, other)).rejects.toThrow(': 401 ');
    await changePolicy({ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'default' } } });
    await createPod(image('unsigned'), {}, other);
    await expect(createPod(image('unsigned'))).rejects.toThrow('has no signature');
  });

  it('changes and refuses nothing in Warn mode', async () => {
    await changePolicy({ mode: 'Warn' });
    for (const tag of ['bundle', 'unsigned'])
      expect((await createPod(image(tag))).spec.containers[0]!.image).toBe(image(tag));
    expect(warnings).toEqual([expect.stringContaining('has no signature')]);
  });

  it('contacts a loopback registry only if a pattern names it', async () => {
    await changePolicy({ images: ['**'] });
    await expect(createPod(image('bundle'))).rejects.toThrow('destination not allowed');
  });

  it('accepts an RSA key', async () => {
    await expect(createPod(image('rsa'))).rejects.toThrow('not with a key of the policy');
    await changePolicy({ publicKeys: [signer.publicKey, stranger.publicKey] });
    expect((await createPod(image('rsa'))).spec.containers[0]!.image).toBe(pinned('rsa'));
  });

  it.each([Pod, Task])('pins the $kind template that a hub sends to a member', async (resource) => {
    const hub = cluster.clientAs({ name: 'system:gantry-controllers', groups: ['system:authenticated'] });
    const templateOf = (reference: string) => ({
      spec: {
        ...specOf(reference),
        initContainers: [{ name: 'init', image: reference }],
        volumes: [{ name: 'data', image: { reference } }],
      },
    });
    const admit = (tag: string) =>
      admittedTemplate(hub, resource, { metadata: key, spec: { template: templateOf(image(tag)) } });
    expect(await admit('bundle')).toMatchObject(templateOf(pinned('bundle')));
    await expect(admit('unsigned')).rejects.toThrow('ImagePolicy "signed"');
  });

  it('uses the referrers API, and plain HTTP only on request', async () => {
    const proxy = await useProxy();
    const tagged = `${proxy.host}/app:bundle`;
    proxy.state = 'throttled';
    await expect(createPod(tagged)).rejects.toThrow('429 Too Many Requests');
    proxy.state = 'up';
    expect((await createPod(tagged)).spec.containers[0]!.image).toBe(`${tagged}@${digests['bundle']}`);
    await expect(changePolicy({ images: ['**'] })).rejects.toThrow('spec.plainHTTP');
    await changePolicy({ plainHTTP: false });
    await expect(createPod(tagged)).rejects.toThrow('cannot reach the registry');
  });

  it('refuses containers without an image if it covers all images', async () => {
    const spec = { containers: [{ name: 'main', command: ['true'] }] };
    const createTask = (namespace: string, more: object = {}) =>
      client.create(Task, { metadata: { namespace, generateName: 'plain-' }, spec: { ...spec, ...more } });
    const earlier = await createTask('default');
    await changePolicy({ images: ['**', `${registry.host}/**`] });
    const refusal = '[0].image: a container without an image does not satisfy ImagePolicy "signed"';
    const initContainers = [{ name: 'init', command: ['true'] }];
    // `gantry cp` learns from the cause that it needs an image.
    await expect(createTask('default')).rejects.toMatchObject({
      details: { causes: [{ field: 'spec.containers[0].image' }] },
    });
    await expect(createTask('default', { ...specOf(image('bundle')), initContainers })).rejects.toThrow(
      refusal,
    );
    await expect(client.create(Job, { metadata: key, spec: { template: { spec } } })).rejects.toThrow(
      refusal,
    );
    await client.patch(Task, earlier.metadata, { type: 'merge', body: { metadata: { labels: { a: 'b' } } } });
    await createTask('kube-system');
    await createTask('default', { reservation: 'spare' });
    await changePolicy({ mode: 'Warn' });
    await createTask('default');
    expect(warnings.join()).toContain(refusal);
  });

  it('lets a user remove the digest of an image that it does not match', async () => {
    await changePolicy({ images: [`${registry.host}/other`] });
    await createPod(pinned('bundle'), {}, key);
    const { spec } = await client.patch(Pod, key, {
      type: 'strategic',
      body: { spec: specOf(image('bundle')) },
    });
    expect(spec.containers[0]!.image).toBe(image('bundle'));
  });

  it('admits only recently verified digests while the registry is down', async () => {
    const proxy = await useProxy();
    const tagged = `${proxy.host}/app:bundle`;
    const exact = `${tagged}@${digests['bundle']}`;
    await createPod(tagged);
    proxy.state = 'down';
    await expect(createPod(tagged)).rejects.toThrow('cannot reach the registry');
    await createPod(exact);
    await cluster.clock.advance(600_000);
    await expect(createPod(exact)).rejects.toThrow('cannot reach the registry');
  });

  it('waits only once for a registry that hangs', async () => {
    const silent = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
    onTestFinished(() => void silent.close());
    await once(silent, 'listening');
    const host = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
    await changePolicy({ images: [`${host}/**`] });
    const first = expect(createPod(`${host}/a`)).rejects.toThrow('did not respond within 8 s');
    await once(silent, 'connection');
    await cluster.clock.advance(8000);
    await first;
    await expect(createPod(`${host}/b`)).rejects.toThrow('did not respond');
  });

  it('is rejected with an unusable key or CA', async () => {
    await expect(
      changePolicy({ publicKeys: [signer.publicKey + stranger.publicKey], registryCA: 'ca.crt' }),
    ).rejects.toThrow(/spec\.publicKeys\[0\].*spec\.registryCA/);
  });
});
