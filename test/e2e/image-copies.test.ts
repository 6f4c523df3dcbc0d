// @module-tag ci
/** Copies images from a real registry, with real cosign signatures, into a cluster and between its namespaces. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { imageRegistry, isReplicatedClaim } from '../../api/kinds/images/registry-names.ts';
import {
  ImagePolicy,
  Namespace,
  Node,
  PersistentVolumeClaim,
  RoleBinding,
  ServiceAccount,
  StoredImage,
  Task,
} from '../../api/kinds/resources.ts';
import { indexRecordTag } from '../../api/registry/cosign.ts';
import { sha256 } from '../../api/registry/digests.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { requestServer } from '../../client/transport/server-request.ts';
import { systemClock } from '../../lib/clock.ts';
import { type OutboundRequest, sendOutbound } from '../../lib/outbound/request.ts';
import { readAll } from '../../lib/read-all.ts';
import { architecture } from '../../nodeagent/node/machine.ts';
import { type CopyRequest, copyImage, copyStoredImage } from '../../operations/build/copy-image.ts';
import { createSigner, type Signer } from '../kit/cosign.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { TestRegistry } from '../kit/registry.ts';
import { commandInProcess } from './command-in-process.ts';
import { LocalCluster } from './local-cluster.ts';
import { powerOffNode } from './power-off.ts';

const manifestType = 'application/vnd.oci.image.manifest.v1+json';
const indexType = 'application/vnd.oci.image.index.v1+json';

describe('a copied image', needs(root, program('cosign')), () => {
  const cluster = new LocalCluster('copies');
  const path = (...names: string[]): string => join(cluster.environment['HOME']!, ...names);
  const { signal } = new AbortController();
  let hub: TestRegistry;
  let signer: Signer;
  let admin: { config: ClusterConfig; client: HttpClient };
  /** A service account with the role `edit` in the namespaces `team` and `preview`. */
  let editor: typeof admin;
  let app: Awaited<ReturnType<typeof publish>>;

  function write(name: string, content: string, mode = 0o600): void {
    mkdirSync(dirname(path(name)), { recursive: true });
    writeFileSync(path(name), content, { mode });
  }

  const redirectHub = (host: string): void =>
    write('registries.conf', `[[registry]]\nprefix = "docker.io"\nlocation = "${host}"\n`);

  const environment = (): Record<string, string> => ({
    ...cluster.environment,
    PATH: path('bin'),
    CONTAINERS_REGISTRIES_CONF: path('registries.conf'),
  });

  const toHub = (url: string, { headers, ...request }: OutboundRequest) =>
    sendOutbound(new URL(url, `https://${hub.host}`), {
      ...request,
      headers: { ...headers, authorization: `Basic ${btoa(hub.user)}` },
      ca: readFileSync(hub.caFile),
    });

  /** Pushes `NAME:1` with three platforms, of which the second is that of this machine. */
  async function publish(name: string, layerBytes = 100) {
    const base = `/v2/library/${name}`;
    const descriptor = (mediaType: string, body: Buffer) => ({
      mediaType,
      digest: sha256(body),
      size: body.length,
    });
    const blob = async (mediaType: string, body: Buffer) => {
      const { location } = (await toHub(`${base}/blobs/uploads/`, { method: 'POST' })).resume().headers;
      (await toHub(`${location}&digest=${sha256(body)}`, { method: 'PUT', body })).resume();
      return descriptor(`application/vnd.oci.image.${mediaType}`, body);
    };
    const manifest = async (mediaType: string, fields: object, tag?: string) => {
      const body = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, ...fields }));
      const request = { method: 'PUT', body, headers: { 'content-type': mediaType } };
      expect((await toHub(`${base}/manifests/${tag ?? sha256(body)}`, request)).resume().statusCode).toBe(
        201,
      );
      return descriptor(mediaType, body);
    };
    const manifests = [];
    for (const platform of ['s390x', architecture(), 'ppc64le'].map((each) => ({
      os: 'linux',
      architecture: each,
    }))) {
      const config = await blob('config.v1+json', Buffer.from(JSON.stringify(platform)));
      const layers = [await blob('layer.v1.tar', randomBytes(layerBytes))];
      manifests.push({ ...(await manifest(manifestType, { config, layers })), platform });
    }
    const index = await manifest(indexType, { manifests }, '1');
    return { index: index.digest, platforms: manifests.map(({ digest }) => digest) };
  }

  async function copy(image: string, fields: Partial<CopyRequest> = {}): Promise<string[]> {
    const lines: string[] = [];
    const common = {
      namespace: 'team',
      env: environment(),
      cacheDirectory: path('cache'),
      signal,
      always: true,
    };
    await copyImage({ ...editor, ...common, image, onOutput: (line) => lines.push(line), ...fields });
    return lines;
  }

  const stored = (name: string, namespace = 'team') => admin.client.get(StoredImage, { namespace, name });
  const admit = (image: string, namespace = 'team') =>
    admin.client.create(
      Task,
      { metadata: { namespace, name: 'probe' }, spec: { containers: [{ name: 'main', image }] } },
      { dryRun: true },
    );

  beforeAll(async () => {
    [hub] = await Promise.all([new TestRegistry(path()).up(), cluster.up('--nodes', '1')]);
    const config = await loadClusterConfig([path('kubeconfig')]);
    const client = connect(config);
    admin = { config, client };
    for (const name of ['team', 'preview', 'other']) await client.create(Namespace, { metadata: { name } });
    const account = { namespace: 'team', name: 'deployer' };
    await client.create(ServiceAccount, { metadata: account });
    for (const namespace of ['team', 'preview'])
      await client.create(RoleBinding, {
        metadata: { namespace, name: 'deployer' },
        subjects: [{ kind: 'ServiceAccount', ...account }],
        roleRef: { kind: 'ClusterRole', name: 'edit' },
      });
    const { stdout: token } = await cluster.kubectl('create', 'token', 'deployer', '-n', 'team');
    const own = { server: config.server, ca: config.ca, namespace: 'team', token };
    editor = { config: own, client: connect(own) };
    redirectHub(hub.host);
    write(`.docker/certs.d/${hub.host}/ca.crt`, readFileSync(hub.caFile, 'utf8'));
    [signer, app] = await Promise.all([createSigner(hub, 'keys'), publish('app')]);
  }, 240_000);
  afterAll(async () => {
    for (const user of [admin, editor]) user?.client.close();
    await Promise.all([hub?.down(), cluster.remove()]);
  }, 120_000);

  it("has the nodes' platform, and is pulled with the login of Docker's credential store", async () => {
    const gantry = () =>
      commandInProcess(['image', 'copy', 'app:1'], { env: environment(), timeoutMs: 240_000 });
    write('.docker/config.json', '{"credsStore": "test"}');
    expect((await gantry()).stderr).toMatch(
      /docker-credential-test: it is not on the PATH\n.*cannot copy app:1 from docker.io: .*401/,
    );
    expect((await admin.client.list(StoredImage)).items).toEqual([]);
    const script = `#!/bin/sh\nread -r host\n[ "$host" = ${hub.host} ] || { echo credentials not found; exit 1; }\necho '{"Username": "user", "Secret": "secret"}'\n`;
    write('bin/docker-credential-test', script, 0o755);
    expect(await gantry()).toMatchObject({ exitCode: 0, stdout: 'app:1 stored in namespace default' });
    expect(await stored('app', 'default')).toMatchObject({
      mirror: true,
      versions: [{ digest: app.platforms[1], tags: ['1'] }],
    });
  });

  it('needs only the token of a user who may push, and keeps a digest that its name has', async () => {
    await copy('app:1');
    expect(await stored('app')).toMatchObject({ mirror: true, versions: [{ digest: app.platforms[1] }] });
    await expect(copy('app:1', { namespace: 'other' })).rejects.toMatchObject({ reason: 'Forbidden' });
    await copy(`app@${app.index}`, { namespace: 'preview' });
    expect((await stored('app', 'preview')).versions[0]).toMatchObject({
      digest: app.index,
      manifests: app.platforms,
    });
  });

  it('survives server errors and cut connections, and a later copy resumes an interrupted one', {
    tags: ['release'],
  }, async () => {
    const { platforms } = await publish('large', 2 ** 22);
    const interrupt = new AbortController();
    const ranges: (string | undefined)[] = [];
    let refusals = 1;
    const proxy = createServer(async ({ url = '', headers: { accept = '*/*', range } }, response) => {
      if (refusals-- > 0) return void response.writeHead(503).end();
      const upstream = await toHub(url, { headers: { accept, ...(range ? { range } : {}) } });
      const body = await readAll(upstream);
      if (body.length < 2 ** 20) return void response.writeHead(upstream.statusCode!).end(body);
      if (ranges.push(range) === 2) interrupt.abort();
      response.writeHead(upstream.statusCode!, { 'content-length': body.length });
      if (ranges.length > 2) response.end(body);
      else response.write(body.subarray(0, 2 ** 20), () => response.socket?.end());
    }).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    onTestFinished(() => {
      proxy.close().closeAllConnections();
      redirectHub(hub.host);
    });
    redirectHub(`127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    await expect(copy('large:1', { signal: interrupt.signal })).rejects.toThrow('aborted');
    refusals = 1;
    let readings = 0;
    // This clock gains a second at each reading, so that a fast copy reports its progress.
    const clock = Object.assign(Object.create(systemClock), { monotonicMs: () => 1000 * readings++ });
    const lines = await copy('large:1', { clock });
    expect(lines).toContainEqual(expect.stringMatching(/^Retrying: .*503/));
    expect(lines).toContainEqual(expect.stringMatching(/^\dMi of \dMi$/));
    const resumed = expect.stringMatching(/^bytes=[1-9]/);
    expect(ranges).toEqual([undefined, resumed, resumed]);
    expect((await stored('large')).versions[0]!.digest).toBe(platforms[1]);
    expect(readdirSync(path('cache', 'tmp'))).toEqual([]);
  });

  it('satisfies an ImagePolicy with the signature of its index, in either format of cosign', async () => {
    await publish('old');
    await Promise.all([
      signer.sign(`${hub.host}/library/app:1`),
      signer.sign(`${hub.host}/library/old:1`, '--new-bundle-format=false'),
    ]);
    const spec = { images: ['docker.io/library/*'], publicKeys: [signer.publicKey] };
    await admin.client.create(ImagePolicy, { metadata: { name: 'signed' }, spec } as never);
    await eventuallyPasses(() => expect(admit('app:1')).rejects.toThrow('has no signature'));
    for (const image of ['app:1', 'old:1']) {
      expect((await copy(image)).join()).not.toContain('Warning');
      await admit(image);
    }
  });

  it('does not pass with the signed index of another image', async () => {
    const records = `/v2/team/app/manifests`;
    const get = async (url: string) => readAll(await requestServer(editor.config, { path: url, signal }));
    const put = async (tag: string, body: Buffer) => {
      const request = { method: 'PUT', path: `${records}/${tag}`, headers: { 'content-type': manifestType } };
      expect((await requestServer(editor.config, { ...request, body, signal })).resume().statusCode).toBe(
        201,
      );
    };
    const changed = Buffer.from(`${await get(`${records}/1`)}\n`);
    await put('changed', changed);
    await put(indexRecordTag(sha256(changed)), await get(`${records}/${indexRecordTag(app.platforms[1]!)}`));
    await expect(admit('app:changed')).rejects.toThrow('has no signature');
  });

  it("is copied to another namespace with its signatures, within the caller's permissions", async () => {
    const request = { ...editor, signal, image: 'old:1', fromNamespace: 'team', namespace: 'preview' };
    const { digest } = await copyStoredImage(request);
    for (const namespace of ['team', 'preview'])
      expect((await stored('old', namespace)).versions[0]).toMatchObject({ digest, tags: ['1'] });
    await admit('old:1', 'preview');
    for (const [change, reason] of [
      [{ namespace: 'other' }, 'Forbidden'],
      [{ fromNamespace: 'default', image: 'app:1' }, 'Forbidden'],
      [{ image: 'old:2' }, 'NotFound'],
    ] as const)
      await expect(copyStoredImage({ ...request, ...change })).rejects.toMatchObject({ reason });
    const mount = `/v2/team/taken/blobs/uploads/?mount=${(await stored('app', 'default')).versions[0]!.configDigest}`;
    const statusOf = async ({ config }: typeof admin) =>
      (await requestServer(config, { method: 'POST', path: `${mount}&from=default/app`, signal })).resume()
        .statusCode;
    expect([await statusOf(editor), await statusOf(admin)]).toEqual([202, 201]);
  });

  // test/e2e/image-replicas.test.ts covers separate machines, and the replacement of a lost replica.
  it('gets a second copy on a node that joins, which serves pulls and pushes after the loss of the first', async () => {
    await cluster.up('--nodes', '2');
    await eventually('the second replica has all images', async () =>
      isReplicatedClaim(await admin.client.get(PersistentVolumeClaim, imageRegistry)),
    );
    await powerOffNode(cluster, 'n1');
    const get = async (url: string) =>
      readAll(await requestServer(editor.config, { path: `/v2/team/old/${url}`, signal }));
    const [layer] = JSON.parse(`${await get('manifests/1')}`).layers;
    expect(sha256(await get(`blobs/${layer.digest}`))).toBe(layer.digest);
    await copy('old:1', { ...admin, namespace: 'other' });
    await admit('old:1', 'other');
  });

  it('has a platform for each architecture of the nodes', { tags: ['release'] }, async () => {
    const { status } = await admin.client.get(Node, { name: 'n1' });
    await admin.client.create(Node, {
      metadata: { name: 'mainframe' },
      status: {
        daemonEndpoints: status.daemonEndpoints,
        nodeInfo: { ...status.nodeInfo, architecture: 's390x' },
      },
    });
    const { platforms } = await publish('mixed');
    await copy('mixed:1', admin);
    expect((await stored('mixed')).versions[0]!.manifests).toEqual(platforms.slice(0, 2));
  });
});
