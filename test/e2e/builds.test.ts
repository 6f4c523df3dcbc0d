// @module-tag ci
/** Builds with the real buildah, skopeo and docker-registry. Each test builds on the ones before it. */

import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { imagePinsAnnotation, imagePinsOf } from '../../api/kinds/images/image-pins.ts';
import { imageRegistry } from '../../api/kinds/images/registry-names.ts';
import {
  Job,
  Namespace,
  PersistentVolume,
  ResourceQuota,
  RoleBinding,
  ServiceAccount,
  StoredImage,
  Task,
} from '../../api/kinds/resources.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { requestServer } from '../../client/transport/server-request.ts';
import { eventually } from '../kit/eventually.ts';
import { TestRegistry } from '../kit/registry.ts';
import { commandInProcess } from './command-in-process.ts';
import { type CommandResult, LocalCluster } from './local-cluster.ts';

const dockerfile = `ARG BASE=busybox
FROM $BASE AS app
ARG GREETING
COPY . /app
RUN --mount=type=secret,id=key echo "$GREETING $(wc -c </run/secrets/key)" $(ls /app) >/text
CMD ["cat", "/text"]
FROM app
RUN exit 3
`;

describe('built images', () => {
  const cluster = new LocalCluster('builds');
  const path = (...names: string[]): string => join(cluster.directory, 'work', ...names);
  let config: ClusterConfig;
  let client: HttpClient;
  let first = '';
  let token = '';

  const gantry = (...args: string[]): Promise<CommandResult> =>
    commandInProcess(args, {
      env: { ...cluster.environment, KEY: '12345', CONTAINERS_REGISTRIES_CONF: path('registries.conf') },
      timeoutMs: 240_000,
    });

  async function succeed(...args: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await gantry(...args);
    expect(exitCode, stderr).toBe(0);
    return stdout;
  }

  const buildArgs = (greeting: string): string[] => [
    'build',
    path('app'),
    '-t',
    'shop:1',
    '--secret=id=key,env=KEY',
    `--build-arg=GREETING=${greeting}`,
  ];
  const build = (greeting: string, ...flags: string[]): Promise<string> =>
    succeed(...buildArgs(greeting), '--target=app', '-q', ...flags);

  /** The pull policy keeps nodes away from public registries, and does not apply to stored images. */
  const start = (image: string, { namespace = 'default', node = 'n1' } = {}): Promise<Task> =>
    client.create(Task, {
      metadata: { namespace, generateName: 'run-' },
      spec: {
        restartPolicy: 'Never',
        nodeSelector: { 'kubernetes.io/hostname': node },
        containers: [{ name: 'main', image, imagePullPolicy: 'Never' }],
      },
    });

  async function outputOf({ metadata }: Task): Promise<string> {
    await eventually(
      'the task succeeds',
      async () => (await client.get(Task, metadata)).status.phase === 'Succeeded',
    );
    return succeed('logs', metadata.name, '-n', metadata.namespace!);
  }

  const refusalOf = ({ metadata }: Task): Promise<string> =>
    eventually('the node refuses the image', async () => {
      const waiting = (await client.get(Task, metadata)).status.containerStatuses?.[0]?.state?.waiting;
      return waiting?.reason === 'ErrImageNeverPull' && waiting.message;
    });

  const skopeo = (command: string, ...args: string[]) =>
    execa('skopeo', [command, `--authfile=${path('auth.json')}`, ...args], {
      reject: false,
      env: cluster.environment,
    });
  const urlOf = (image: string): string => `docker://${new URL(config.server).host}/${image}`;
  const push = (image: string) =>
    skopeo('copy', `--dest-cert-dir=${path('ca')}`, `oci-archive:${path('busybox.tar')}`, urlOf(image));
  const send = async (method: string, url: string) =>
    (
      await requestServer(config, { method, path: `/v2/${url}`, signal: new AbortController().signal })
    ).resume();
  const configDigestOf = async (namespace: string, name: string) =>
    (await client.get(StoredImage, { namespace, name })).versions[0]!.configDigest;
  const volumePath = async (): Promise<string> =>
    (await client.list(PersistentVolume)).items[0]!.spec.local!.path;

  beforeAll(async () => {
    await cluster.up('--nodes', '1');
    config = await loadClusterConfig([cluster.environment['KUBECONFIG']!]);
    client = connect(config);
    for (const directory of ['app', 'ca']) mkdirSync(path(directory), { recursive: true });
    writeFileSync(path('ca/ca.crt'), config.ca!);
    writeFileSync(path('registries.conf'), '[[registry]]\nlocation = "docker.io"\nblocked = true\n');
    writeFileSync(path('app/Dockerfile'), `\ufeff${dockerfile.replaceAll('\n', '\r\n')}`);
    writeFileSync(path('app/.dockerignore'), '\ufeff*.key\r\nDockerfile\r\n');
    for (const name of ['main.js', 'private.key']) writeFileSync(path('app', name), name);
    await succeed('image', 'save', 'busybox', '-o', path('busybox.tar'));
  });
  afterAll(async () => {
    client?.close();
    await cluster.remove();
  });

  it('start a task that was waiting for them', async () => {
    const task = await start('shop:1');
    await refusalOf(task);
    expect((await client.list(Job)).items).toEqual([]);
    first = await build('hello');
    expect(await outputOf(task)).toBe('hello 5 main.js');
  });

  it('keep their digest if nothing changed, and their tag if a build fails', async () => {
    expect(await build('hello', '-t', 'team/shop')).toBe(first);
    const { exitCode, stderr } = await gantry(...buildArgs('hello'));
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/Using cache[\s\S]*cannot build shop:1: .*RUN exit 3/);
    expect(await succeed('image', 'list')).toMatch(
      new RegExp(`\nshop:1 +${first.slice(5, 24)}.*\nteam/shop:latest`),
    );
  });

  it('can be base images, and replace a tag for new tasks', async () => {
    await build('again', '--build-arg=BASE=team/shop');
    const tasks = await Promise.all([start('shop:1'), start(first)]);
    expect(await Promise.all(tasks.map(outputOf))).toEqual(['again 5 main.js', 'hello 5 main.js']);
    expect(await refusalOf(await start('shop:9'))).toContain('is not stored in the namespace "default"');
  });

  it("are pushed by skopeo with a token, only to the token's namespace", async () => {
    const metadata = { namespace: 'team', name: 'ci' };
    await client.create(Namespace, { metadata: { name: 'team' } });
    await client.create(ServiceAccount, { metadata });
    await client.create(RoleBinding, {
      metadata,
      subjects: [{ kind: 'ServiceAccount', ...metadata }],
      roleRef: { kind: 'ClusterRole', name: 'edit' },
    });
    token = (await cluster.kubectl('create', 'token', 'ci', '-n', 'team')).stdout;
    const logIn = (password: string) =>
      skopeo('login', `--cert-dir=${path('ca')}`, '-u', 'ci', '-p', password, new URL(config.server).host);
    expect((await logIn('wrong')).exitCode).not.toBe(0);
    expect(await logIn(token)).toMatchObject({ exitCode: 0 });
    expect(await push('team/tools:1')).toMatchObject({ exitCode: 0, stderr: '' });
    expect((await push('default/shop:1')).stderr).toMatch(/403|forbidden/i);
  });

  it('cannot be read, mounted or run from another namespace', async () => {
    const blob = await configDigestOf('default', 'shop');
    const mount = `blobs/uploads/?mount=${blob}&from=default/shop`;
    expect((await send('POST', `default/tools/${mount}`)).statusCode).toBe(201);
    const options = { method: 'POST', ca: config.ca, auth: `ci:${token}` };
    const [refused] = await once(
      request(`${config.server}/v2/team/shop/${mount}`, options).end(),
      'response',
    );
    expect(refused.resume().statusCode).toBe(202);
    expect((await send('GET', `team/shop/blobs/${blob}`)).statusCode).toBe(404);
    expect(await refusalOf(await start(first, { namespace: 'team' }))).toContain('it is private');
    const [registry] = (await client.list(Task, { namespace: imageRegistry.namespace })).items;
    const direct = `/api/v1/namespaces/kube-system/pods/https:${registry!.metadata.name}:5000/proxy/v2/_catalog`;
    await expect(client.raw(direct)).rejects.toThrow('error trying to reach service');
  });

  it('survive the end of the registry during a push, and start from the cache while it is down', async () => {
    const { location } = (await send('POST', 'team/tools/blobs/uploads/')).headers;
    const upload = request(`${config.server}${location}`, {
      method: 'PATCH',
      ca: config.ca,
      auth: `ci:${token}`,
    });
    const ended = new Promise((resolve) =>
      upload.on('response', (response) => resolve(response.resume().statusCode)).on('error', resolve),
    );
    upload.write(randomBytes(4 * 1024 ** 2));
    const volume = await volumePath();
    await eventually(
      'the registry has a part of the layer',
      async () =>
        (await execa('find', [`${volume}/`, '-path', '*/_uploads/*', '-size', '+3M'])).stdout !== '',
    );
    await succeed('scale', 'job/image-registry', '-n', 'kube-system', '--replicas=0');
    await eventually(
      'the registry is gone',
      async () => (await client.list(Task, { namespace: 'kube-system' })).items.length === 0,
    );
    upload.end();
    expect(await ended).toBe(503);
    expect(await outputOf(await start('shop:1'))).toBe('again 5 main.js');
    await succeed('scale', 'job/image-registry', '-n', 'kube-system', '--replicas=1');
    expect(await push('team/tools:2')).toMatchObject({ exitCode: 0 });
  });

  it('are refused with the cause when the volume is full', async () => {
    const volume = await volumePath();
    const { location } = (await send('POST', 'team/full/blobs/uploads/')).headers;
    const { stdout: file } = await execa('find', [`${volume}/`, '-path', '*.full/_uploads/*/data']);
    // A volume may have a soft limit, so filling it could fill the machine's disk.
    await execa('ln', ['-sf', '/dev/full', file]);
    const upload = request(`${config.server}${location}`, {
      method: 'PATCH',
      ca: config.ca,
      auth: `ci:${token}`,
    });
    const [[response]] = await Promise.all([
      once(upload, 'response'),
      once(upload.end(Buffer.alloc(40 * 1024 ** 2)), 'finish'),
    ]);
    expect(await text(response)).toContain("registry's volume is full");
  });

  it('are refused if one of their platforms was deleted during the push', async () => {
    const { headers } = await send('HEAD', 'team/tools/manifests/1');
    const digest = headers['docker-content-digest'];
    const manifests = [
      { digest, mediaType: headers['content-type'], size: Number(headers['content-length']) },
    ];
    const mediaType = 'application/vnd.oci.image.index.v1+json';
    const pushIndex = async (): Promise<number> => {
      const options = {
        method: 'PUT',
        ca: config.ca,
        auth: `ci:${token}`,
        headers: { 'content-type': mediaType },
      };
      const put = request(`${config.server}/v2/team/tools/manifests/all`, options);
      const [response] = await once(
        put.end(JSON.stringify({ schemaVersion: 2, mediaType, manifests })),
        'response',
      );
      return response.resume().statusCode;
    };
    await send('DELETE', `team/tools/manifests/${digest}`);
    expect(await pushIndex()).toBe(409);
    await push('team/tools:1');
    expect(await pushIndex()).toBe(201);
    await send('DELETE', 'team/tools/manifests/all');
  });

  describe('under a quota', () => {
    const [metadata, resource] = [{ namespace: 'team', name: 'images' }, 'gantry.dev/image-storage'];
    const setQuota = (hard: string) =>
      client.patch(ResourceQuota, metadata, {
        type: 'merge',
        body: { spec: { hard: { [resource]: hard } } },
      });
    const put = async (method: string, url: string, body: Buffer | string) => {
      const headers = { 'content-type': 'application/vnd.oci.image.manifest.v1+json' };
      const sent = request(`${config.server}${url}`, { method, ca: config.ca, auth: `ci:${token}`, headers });
      // The body is chunked, as that of registry clients is, so the server cannot know its size in advance.
      sent.write(body);
      const [response] = await once(sent.end(), 'response');
      return `${response.statusCode} ${await text(response)}`;
    };
    const begin = async (name: string) =>
      (await send('POST', `team/${name}/blobs/uploads/`)).headers.location!;
    const upload = async (name: string, content: Buffer, started?: string) => {
      const digest = `sha256:${createHash('sha256').update(content).digest('hex')}`;
      const result = await put('PUT', `${started ?? (await begin(name))}&digest=${digest}`, content);
      return { result, blob: { digest, size: 1, mediaType: 'application/vnd.oci.image.layer.v1.tar' } };
    };
    const tag = (name: string, blob: object, ...layers: object[]) =>
      put('PUT', `/v2/team/${name}/manifests/1`, JSON.stringify({ schemaVersion: 2, config: blob, layers }));
    const prune = async (): Promise<string> => {
      const user = path('ci-kubeconfig');
      writeFileSync(
        user,
        JSON.stringify({
          'current-context': 'ci',
          contexts: [{ name: 'ci', context: { cluster: 'c', user: 'ci', namespace: 'team' } }],
          clusters: [
            { name: 'c', cluster: { server: config.server, 'certificate-authority': path('ca/ca.crt') } },
          ],
          users: [{ name: 'ci', user: { token } }],
        }),
      );
      const { exitCode, stdout, stderr } = await commandInProcess(['image', 'prune', '--stored'], {
        env: { ...cluster.environment, KUBECONFIG: user },
        timeoutMs: 240_000,
      });
      expect(exitCode, stderr).toBe(0);
      return stdout + stderr;
    };
    const isOnDisk = async ({ digest }: { digest: string }): Promise<boolean> =>
      existsSync(
        join(await volumePath(), 'docker/registry/v2/blobs/sha256', digest.slice(7, 9), digest.slice(7)),
      );
    const refusal = /^403 .*exceeded quota: images.*image delete.*image prune --stored/;

    it("are pruned by their namespace's users, who keep the layers that another namespace has too", async () => {
      await succeed('delete', 'storedimages', '--all', '-n', 'team');
      expect(await prune()).toContain('when a cluster administrator runs');
      await client.create(ResourceQuota, { metadata, spec: { hard: { [resource]: '3Mi' } } });
      const content = randomBytes(1000);
      const digest = `sha256:${createHash('sha256').update(content).digest('hex')}`;
      expect(await prune()).toMatch(/^[1-9]\d*Mi freed in namespace team/);
      expect((await upload('one', content)).result).toBe('201 ');
      const { location } = (await send('POST', 'default/tools/blobs/uploads/')).headers;
      await client.raw(`${location}&digest=${digest}`, { method: 'PUT', body: content });
      await prune();
      expect((await send('HEAD', `team/one/blobs/${digest}`)).statusCode).toBe(404);
      expect((await send('HEAD', `default/tools/blobs/${digest}`)).statusCode).toBe(200);
    });

    it('count while their push is unfinished, also if it uploads in parallel', async () => {
      const locations = [await begin('one'), await begin('two')];
      const uploads = await Promise.all(locations.map((at) => upload('', randomBytes(2 ** 21), at)));
      expect(uploads.map(({ result }) => result)).toContainEqual(expect.stringMatching(refusal));
      await prune();
      expect(await put('PATCH', await begin('one'), randomBytes(2 ** 21))).toBe('202 ');
      expect((await upload('two', randomBytes(2 ** 21))).result).toMatch(refusal);
      // The refused layer has left nothing behind.
      const { result, blob } = await upload('two', randomBytes(600_000));
      expect(result).toBe('201 ');
      expect((await upload('two', randomBytes(600_000))).result).toMatch(refusal);
      expect(await tag('two', { ...blob, annotations: { filler: 'x'.repeat(600_000) } })).toMatch(refusal);
      expect(await prune()).toContain('3Mi freed');
      expect(await isOnDisk(blob)).toBe(false);
    });

    it('count by their stored size, and after their deletion until they are pruned', async () => {
      const { blob } = await upload('one', randomBytes(2 ** 21));
      expect(await tag('one', blob)).toBe('201 ');
      expect(await tag('one', blob, blob)).toBe('201 ');
      await eventually('the status shows the shared layer once', async () =>
        /^2097\d{3}$/.test(String((await client.get(ResourceQuota, metadata)).status?.used?.[resource])),
      );
      expect(await prune()).toMatch(/^one@sha256:\w+ deleted/);
      for (const url of ['manifests/1', `blobs/${blob.digest}`])
        expect((await send('HEAD', `team/one/${url}`)).statusCode).toBe(200);
      expect(await tag('one', blob, { ...blob, urls: ['https://layers.invalid/1'] })).toMatch(
        /^400 .*foreign layer/,
      );
      expect(await put('PUT', '/v2/team/one/manifests/1', '{')).toMatch(/^400 .*not JSON/);
      await succeed('image', 'delete', 'one:1', '-n', 'team');
      expect((await upload('one', randomBytes(2 ** 23))).result).toMatch(/^403 .*requested: \S+=8Mi/);
      expect((await upload('one', randomBytes(2 ** 21))).result).toMatch(refusal);
      await setQuota('1Mi');
      expect((await push('team/tools:1')).stderr).toContain('image prune --stored');
      await prune();
      expect(await isOnDisk(blob)).toBe(false);
      await setQuota('100Mi');
      expect(await push('team/tools:1')).toMatchObject({ exitCode: 0 });
      await client.delete(ResourceQuota, metadata);
    });
  });

  it('are not in a new namespace of the same name', async () => {
    const blob = `team/tools/blobs/${await configDigestOf('team', 'tools')}`;
    expect((await send('GET', blob)).statusCode).toBe(200);
    await succeed('delete', 'namespace', 'team');
    await eventually('the name is free', () => client.create(Namespace, { metadata: { name: 'team' } }));
    for (const url of [blob, 'team/tools/manifests/1']) expect((await send('GET', url)).statusCode).toBe(404);
  });

  it('free their space when they are deleted and pruned', async () => {
    const waiting = await start(first, { node: 'absent' });
    expect((await gantry('image', 'delete', first.slice(0, 24))).stderr).toContain(
      `task/${waiting.metadata.name} uses`,
    );
    await succeed('delete', 'task', waiting.metadata.name);
    await succeed('image', 'delete', 'team/shop');
    expect(await succeed('image', 'prune', '--stored')).toMatch(
      new RegExp(`^${first} deleted .*\n[1-9]\\d*Mi freed$`),
    );
    expect(readdirSync(join(await volumePath(), 'docker/registry/v2/repositories'))).toEqual([
      expect.stringMatching(/\.shop$/),
    ]);
  });

  it('run on a node that joins later', async () => {
    // The nodes of a local cluster share their images, so remove those first.
    expect(await succeed('image', 'prune')).toContain('default/shop');
    expect(await succeed('image', 'list', '--node=n1')).not.toContain('shop');
    await cluster.up('--nodes', '2');
    expect(await outputOf(await start('shop:1', { node: 'n2' }))).toBe('again 5 main.js');
  });

  it('run every instruction again with --no-cache, and leave a started container its version', async () => {
    const containers = ['9', '1'].map((tag) => ({
      name: `v${tag}`,
      image: `shop:${tag}`,
      command: ['sleep', '1000'],
    }));
    const { metadata } = await client.create(Task, {
      metadata: { namespace: 'default', name: 'partly-started' },
      spec: { terminationGracePeriodSeconds: 0, containers },
    });
    await eventually('one container runs, and the other lacks its image', async () => {
      const [missing, started] = (await client.get(Task, metadata)).status.containerStatuses ?? [];
      return missing?.state?.waiting?.reason === 'ErrImageNeverPull' && started?.state?.running;
    });
    const { exitCode, stderr } = await gantry(...buildArgs('hello'), '--target=app', '--no-cache');
    expect(exitCode, stderr).toBe(0);
    expect(stderr).toContain('RUN --mount');
    expect(stderr).not.toContain('Using cache');
    expect(imagePinsOf((await client.get(Task, metadata)).metadata)).toEqual(imagePinsOf(metadata));
  });

  it('do not reach a waiting task if an admission policy refuses them', async () => {
    const [refused, allowed] = await Promise.all([start('late:1'), start('late:1')]);
    const create = (kind: string, plural: string, spec: object) =>
      client.raw(`/apis/admissionregistration.k8s.io/v1/${plural}`, {
        method: 'POST',
        body: { apiVersion: 'admissionregistration.k8s.io/v1', kind, metadata: { name: 'no-stored' }, spec },
      });
    const pods = { apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['UPDATE'] };
    await create('ValidatingAdmissionPolicy', 'validatingadmissionpolicies', {
      matchConstraints: { resourceRules: [{ ...pods, resourceNames: [refused.metadata.name] }] },
      validations: [
        {
          expression: `!has(object.metadata.annotations) || !('${imagePinsAnnotation}' in object.metadata.annotations)`,
        },
      ],
    });
    await create('ValidatingAdmissionPolicyBinding', 'validatingadmissionpolicybindings', {
      policyName: 'no-stored',
      validationActions: ['Deny'],
    });
    await build('hello', '-t', 'late:1');
    expect(imagePinsOf((await client.get(Task, allowed.metadata)).metadata).size).toBe(1);
    expect(imagePinsOf((await client.get(Task, refused.metadata)).metadata).size).toBe(0);
  });

  it('are copied from Docker Hub, or built on its images, by their short names', async () => {
    const hub = await new TestRegistry(path()).up({ open: true });
    onTestFinished(() => hub.down());
    await hub.push(`oci-archive:${path('busybox.tar')}`, 'library/base:1');
    writeFileSync(
      path('registries.conf'),
      `[[registry]]\nprefix = "docker.io"\nlocation = "${hub.host}"\ninsecure = true\n`,
    );
    writeFileSync(path('Short'), 'FROM base:1\n');
    await succeed('build', '-t', 'short', '-f', path('Short'), path('app'));
    await succeed('image', 'copy', 'base:1');
    expect(await outputOf(await start('base:1'))).toBe('');
    expect((await gantry('image', 'copy', 'absent:1')).stderr).toMatch(
      /cannot copy absent:1 from docker.io: .*unknown/,
    );
    expect(await succeed('get', 'storedimages')).not.toContain('absent');
  });
});
