// @module-tag ci
/** Tests peer-to-peer sharing of image layers between nodes, with a real registry and real agent servers. */
import { mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { Node } from '../../../api/kinds/resources.ts';
import type { Credential } from '../../../api/registry/credentials.ts';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../api/server/access/pki.ts';
import { httpServer } from '../../../client/transport/http-server.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { BlobUploads } from '../../../nodeagent/images/blob-uploads.ts';
import { parseManifest } from '../../../nodeagent/images/image-manifest.ts';
import { ImagePuller } from '../../../nodeagent/images/image-puller.ts';
import { blobPath, listImages } from '../../../nodeagent/images/image-store.ts';
import { ImagePeers } from '../../../nodeagent/images/registry/image-peers.ts';
import { registriesOf } from '../../../nodeagent/images/registry/registries.ts';
import { AgentServer } from '../../../nodeagent/server.ts';
import { eventually } from '../../kit/eventually.ts';
import { TestRegistry } from '../../kit/registry.ts';

const scratch = mkdtempSync(join(tmpdir(), 'gantry-peers-'));
const open = new TestRegistry(join(scratch, 'open'));
const closed = new TestRegistry(join(scratch, 'closed'));
let authority: KeyPair;
let cluster: TestCluster;
let peers: Peer[] = [];
let pulls = 0;

beforeAll(async () => {
  const archive = join(scratch, 'busybox.tar');
  await Promise.all([open.up({ open: true }), closed.up()]);
  await buildBusyboxImage({ binary: '/bin/busybox', archive });
  for (const registry of [open, closed]) await registry.push(`oci-archive:${archive}`, 'team/app:1');
  authority = await createCertificateAuthority();
});
afterAll(async () => {
  await Promise.all([open.down(), closed.down()]);
  rmSync(scratch, { recursive: true, force: true });
});
beforeEach(async () => {
  cluster = await testCluster();
  peers = [];
  for (const name of ['n1', 'n2', 'n3']) peers.push(await Peer.start(name));
  open.log = closed.log = '';
});
afterEach(async () => {
  for (const peer of peers) await peer.stop();
  await cluster.stop();
});

/** The parts of a node agent that handle images. */
class Peer {
  readonly name: string;
  readonly directory: string;
  readonly puller: ImagePuller;
  readonly #server: AgentServer;

  private constructor(
    name: string,
    directory: string,
    { puller, server }: { puller: ImagePuller; server: AgentServer },
  ) {
    this.name = name;
    this.directory = directory;
    this.puller = puller;
    this.#server = server;
  }

  static async start(name: string): Promise<Peer> {
    const directory = mkdtempSync(join(scratch, `${name}-`));
    const identity = { commonName: `system:node:${name}`, organizations: ['system:nodes'] };
    const pair = await issueCertificate(authority, {
      ...identity,
      hosts: ['127.0.0.1'],
      usage: 'both',
      days: 1,
    });
    const config = {
      server: 'https://in-process',
      namespace: 'default',
      ca: authority.certPem,
      clientCertificate: pair.certPem,
      clientKey: pair.keyPem,
    };
    const user = { name: identity.commonName, groups: ['system:nodes', 'system:authenticated'] };
    const client = cluster.clientAs(user);
    const registries = registriesOf({ configs: { ...open.configs, ...closed.configs } });
    const others = new ImagePeers({ client, config, node: name, logger: silentLogger });
    const puller = new ImagePuller({
      directory,
      clock: systemClock,
      registries,
      peers: others,
    });
    const server = new AgentServer({
      nodeName: name,
      tls: { ca: authority.certPem, cert: pair.certPem, key: pair.keyPem },
      runtime: { logRotation: 'reopen' },
      records: () => [],
      logDirectory: directory,
      parts: [new BlobUploads(directory, others)],
      logger: silentLogger,
    });
    const port = await server.listen('127.0.0.1', 0);
    const conditions = [
      { type: 'Ready', status: 'True' as const, lastTransitionTime: '2030-01-01T00:00:00Z' },
    ];
    const node = await cluster.client.create(Node, { metadata: { name } });
    await cluster.client.updateStatus(Node, {
      ...node,
      status: {
        conditions,
        addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
        daemonEndpoints: { kubeletEndpoint: { Port: port } },
      },
    });
    return new Peer(name, directory, { puller, server });
  }

  /**
   * Pulls the image as a task with these credentials would, and reports the node's images to the API server.
   */
  async pull(image: string, logins: Credential[] = []): Promise<void> {
    const request = {
      owner: `task-${pulls++}`,
      image,
      policy: 'Always' as const,
      wake: () => {},
      onEvent: () => {},
    };
    const outcome = await eventually(`${this.name} has ${image}, or cannot`, async () => {
      const answer = await this.puller.ensure({ ...request, logins: async () => logins });
      const isUnderWay = answer.state === 'waiting' && answer.reason === 'ContainerCreating';
      return !isUnderWay && answer;
    });
    if (outcome.state === 'waiting') throw new Error(outcome.message);
    const images = (await listImages(this.directory)).map(({ names, sizeBytes }) => ({ names, sizeBytes }));
    const patch = { type: 'merge' as const, body: { status: { images } } };
    await cluster.client.patch(Node, { name: this.name }, patch, { subresource: 'status' });
  }

  async stop(): Promise<void> {
    await this.puller.stop();
    await this.#server.close();
  }
}

function peer(index: number): Peer {
  const found = peers[index];
  if (!found) throw new Error(`there is no peer ${index}`);
  return found;
}

async function blobsOf({ directory }: Peer): Promise<string[]> {
  const [image] = await listImages(directory);
  const { config, layers } = parseManifest(readFileSync(blobPath(directory, image?.digest ?? '')));
  return [config, ...layers].map(({ digest }) => digest);
}

it('the registry serves each blob once, however many nodes run the image', async () => {
  for (const each of peers) await each.pull(`${open.host}/team/app:1`);
  await eventually('the registry has written its log', () => open.blobsServed > 0);
  expect(open.blobsServed).toBe((await blobsOf(peer(0))).length);
  expect(await listImages(peer(2).directory)).toEqual(await listImages(peer(0).directory));
});

it('the registry serves each blob once if 20 nodes pull at the same time', async () => {
  while (peers.length < 20) peers.push(await Peer.start(`n${peers.length + 1}`));
  await Promise.all(peers.map((each) => each.pull(`${open.host}/team/app:1`)));
  await eventually('the registry has written its log', () => open.blobsServed > 0);
  expect(open.blobsServed).toBe((await blobsOf(peer(0))).length);
});

it('a corrupt blob or an unreachable peer causes a fallback to the registry', async () => {
  await peer(0).pull(`${open.host}/team/app:1`);
  const served = (await blobsOf(peer(0))).length;
  for (const digest of await blobsOf(peer(0))) truncateSync(blobPath(peer(0).directory, digest), 10);
  await peer(1).pull(`${open.host}/team/app:1`);
  expect(await listImages(peer(1).directory)).toEqual(await listImages(peer(0).directory));
  await peer(0).stop();
  await peer(1).stop();
  await peer(2).pull(`${open.host}/team/app:1`);
  await eventually('the registry has written its log', () => open.blobsServed === 3 * served);
});

it('a private image is not shared between nodes: each must authenticate to the registry', async () => {
  const logins = closed.logins();
  const image = `${closed.host}/team/app:1`;
  await peer(0).pull(image, logins);
  const blobs = await blobsOf(peer(0));
  await expect(peer(1).pull(image)).rejects.toThrow('401');
  await peer(1).pull(image, logins);
  await eventually('the registry has written its log', () => closed.blobsServed === 2 * blobs.length);
  const server = httpServer();
  new BlobUploads(peer(0).directory).serve(server);
  expect((await server.inject(`/blobs/${blobs[0]}`)).statusCode).toBe(404);
});

it('a node can list the peers that have a digest, but not on behalf of another node', async () => {
  await peer(0).pull(`${open.host}/team/app:1`);
  const [image] = await listImages(peer(0).directory);
  const asNode = cluster.clientAs({
    name: 'system:node:n2',
    groups: ['system:nodes', 'system:authenticated'],
  });
  const ask = (node: string, digest = image?.digest ?? '') =>
    asNode.raw(`/api/v1/nodes/${node}/imagepeers?digest=${digest}`);
  const { items } = (await ask('n2')) as { items: Node[] };
  expect(items.map(({ metadata }) => metadata)).toEqual([{ name: 'n1' }]);
  expect(Object.keys(items[0]?.status ?? {}).sort()).toEqual(['addresses', 'daemonEndpoints']);
  expect(await ask('n2', `sha256:${'0'.repeat(64)}`)).toMatchObject({ items: [] });
  await expect(ask('n1')).rejects.toMatchObject({ reason: 'Forbidden' });
  await expect(ask('n2', 'latest')).rejects.toMatchObject({ reason: 'BadRequest' });
});
