// @module-tag release
/** Signed images in an external registry, whose tags move and which stops responding. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { namespacePath } from '../../cluster/local/network.ts';
import { buildBusyboxImage } from '../../nodeagent/images/archives/busybox-image.ts';
import { createSigner } from '../kit/cosign.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { TestRegistry } from '../kit/registry.ts';
import { imagePolicy, sleepingDeployment } from './features/release-manifests.ts';
import { manifest, TestNamespace } from './features/test-namespace.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('signed');
const path = (name: string): string => join(cluster.environment['HOME']!, name);
const team = new TestNamespace(cluster, 'default');
const apply = (...items: object[]) => team.gantry('apply', '-f', team.file(...items));
const tasksOf = async (app: string): Promise<Task[]> =>
  (await cluster.json<{ items: Task[] }>('get', 'tasks', '-l', `app=${app}`)).items;

describe('an ImagePolicy', needs(root, program('cosign')), () => {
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
    await apply(sleepingDeployment('early', image, { replicas: 0 }));
    await apply(
      imagePolicy('signed', {
        images: [`${registry.host}/**`],
        publicKeys: [signer.publicKey],
        registryCA: readFileSync(registry.caFile, 'utf8'),
      }),
    );
    const refusal = `image "${image}" does not satisfy ImagePolicy "signed"`;
    expect((await apply(sleepingDeployment('web', image))).stderr).toContain(refusal);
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
    expect((await apply(sleepingDeployment('web', image))).stderr).toContain('has no signature');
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
    await apply(imagePolicy('silent', { images: [`${host}/**`], publicKeys: [publicKey] }));
    const file = team.file(manifest('v1', 'ConfigMap', 'half'), sleepingDeployment('half', `${host}/app`));
    const applyAtomically = () => team.gantry('apply', '-f', file, '--atomic');
    const interrupted = applyAtomically();
    await once(silent, 'connection');
    process.kill(cluster.parts.parts['apiserver']!.pid, 'SIGKILL');
    expect((await interrupted).exitCode).toBe(1);
    await eventuallyPasses(async () =>
      expect((await applyAtomically()).stderr).toContain('does not satisfy ImagePolicy "silent"'),
    );
    expect((await cluster.succeed('get', 'configmaps,deployments')).stdout).not.toContain('half');
  });
});
