// @module-tag ci
/** A release pipeline on a real cluster: signed images, an atomic apply that rolls back, and a lock. */
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { namespacePath } from '../../cluster/local/network.ts';
import { buildBusyboxImage } from '../../nodeagent/images/archives/busybox-image.ts';
import { createSigner } from '../kit/cosign.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { TestRegistry } from '../kit/registry.ts';
import { builtCommand } from './built-command.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('signed');
const path = (name: string): string => join(cluster.environment['HOME']!, name);
const apply = (input: string, ...flags: string[]) =>
  cluster.gantry(['apply', '-f', '-', ...flags], { input });
const tasksOf = async (app: string): Promise<Task[]> =>
  (await cluster.json<{ items: Task[] }>('get', 'tasks', '-l', `app=${app}`)).items;
const policy = (name: string, spec: object): string =>
  JSON.stringify({ apiVersion: 'gantry.dev/v1', kind: 'ImagePolicy', metadata: { name }, spec });
const deployment = (name: string, image: string, seconds = '1000'): string => `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}}
spec:
  minReadySeconds: 2
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: "${image}", command: [sleep, "${seconds}"]}]
`;

describe('a release pipeline', {
  tags: ['release'],
  ...needs(root, program('cosign')),
  timeout: 240_000,
}, () => {
  let registry: TestRegistry;
  let image: string;

  beforeAll(async () => {
    registry = await new TestRegistry(path('.')).up({ open: true });
    await buildBusyboxImage({ binary: '/bin/busybox', archive: path('busybox.tar') });
    image = await registry.push(`oci-archive:${path('busybox.tar')}`, 'app:1');
    await cluster.up('--nodes', '1');
  }, 240_000);
  afterAll(() => Promise.all([registry.down(), cluster.remove()]), 120_000);

  it('admits and pins an image only once it is signed', async () => {
    const signer = await createSigner(registry, 'keys');
    await apply(deployment('early', image).replace('minReadySeconds: 2', 'replicas: 0'));
    await apply(
      policy('signed', {
        images: [`${registry.host}/**`],
        publicKeys: [signer.publicKey],
        registryCA: readFileSync(registry.caFile, 'utf8'),
      }),
    );
    const refusal = `image "${image}" does not satisfy ImagePolicy "signed"`;
    expect((await apply(deployment('web', image))).stderr).toContain(refusal);
    await cluster.succeed('scale', 'deploy/early', '--replicas=1');
    await eventuallyPasses(async () =>
      expect((await cluster.gantry(['why', 'deploy/early'])).stdout).toContain(refusal),
    );
    await signer.sign(image);
    // The node has its own loopback interface, so it cannot pull this image yet.
    await eventuallyPasses(async () =>
      expect((await tasksOf('early'))[0]!.spec.containers[0]!.image).toContain(`${image}@sha256:`),
    );
  });

  it('pulls the verified digest after the tag has moved', async ({ onTestFinished }) => {
    const [{ metadata, spec }] = (await tasksOf('early')) as [Task];
    const digest = spec.containers[0]!.image!.split('@')[1]!;
    // Another manifest format has another digest.
    await execa('skopeo', [
      'copy',
      '--format=v2s2',
      '--dest-tls-verify=false',
      `oci-archive:${path('busybox.tar')}`,
      `docker://${image}`,
    ]);
    expect((await apply(deployment('web', image))).stderr).toContain('has no signature');
    const network = namespacePath(cluster.record.nodes[0]!.networkNamespace!);
    const onNode = execa(
      'nsenter',
      [`--net=${network}`, 'docker-registry', 'serve', join(registry.directory, 'config.yml')],
      { reject: false },
    );
    onTestFinished(() => void onNode.kill());
    await cluster.succeed('wait', `task/${metadata.name}`, '--for=condition=Ready', '--timeout=120s');
    const { status } = await cluster.json<Task>('get', 'task', metadata.name);
    expect(status.containerStatuses![0]!.imageID).toContain(digest);
  });

  it('stores nothing if the API server is killed during admission', async ({ onTestFinished }) => {
    const silent = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
    onTestFinished(() => void silent.close());
    await once(silent, 'listening');
    const host = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const { publicKey } = await createSigner(registry, 'silent');
    await apply(policy('silent', { images: [`${host}/**`], publicKeys: [publicKey] }));
    const manifests = `{apiVersion: v1, kind: ConfigMap, metadata: {name: half}}\n${deployment('half', `${host}/app`)}`;
    const interrupted = apply(manifests, '--atomic');
    await once(silent, 'connection');
    process.kill(cluster.parts.parts['apiserver']!.pid, 'SIGKILL');
    expect((await interrupted).exitCode).toBe(1);
    await eventuallyPasses(async () =>
      expect((await apply(manifests, '--atomic')).stderr).toContain('does not satisfy ImagePolicy "silent"'),
    );
    expect((await cluster.succeed('get', 'configmaps,deployments')).stdout).not.toContain('half');
  });

  it("verifies images in the cluster's own registry", async () => {
    const { server, ca = '' } = await loadClusterConfig([path('kubeconfig')]);
    mkdirSync(path('ca'));
    writeFileSync(path('ca/ca.crt'), ca);
    await cluster.kubectl(
      'create',
      'rolebinding',
      'ci',
      '--clusterrole=edit',
      '--serviceaccount=default:default',
    );
    const user = `ci:${(await cluster.kubectl('create', 'token', 'default')).stdout}`;
    const address = `${new URL(server).host}/default/shop:1`;
    await execa('skopeo', [
      'copy',
      `--dest-cert-dir=${path('ca')}`,
      `--dest-creds=${user}`,
      `oci-archive:${path('busybox.tar')}`,
      `docker://${address}`,
    ]);
    const signer = await createSigner({ directory: path('.'), caFile: path('ca/ca.crt'), user }, 'keys');
    await apply(policy('stored', { images: ['**'], publicKeys: [signer.publicKey] }));
    expect((await apply(deployment('shop', 'shop:1'))).stderr).toContain('has no signature');
    expect((await cluster.gantry(['run', '--no-upload', '--', 'true'])).stderr).toContain('without an image');
    await signer.sign(address);
    expect(
      await apply(
        deployment('web', 'shop:1') + deployment('api', 'shop:1'),
        '--atomic',
        '--wait',
        '--timeout=60s',
      ),
    ).toMatchObject({
      exitCode: 0,
      stderr: '',
    });
  });

  it('rolls two Deployments back together, and keeps the pinned task that still works', async () => {
    const [before] = await tasksOf('web');
    const { stdout, stderr } = await apply(
      deployment('web', 'shop:1', 'invalid') + deployment('api', 'shop:1', '2000'),
      '--atomic',
      '--wait',
      '--timeout=20s',
    );
    expect(stdout.match(/ rolled back\n/g), stderr).toHaveLength(2);
    await eventuallyPasses(async () => {
      expect((await tasksOf('web')).map(({ metadata }) => metadata.uid)).toEqual([before!.metadata.uid]);
      expect((await cluster.succeed('usage', '--terminations')).stdout).toMatch(/api\S* +Updated +2/);
    });
  });

  it.each([
    ['SIGTERM', 7],
    ['SIGKILL', undefined],
    ['SIGSTOP', 76],
  ] as const)('hands a lock over without overlap after %s', async (signal, exitCode) => {
    const lock = ['lock', 'deploy', '--ttl=8s'];
    // The kernel holds this file lock for as long as any process of the program lives.
    const script = `trap 'exit 7' TERM; exec 9>"$HOME/held"; flock -n 9 || exit 9; echo $GANTRY_LOCK_TOKEN`;
    const [command, ...args] = builtCommand(...lock, '--', 'sh', '-c', `${script}; sleep 600 & wait`);
    const holder = execa(command, args, { env: cluster.environment, reject: false });
    const [token] = await once(holder.stdout, 'data');
    const busy = await cluster.gantry([...lock, '--no-wait', '--', 'true']);
    holder.kill(signal);
    const next = await cluster.gantry([...lock, '--', 'sh', '-c', script]);
    holder.kill('SIGCONT');
    expect([busy.exitCode, next.exitCode, (await holder).exitCode]).toEqual([75, 0, exitCode]);
    expect(Number(next.stdout)).toBeGreaterThan(Number(token));
  });
});
