// @module-tag ci
/** Releases an application with a migration through the CLI, with the real job controller. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job, Secret, Task } from '../../api/kinds/resources.ts';
import { onClock } from '../../cluster/testing/test-cluster.ts';
import { sleep } from '../../lib/clock.ts';
import { ControlPlane } from '../controllers/control-plane.ts';
import { type CommandLine, type CommandResult, commandLine, type RunOptions } from './command-line.ts';

let line: CommandLine;
let plane: ControlPlane;
let stopped: AbortController;
let agent: Promise<void>;
/** What the next tasks of the migration do. */
let outcome: 'Succeeded' | 'Failed' | 'Running' | 'Pending';
/** The commands of the tasks, in the order in which they started. */
let started: string[];

beforeEach(async () => {
  line = await commandLine();
  plane = ControlPlane.around(line.cluster);
  await plane.addNode('n1');
  plane.startControllers(undefined, { clock: line.cluster.clock, isChosen: (name) => name === 'job' });
  [outcome, started, stopped] = ['Succeeded', [], new AbortController()];
  agent = actAsAgent();
});

afterEach(async () => {
  stopped.abort();
  await onClock(line.cluster.clock, Promise.all([agent, plane.stopControllers()]));
  await line.stop();
});

async function actAsAgent(): Promise<void> {
  while (!stopped.signal.aborted) {
    for (const { metadata, spec, status } of await plane.tasks()) {
      const phase = spec.job === 'migrate' ? outcome : 'Running';
      if (status.phase !== 'Pending' || phase === 'Pending') continue;
      started.push(spec.containers[0]!.command!.join(' '));
      if (phase === 'Failed') await reportExit(metadata);
      await plane.report([metadata.name], phase);
    }
    await sleep(line.cluster.clock, 1000, stopped.signal);
  }
}

async function reportExit(metadata: Task['metadata']): Promise<void> {
  line.logs.set(`${metadata.name}/main`, 'column "price" already exists\n');
  const state = { terminated: { exitCode: 3, reason: 'Error' } };
  const body = {
    status: {
      message: 'a container exited with code 3',
      containerStatuses: [{ name: 'main', ready: false, restartCount: 0, state }],
    },
  };
  await plane.client.patch(Task, metadata, { type: 'merge', body }, { subresource: 'status' });
}

/** The application comes first on purpose. */
const release = (version: string): string => `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: api}
spec:
  type: Service
  after: [{job: migrate}]
  template: {spec: {containers: [{name: main, command: [serve, ${version}]}]}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: migrate, annotations: {gantry.dev/rerun: on-change}}
spec:
  backoffLimit: 0
  template: {spec: {containers: [{name: main, command: [migrate, ${version}]}]}}
`;

const apply = (stdin: string, flags = '--wait', options: RunOptions = {}): Promise<CommandResult> =>
  line.gantry(`apply -f - ${flags}`, { stdin, ...options });
const storedJobs = async () =>
  (await plane.client.list(Job)).items.map(({ metadata, spec }) => [metadata.uid, spec]);

test.each(['--wait', '--wait --server-side'])(
  'apply %s keeps the old version until a migration succeeds',
  async (flags) => {
    // The command polls, so it would not report a migration that ends between two polls.
    outcome = 'Pending';
    const onOut = (out: string): void => {
      if (out.includes('job/api: waiting for job/migrate to complete\n')) outcome = 'Succeeded';
    };
    expect(await apply(release('v1'), flags, { onOut })).toMatchObject({ code: 0, err: '' });
    expect((await apply(release('v1'), flags)).out).toContain('job/migrate unchanged\njob/api unchanged\n');
    expect((await apply(release('v1'), `${flags} --dry-run=client`)).out).not.toContain('replaced');
    expect((await apply(release('v2'), `${flags} --dry-run=client`)).out).toContain('job/migrate replaced');

    outcome = 'Failed';
    const failed = await apply(release('v2'), flags);
    expect(failed.code).toBe(1);
    expect(failed.err.split('\n').slice(1)).toEqual([
      '  task/migrate-0-1: a container exited with code 3; its last log lines:',
      '    column "price" already exists',
      'error: job/api: dependency job/migrate failed',
      '  The previous version is still running: 1 of 1 tasks are ready.',
      '',
    ]);
    expect((await line.gantry('rollout status job/api')).err).toContain('column "price" already exists');

    outcome = 'Succeeded';
    expect(await apply(release('v2'), flags)).toMatchObject({ code: 0, err: '' });
    expect(started).toEqual(['migrate v1', 'serve v1', 'migrate v2', 'migrate v2', 'serve v2']);

    await plane.client.delete(Job, { namespace: 'default', name: 'migrate' });
    await line.gantry('rollout undo job/api');
    expect(await line.gantry('rollout status job/api')).toMatchObject({ code: 0, err: '' });
    expect(started.at(-1)).toBe('serve v1');
  },
);

test('dry runs and refused migrations change neither job', async () => {
  await apply(release('v1'));
  const before = await storedJobs();
  const stdin = release('v2');
  expect((await apply(stdin, '--dry-run=server')).out).toContain('job/migrate replaced (server dry run)');
  expect((await line.gantry('diff -f -', { stdin })).out).toContain('job/migrate would be replaced');
  expect((await line.gantry('plan -f -', { stdin })).out).toContain('2 of 2 new tasks would be placed');
  expect((await apply(stdin, '--atomic')).err).toContain('omit --atomic');
  const invalid = await apply(stdin.replace('backoffLimit', 'replicas'));
  expect(invalid.err).toContain('may not be set in a Batch job');
  expect(invalid.err).toContain('not applied, because its dependency job/migrate was not applied');
  expect((await apply(stdin.replace('gantry.dev/rerun', 'note'))).err).toContain(
    '"gantry.dev/rerun: on-change"',
  );
  expect((await apply(stdin.replace('backoffLimit: 0', 'after: [{job: api}]'))).err).toContain(
    'api -> migrate -> api',
  );
  expect(await storedJobs()).toEqual(before);
});

test('a change that can be made in place does not run the migration again', async () => {
  await apply(release('v1'));
  expect((await apply(release('v1').replace('Limit: 0', 'Limit: 1'))).out).toContain(
    'job/migrate configured',
  );
});

test('a running migration finishes before the next one starts', async () => {
  outcome = 'Running';
  await apply(release('v1'), '--wait --timeout 3s');
  const before = await storedJobs();
  expect((await apply(release('v2'), '--timeout 2s')).err).toContain(
    'timed out waiting for the previous run',
  );
  expect(await storedJobs()).toEqual(before);
  outcome = 'Succeeded';
  const onErr = (): void => void plane.report(['migrate-0-0'], 'Failed');
  expect(await apply(release('v2'), '--wait', { onErr })).toMatchObject({
    code: 0,
    err: 'job/migrate: waiting for the previous run to finish\n',
  });
  expect(started).toEqual(['migrate v1', 'migrate v2', 'serve v2']);
});

test('a migration that is starting is not replaced, but one that cannot start is', async () => {
  outcome = 'Pending';
  await apply(release('v1'), '--wait --timeout 3s');
  expect((await apply(release('v2'), '--timeout 2s')).err).toContain(
    'timed out waiting for the previous run',
  );
  const state = { waiting: { reason: 'ErrImagePull', message: 'the image does not exist' } };
  const body = { status: { containerStatuses: [{ name: 'main', ready: false, restartCount: 0, state }] } };
  const key = { namespace: 'default', name: 'migrate-0-0' };
  await plane.client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
  expect((await apply(release('v2'), '--timeout 2s')).out).toContain('job/migrate replaced');
});

test('an apply that was killed after any of its writes can be repeated', async () => {
  await apply(release('v1'));
  await plane.client.delete(Job, { namespace: 'default', name: 'migrate' });
  await apply(release('v2'));
  await apply(release('v3').split('---\n')[1]!);
  await apply(release('v3'));
  expect(started.slice(2)).toEqual(['migrate v2', 'serve v2', 'migrate v3', 'serve v3']);
});

test('a misspelt dependency gets a warning and a suggestion, and the corrected job replaces the waiting one', async () => {
  const { code, err } = await apply(release('v1').replace('backoffLimit: 0', 'after: [{job: apii}]'));
  expect(code).toBe(1);
  expect(err).toContain('Warning: job/migrate: spec.after: job/apii does not exist (did you mean "api"?)');
  expect(err).toContain('The job has not started.');
  expect(await apply(release('v2'))).toMatchObject({ code: 0, err: '' });
});

test('apply accepts an empty annotation, and suggests a kind of the written apiVersion', async () => {
  const stdin = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: conf, annotations: {note: }}\n';
  expect(await apply(stdin)).toMatchObject({ code: 0, err: '' });
  expect((await apply(stdin)).out).toBe('configmap/conf unchanged\n');
  expect((await apply(release('v1').replace('Job', 'JOB'))).err).toContain(
    'did you mean kind "Job" in apiVersion "gantry.dev/v1"',
  );
});

test('the log of a failed job shows no Secret value', async () => {
  const metadata = { namespace: 'default', name: 'db' };
  await plane.client.create(Secret, { metadata, data: { PASSWORD: btoa('price') } });
  outcome = 'Failed';
  const { err } = await apply(
    release('v1').replace('[migrate, v1]', '$&, envFrom: [{secretRef: {name: db}}]'),
  );
  expect(err).toContain('column "[redacted]" already exists');
});

test('a canary update cannot be promoted while it waits for its migration', async () => {
  const canary = (version: string): string =>
    release(version).replace('type: Service', '$&\n  replicas: 2\n  update: {canary: 1}');
  await apply(canary('v1'));
  outcome = 'Failed';
  await apply(canary('v2'));
  expect((await line.gantry('rollout promote job/api')).err).toContain('before its update has started');
});

test('the failure of a batch/v1 Job shows the end of its log', async () => {
  await onClock(line.cluster.clock, plane.stopControllers());
  const isChosen = (name: string) => name === 'job' || name === 'batch-job';
  plane.startControllers(undefined, { clock: line.cluster.clock, isChosen });
  outcome = 'Failed';
  const { code, err } = await apply(`apiVersion: batch/v1
kind: Job
metadata: {name: migrate}
spec:
  backoffLimit: 0
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: shop, command: [migrate]}]}}
`);
  expect([code, err]).toEqual([
    1,
    expect.stringContaining('last log lines:\n    column "price" already exists'),
  ]);
});
