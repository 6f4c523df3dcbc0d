// @module-tag ci
/**
 * Passes artifacts between the steps of real workflows, on a volume and on MinIO, as a user with the role edit
 * in a restricted namespace.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Workflow } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { privateCa } from '../kit/private-ca.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { LocalCluster } from './local-cluster.ts';

const namespace = 'restricted';
const inNamespace = ['-n', namespace];
const securityContext = {
  runAsNonRoot: true,
  runAsUser: 1234,
  readOnlyRootFilesystem: true,
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  seccompProfile: { type: 'RuntimeDefault' },
};

function job(script: string, more: object = {}) {
  const containers = [{ name: 'main', image: 'busybox', command: ['sh', '-euc', script], securityContext }];
  return { backoffLimit: 0, template: { spec: { containers } }, ...more };
}

const model = { step: 'train', name: 'model', path: '/in' };
const read = {
  name: 'read',
  after: ['train'],
  outputs: [{ name: 'text' }],
  artifacts: { inputs: [model] },
  job: job('cd /in; grep . */*.txt > "$GANTRY_OUTPUTS/text"; if touch 0/new; then exit 1; fi'),
};

/** The first attempt of item 1 leaves a file and fails. */
const train = {
  name: 'train',
  forEach: '["a b", "$(HOME)"]',
  env: { ITEM: 'item' },
  cache: { ttlSeconds: 3600 },
  artifacts: {
    outputs: [
      { name: 'model', path: '/model' },
      { name: 'empty', path: '/empty' },
    ],
  },
  job: job(
    `umask 077; cd /model
    if [ "$GANTRY_TASK_INDEX$GANTRY_TASK_ATTEMPT" = 10 ]; then echo broken > partial.txt; exit 1; fi
    echo "$ITEM" > file.txt; ln -s file.txt link; mkdir '# é'; echo odd > '# é/ *[a]\\ '; chmod 500 '# é'`,
    { backoffLimit: 1 },
  ),
};

const each = {
  name: 'each',
  after: ['train'],
  forEach: '[0, 1]',
  outputs: [{ name: 'text' }],
  artifacts: {
    inputs: [
      { ...model, index: '1 - index' },
      { step: 'train', name: 'empty', index: 'index', path: '/empty' },
    ],
  },
  job: job(
    `cd /in; cat link > "$GANTRY_OUTPUTS/text"; grep odd '# é/ *[a]\\ '; test -z "$(ls /empty)"
    test ! -e /var/run/gantry/artifacts/secret`,
  ),
};

describe('artifacts', { tags: ['release'], ...needs(program('rclone'), program('minio')) }, () => {
  const cluster = new LocalCluster('workflow-artifacts');
  const scratch = scratchPath('gantry-artifacts-');
  let minio: ChildProcess | undefined;
  let url = '';

  async function apply(apiVersion: string, kind: string, object: object, ...flags: string[]): Promise<void> {
    const file = join(scratch, 'object.json');
    writeFileSync(file, JSON.stringify({ apiVersion, kind, ...object }));
    expect(await cluster.kubectl('apply', '-f', file, ...flags)).toMatchObject({ exitCode: 0 });
  }

  async function run(name: string, spec: object): Promise<Workflow['status']> {
    await apply('gantry.dev/v1', 'Workflow', { metadata: { namespace, name }, spec }, '--as=editor');
    return ended(name);
  }

  async function ended(name: string): Promise<Workflow['status']> {
    await cluster.succeed(
      'wait',
      '-n',
      namespace,
      `workflow/${name}`,
      '--for=jsonpath={.status.completionTime}',
      '--timeout=90s',
    );
    return (await cluster.json<Workflow>('get', '-n', namespace, `workflow/${name}`)).status;
  }

  async function startMinio(): Promise<void> {
    const host = cluster.record.bridge!.address;
    const address = `${host}:${(await freePorts(1))[0]}`;
    const { ca, tls } = await privateCa([host]);
    mkdirSync(join(scratch, 'data', 'bucket'), { recursive: true });
    writeFileSync(join(scratch, 'public.crt'), tls.cert);
    writeFileSync(join(scratch, 'private.key'), tls.key);
    const [accessKeyId, secretAccessKey] = ['gantry', 'for-a-$(test)'];
    const settings = {
      MINIO_ROOT_USER: accessKeyId,
      MINIO_ROOT_PASSWORD: secretAccessKey,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
    };
    minio = spawn('minio', ['server', join(scratch, 'data'), '--address', address, '--certs-dir', scratch], {
      env: { ...process.env, ...settings },
    });
    let said = '';
    for (const stream of [minio.stdout, minio.stderr]) stream?.on('data', (chunk) => (said += chunk));
    await eventually('MinIO listens', async () => said.includes('API:'));
    url = `https://${address}/bucket/runs`;
    const stringData = { accessKeyId, secretAccessKey, 'ca.crt': ca };
    await apply('v1', 'Secret', { metadata: { namespace, name: 'bucket' }, stringData });
  }

  beforeAll(async () => {
    const path = join(scratch, 'shared');
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, '.gantry-volumes'), '');
    await cluster.up('--nodes', '2', '--agent-flag', `allow-host-path=${path}:rw`);
    const provisioner = 'gantry.dev/shared-directory';
    await apply('storage.k8s.io/v1', 'StorageClass', {
      metadata: { name: 'files' },
      provisioner,
      parameters: { path },
    });
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await apply('v1', 'Namespace', { metadata: { name: namespace, labels } });
    await apply('rbac.authorization.k8s.io/v1', 'RoleBinding', {
      metadata: { namespace, name: 'editor' },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
      subjects: [{ kind: 'User', name: 'editor' }],
    });
    const spec = {
      storageClassName: 'files',
      accessModes: ['ReadWriteMany'],
      resources: { requests: { storage: '16Mi' } },
    };
    await apply('v1', 'PersistentVolumeClaim', { metadata: { namespace, name: 'store' }, spec });
    await startMinio();
  });
  afterAll(async () => {
    minio?.kill('SIGKILL');
    await cluster.remove();
    rmSync(scratch, { recursive: true, force: true });
  });

  let commands = 0;
  /** Runs a command in the root of the volume, and returns its output. */
  async function onVolume(command: string): Promise<string> {
    const { spec } = job(`cd /store; (${command}) > "$GANTRY_OUTPUTS/text"`).template;
    const containers = [{ ...spec.containers[0], volumeMounts: [{ name: 'store', mountPath: '/store' }] }];
    const volumes = [{ name: 'store', persistentVolumeClaim: { claimName: 'store' } }];
    const template = { spec: { containers, volumes } };
    const steps = [{ name: 'run', outputs: [{ name: 'text' }], job: { backoffLimit: 0, template } }];
    const status = await run(`command-${commands++}`, {
      steps,
      outputs: { text: 'steps.run.outputs.text' },
    });
    expect(status).toMatchObject({ phase: 'Complete' });
    return String(status.outputs?.['text']);
  }

  /** MinIO keeps each object in a directory of its name. */
  async function inBucket(command: string): Promise<string> {
    const cwd = join(scratch, 'data', 'bucket', 'runs');
    mkdirSync(cwd, { recursive: true });
    return (await execa('sh', ['-euc', command], { cwd })).stdout;
  }

  async function remove(name: string): Promise<void> {
    await cluster.succeed('delete', `workflow/${name}`, ...inNamespace);
    const label = `gantry.dev/deletes-artifacts-of=${name}`;
    await cluster.succeed(
      'wait',
      'jobs',
      '-l',
      label,
      '--for=condition=Complete',
      '--timeout=60s',
      ...inNamespace,
    );
  }

  it.each([
    ['volume', () => ({ claimName: 'store' }), onVolume],
    ['bucket', () => ({ s3: { url, secretName: 'bucket' } }), inBucket],
  ])(
    'pass through a %s, are cached while they exist, and are deleted with their last workflow',
    async (name, store, inStore) => {
      const outputs = { all: 'steps.read.outputs.text', each: 'steps.each.outputs.text' };
      const artifactStore = { ...store(), reclaimPolicy: 'Delete' };
      const spec = { artifactStore, outputs, steps: [train, read, each] };
      const isCached = async (workflow: string): Promise<boolean> => {
        const status = await run(workflow, spec);
        expect(status.steps?.filter(({ phase }) => phase === 'Failed')).toEqual([]);
        expect(status.outputs).toEqual({
          all: '0/file.txt:a b\n1/file.txt:$(HOME)',
          each: ['$(HOME)', 'a b'],
        });
        return status.steps?.[0]?.cached === true;
      };
      const retryFrom = (workflow: string, from: string) =>
        cluster.succeed('retry', workflow, '--from', from, ...inNamespace);
      const retry = async (workflow: string) => {
        await retryFrom(workflow, 'read');
        return ended(workflow);
      };
      expect([await isCached(`${name}-a`), await isCached(`${name}-b`)]).toEqual([false, true]);

      await cluster.succeed('delete', `workflow/${name}-a`, ...inNamespace);
      expect((await retry(`${name}-b`)).phase).toBe('Complete');

      await inStore(`rm -r ${namespace}/*/train/*/model/link*`);
      expect(await isCached(`${name}-c`)).toBe(false);

      await remove(`${name}-b`);
      await inStore(`rm -r ${namespace}/${name}-c-*/train/*/empty*`);
      await retryFrom(`${name}-c`, 'each');
      expect((await ended(`${name}-c`)).steps?.[2]?.message).toContain('is no longer in the artifact store');

      await remove(`${name}-c`);
      expect(await inStore('find . -mindepth 2')).toBe('');
    },
    180_000,
  );

  it('fail their step if the upload fails', async () => {
    const artifactStore = { s3: { url: url.replace('/bucket/', '/missing/'), secretName: 'bucket' } };
    const steps = [{ name: 'write', artifacts: train.artifacts, job: job('echo a > /model/file') }];
    expect((await run('refused', { artifactStore, steps })).steps).toMatchObject([
      { phase: 'Failed', message: expect.stringContaining('NoSuchBucket') },
    ]);
  });
});
