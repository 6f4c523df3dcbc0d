/** Passes artifacts between the steps of real workflows, on a volume and on MinIO, in a restricted namespace. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Workflow } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { needs, onRequest, program } from '../kit/prerequisites.ts';
import { privateCa } from '../kit/private-ca.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { LocalCluster } from './local-cluster.ts';

const namespace = 'restricted';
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
  job: job('cd /in; grep . */* > "$GANTRY_OUTPUTS/text"; ! touch 0/new'),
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
    'umask 077; if [ "$GANTRY_TASK_INDEX$GANTRY_TASK_ATTEMPT" = 10 ]; then echo broken > /model/partial; exit 1; fi; echo "$ITEM" > /model/file',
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
  job: job('cat /in/* > "$GANTRY_OUTPUTS/text"; test -z "$(ls /empty)"'),
};

describe(
  'artifacts',
  needs(onRequest('GANTRY_WORKFLOW_ARTIFACTS'), program('rclone'), program('minio')),
  () => {
    const cluster = new LocalCluster('workflow-artifacts');
    const scratch = scratchPath('gantry-artifacts-');
    let minio: ChildProcess | undefined;
    let url = '';

    async function apply(apiVersion: string, kind: string, object: object): Promise<void> {
      const file = join(scratch, 'object.json');
      writeFileSync(file, JSON.stringify({ apiVersion, kind, ...object }));
      await cluster.succeed('apply', '-f', file);
    }

    async function run(name: string, spec: object): Promise<Workflow['status']> {
      await apply('gantry.dev/v1', 'Workflow', { metadata: { namespace, name }, spec });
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
      minio = spawn(
        'minio',
        ['server', join(scratch, 'data'), '--address', address, '--certs-dir', scratch],
        {
          env: { ...process.env, ...settings },
        },
      );
      let said = '';
      for (const stream of [minio.stdout, minio.stderr]) stream?.on('data', (chunk) => (said += chunk));
      await eventually('MinIO listens', async () => said.includes('API:'));
      url = `https://${address}/bucket/runs`;
      const stringData = { accessKeyId, secretAccessKey, 'ca.crt': ca };
      await apply('v1', 'Secret', { metadata: { namespace, name: 'bucket' }, stringData });
    }

    beforeAll(async () => {
      mkdirSync(scratch);
      await cluster.up('--nodes', '2');
      const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
      await apply('v1', 'Namespace', { metadata: { name: namespace, labels } });
      const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } };
      await apply('v1', 'PersistentVolumeClaim', { metadata: { namespace, name: 'store' }, spec });
      await startMinio();
    });
    afterAll(async () => {
      minio?.kill('SIGKILL');
      await cluster.remove();
      rmSync(scratch, { recursive: true, force: true });
    });

    async function emptyVolume(): Promise<void> {
      const { template } = job(`rm -rf /store/${namespace}`);
      const containers = [
        { ...template.spec.containers[0], volumeMounts: [{ name: 'store', mountPath: '/store' }] },
      ];
      const volumes = [{ name: 'store', persistentVolumeClaim: { claimName: 'store' } }];
      const steps = [
        { name: 'delete', job: { backoffLimit: 0, template: { spec: { containers, volumes } } } },
      ];
      expect((await run('delete', { steps })).phase).toBe('Complete');
    }

    const emptyBucket = async () => rmSync(join(scratch, 'data', 'bucket', 'runs'), { recursive: true });

    it.each([
      ['volume', () => ({ claimName: 'store' }), emptyVolume],
      ['bucket', () => ({ s3: { url, secretName: 'bucket' } }), emptyBucket],
    ])('pass through a %s, are cached, and are missed once deleted', async (name, store, empty) => {
      const outputs = { all: 'steps.read.outputs.text', each: 'steps.each.outputs.text' };
      const spec = { artifactStore: store(), outputs, steps: [train, read, each] };
      const expected = {
        phase: 'Complete',
        outputs: { all: '0/file:a b\n1/file:$(HOME)', each: ['$(HOME)', 'a b'] },
      };
      expect(await run(name, spec)).toMatchObject(expected);
      expect(await run(`${name}-again`, spec)).toMatchObject({
        ...expected,
        steps: [{ cached: true }, {}, {}],
      });
      await empty();
      const lost = {
        phase: 'Failed',
        message: expect.stringContaining('is no longer in the artifact store'),
      };
      expect((await run(`${name}-lost`, spec)).steps).toMatchObject([{ cached: true }, lost, lost]);
    });

    it('fail their step if the upload fails', async () => {
      const artifactStore = { s3: { url: url.replace('/bucket/', '/missing/'), secretName: 'bucket' } };
      const steps = [{ name: 'write', artifacts: train.artifacts, job: job('echo a > /model/file') }];
      expect((await run('refused', { artifactStore, steps })).steps).toMatchObject([
        { phase: 'Failed', message: expect.stringContaining('NoSuchBucket') },
      ]);
    });
  },
);
