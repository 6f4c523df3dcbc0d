// @module-tag ci
/** Batch pipelines on one cluster: schedules, backfills, artifacts and distributed jobs. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { Backfill, Job, Workflow } from '../../../api/kinds/resources.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { howToInstall, needs, program } from '../../kit/prerequisites.ts';
import { privateCa } from '../../kit/private-ca.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { LocalCluster } from '../local-cluster.ts';
import { each, job, read, train } from './artifact-steps.ts';
import { manifest, scriptTemplate, TestNamespace } from './test-namespace.ts';

const cluster = new LocalCluster('pipelines');
const scratch = scratchPath('gantry-pipelines-');
const mpiTools = 'node_modules/.cache/test-tools/openmpi';
const openMpi = { isMet: existsSync(mpiTools), reason: `Open MPI is not installed; ${howToInstall}` };

beforeAll(async () => {
  const path = join(scratch, 'shared');
  mkdirSync(path, { recursive: true });
  writeFileSync(join(path, '.gantry-volumes'), '');
  const mounts = openMpi.isMet ? ['--mount', realpathSync(mpiTools)] : [];
  await cluster.up('--nodes', '2', '--agent-flag', `allow-host-path=${path}:rw`, ...mounts);
  const storageClass = { provisioner: 'gantry.dev/shared-directory', parameters: { path } };
  await new TestNamespace(cluster, 'default').apply(
    manifest('storage.k8s.io/v1', 'StorageClass', 'files', storageClass),
  );
});
afterAll(async () => {
  await cluster.remove();
  rmSync(scratch, { recursive: true, force: true });
});

function sharedClaim(name: string): object {
  const spec = {
    storageClassName: 'files',
    accessModes: ['ReadWriteMany'],
    resources: { requests: { storage: '16Mi' } },
  };
  return manifest('v1', 'PersistentVolumeClaim', name, { spec });
}

async function ended(team: TestNamespace, workflow: string): Promise<Workflow['status']> {
  await team.waitFor(`workflow/${workflow}`, 'jsonpath={.status.completionTime}');
  return (await team.get<Workflow>('workflow', workflow)).status;
}

it.concurrent('a CronJob starts a job at its scheduled time', async () => {
  const team = await TestNamespace.create(cluster, 'cron-jobs');
  const spec = { schedule: '* * * * *', jobTemplate: { spec: { template: scriptTemplate('echo report') } } };
  await team.apply(manifest('gantry.dev/v1', 'CronJob', 'minutely', { spec }));
  const { metadata } = await eventually('a job', async () => (await team.list<Job>('jobs'))[0]);
  await team.output('patch', 'cronjob', 'minutely', '-p', '{"spec": {"suspend": true}}');
  await team.waitFor(`job/${metadata.name}`, 'condition=Complete');
  expect(await team.output('logs', `job/${metadata.name}`)).toContain('report');
});

describe.concurrent('a CronWorkflow', () => {
  /** The output `loaded` of a run is the argument that its container received. */
  function cronWorkflow(name: string, spec: object): object {
    const load = {
      name: 'load',
      env: { PERIOD: 'parameters.period' },
      outputs: [{ name: 'text' }],
      job: { backoffLimit: 0, template: scriptTemplate('echo "$PERIOD" > "$GANTRY_OUTPUTS/text"') },
    };
    const workflowSpec = {
      parameters: [{ name: 'period' }],
      steps: [load],
      outputs: { loaded: 'steps.load.outputs.text' },
    };
    return manifest('gantry.dev/v1', 'CronWorkflow', name, {
      spec: { workflowSpec, successfulJobsHistoryLimit: 10, ...spec },
    });
  }

  it('starts a run at its scheduled time, and passes that time to it', async () => {
    const team = await TestNamespace.create(cluster, 'schedules');
    await team.apply(
      cronWorkflow('minutely', { schedule: '* * * * *', scheduleArguments: { period: 'ScheduledTime' } }),
    );
    const { metadata } = await eventually('a run', async () => (await team.list<Workflow>('workflows'))[0]);
    await team.output('patch', 'cronworkflow', 'minutely', '-p', '{"spec": {"suspend": true}}');
    const { phase, outputs } = await ended(team, metadata.name);
    const scheduled = String(outputs?.['loaded']);
    expect([phase, scheduled]).toEqual(['Complete', expect.stringMatching(/T\d\d:\d\d:00Z$/)]);
    expect(Date.parse(metadata.creationTimestamp!)).toBeGreaterThanOrEqual(Date.parse(scheduled));
    expect(await team.output('why', 'cronworkflow/minutely')).toContain(metadata.name);
  });

  it('is backfilled once for each past date, also by overlapping backfills, and can be triggered', async () => {
    const team = await TestNamespace.create(cluster, 'backfills');
    const schedule = { schedule: '30 0 * * *', timeZone: 'Europe/Berlin', suspend: true };
    await team.apply(cronWorkflow('daily', { ...schedule, scheduleArguments: { period: 'PreviousDate' } }));
    const backfill = async (from: string, to: string): Promise<Backfill['status']> => {
      const created = await team.output(
        'backfill',
        'cronworkflow/daily',
        '--from',
        from,
        '--to',
        to,
        '--parallel=2',
      );
      const [name = ''] = created.split(' ');
      await team.waitFor(name, 'jsonpath={.status.completionTime}');
      return (await team.get<Backfill>(name)).status;
    };
    expect(await backfill('2024-03-01', '2024-03-02')).toMatchObject({ phase: 'Complete', succeeded: 2 });
    expect(await backfill('2024-03-02', '2024-03-03')).toMatchObject({
      phase: 'Complete',
      succeeded: 1,
      skipped: 1,
    });
    const runs = await team.list<Workflow>('workflows');
    expect(runs.map(({ status }) => status.outputs?.['loaded']).sort()).toEqual([
      '2024-02-29',
      '2024-03-01',
      '2024-03-02',
    ]);

    const [, triggered = ''] = /\/(\S+)/.exec(await team.output('trigger', 'cronworkflow/daily')) ?? [];
    expect(await ended(team, triggered)).toMatchObject({ phase: 'Complete' });
  });
});

describe.concurrent(
  'the artifacts of an editor in a restricted namespace',
  needs(program('rclone'), program('minio')),
  () => {
    const namespace = 'restricted';
    let team: TestNamespace;
    let minio: ChildProcess | undefined;
    let url = '';

    async function run(name: string, spec: object): Promise<Workflow['status']> {
      const file = team.file(manifest('gantry.dev/v1', 'Workflow', name, { spec }));
      expect(await cluster.kubectl('apply', '-f', file, '-n', namespace, '--as=editor')).toMatchObject({
        exitCode: 0,
      });
      return ended(team, name);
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
      await team.apply(manifest('v1', 'Secret', 'bucket', { stringData }));
    }

    beforeAll(async () => {
      team = await TestNamespace.create(cluster, namespace, {
        'pod-security.kubernetes.io/enforce': 'restricted',
      });
      const binding = manifest('rbac.authorization.k8s.io/v1', 'RoleBinding', 'editor', {
        roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
        subjects: [{ kind: 'User', name: 'editor' }],
      });
      await team.apply(binding, sharedClaim('store'));
      await startMinio();
    });
    afterAll(() => void minio?.kill('SIGKILL'));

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
      await team.output('delete', `workflow/${name}`);
      const label = `gantry.dev/deletes-artifacts-of=${name}`;
      await team.output('wait', 'jobs', '-l', label, '--for=condition=Complete', '--timeout=120s');
    }

    const stores = [
      ['volume', () => ({ claimName: 'store' }), onVolume],
      ['bucket', () => ({ s3: { url, secretName: 'bucket' } }), inBucket],
    ] as const;

    it.each(stores)(
      'pass through a %s, and are deleted with their workflow',
      async (name, store, inStore) => {
        const artifactStore = { ...store(), reclaimPolicy: 'Delete' };
        const write = {
          name: 'train',
          artifacts: train.artifacts,
          job: job('mkdir /model/0; echo weights > /model/0/file.txt'),
        };
        const status = await run(name, {
          artifactStore,
          steps: [write, read],
          outputs: { all: 'steps.read.outputs.text' },
        });
        expect(status).toMatchObject({ phase: 'Complete', outputs: { all: 'weights' } });
        expect(await inStore('find . -name file.txt')).toContain('/model/0/file.txt');
        await remove(name);
        expect(await inStore('find . -name file.txt')).toBe('');
      },
    );

    // These tests change and list the whole store, so they do not run at the same time as those above.
    describe('over several workflows', { tags: ['release'], concurrent: false }, () => {
      it.each(stores)(
        'are cached while they exist in a %s, and are deleted with their last workflow',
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
            team.output('retry', workflow, '--from', from);
          const retry = async (workflow: string) => {
            await retryFrom(workflow, 'read');
            return ended(team, workflow);
          };
          expect([await isCached(`${name}-a`), await isCached(`${name}-b`)]).toEqual([false, true]);

          await team.output('delete', `workflow/${name}-a`);
          expect((await retry(`${name}-b`)).phase).toBe('Complete');

          await inStore(`rm -r ${namespace}/*/train/*/model/link*`);
          expect(await isCached(`${name}-c`)).toBe(false);

          await remove(`${name}-b`);
          await inStore(`rm -r ${namespace}/${name}-c-*/train/*/empty*`);
          await retryFrom(`${name}-c`, 'each');
          expect((await ended(team, `${name}-c`)).steps?.[2]?.message).toContain(
            'is no longer in the artifact store',
          );

          await remove(`${name}-c`);
          expect(await inStore('find . -mindepth 2')).toBe('');
        },
      );

      it('fail their step if the upload fails', async () => {
        const artifactStore = { s3: { url: url.replace('/bucket/', '/missing/'), secretName: 'bucket' } };
        const steps = [{ name: 'write', artifacts: train.artifacts, job: job('echo a > /model/file') }];
        expect((await run('refused', { artifactStore, steps })).steps).toMatchObject([
          { phase: 'Failed', message: expect.stringContaining('NoSuchBucket') },
        ]);
      });
    });
  },
);

describe.concurrent('a distributed job', needs(openMpi, program('gcc')), () => {
  it.each([
    [4, 'the host network', true],
    [5, 'the host network', true],
    [5, 'their own networks', false],
  ])(
    'runs the ranks of Open MPI %d in three members on two nodes, on %s',
    async (version, _, hostNetwork) => {
      const team = await TestNamespace.create(cluster, `mpi-${version}-${hostNetwork ? 'host' : 'own'}`);
      const example = parseAllDocuments(readFileSync('docs/examples/distributed/mpi.yaml', 'utf8'));
      const [pi, source] = example.map((document) => document.toJS()) as [Job, object];
      const { spec } = pi.spec.template;
      const [compile, main] = [spec.initContainers![0]!, spec.containers[0]!];
      const path = { name: 'PATH', value: `${realpathSync(mpiTools)}/${version}/bin:/usr/bin:/bin` };
      // conda-forge's mpicc would otherwise call conda-forge's compiler.
      compile.env = [path, { name: 'OMPI_CC', value: 'gcc' }];
      main.env!.push(path, {
        name: 'NODE',
        value: '',
        valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } },
      });
      // The last argument is the number of steps.
      main.command![3] = '2';
      // The ranks name their nodes, because the workers' tasks may be deleted as soon as the leader has succeeded.
      main.command = ['sh', '-c', 'mpirun printenv NODE && exec "$@"', 'sh', ...main.command!];
      const spread = {
        maxSkew: 1,
        topologyKey: 'kubernetes.io/hostname',
        whenUnsatisfiable: 'DoNotSchedule',
      };
      const labels = { app: 'pi' };
      Object.assign(pi.spec.template, { metadata: { labels } });
      Object.assign(spec, {
        hostNetwork,
        topologySpreadConstraints: [{ ...spread, labelSelector: { matchLabels: labels } }],
      });
      Object.assign(pi.spec, { distributed: { launcher: 'OpenMPI', processesPerMember: 2 } });
      await team.deploy(sharedClaim('checkpoints'), source, pi);

      expect((await team.get<Job>('job', 'pi')).status).toMatchObject({ phase: 'Complete', failed: 0 });
      const log = await team.output('logs', 'pi-0-0');
      expect(new Set(log.match(/^n\d$/gm))).toEqual(new Set(['n1', 'n2']));
      for (const rank of [0, 1, 2, 3, 4, 5])
        expect(log).toContain(`rank ${rank} of 6 starts at step 0 on pi-${rank >> 1}`);
      expect(Number(/pi is about (\S+)/.exec(log)?.[1])).toBeCloseTo(Math.PI, 1);
    },
  );
});
