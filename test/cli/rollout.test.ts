import { afterAll, beforeAll, expect, test } from 'vitest';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { printProgress } from '../../cli/jobs/print-progress.ts';
import type { Client } from '../../client/client.ts';
import { onClock } from '../../cluster/testing/test-cluster.ts';
import { aborted } from '../../lib/linked-abort.ts';
import { notRunningReasons } from '../../operations/progress/job-progress.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

const key = { namespace: 'default', name: 'web' };
const manifest = `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web}
spec: {type: Service, replicas: 2, template: {spec: {containers: [{name: main, command: [sleep, "1"]}]}}}
`;

/** Writes the status that the job controller would report for the job's current generation. */
async function report(updatedReplicas: number, reason: string): Promise<void> {
  const job = await line.cluster.client.get(Job, key);
  await line.cluster.client.updateStatus(Job, {
    ...job,
    status: {
      observedGeneration: job.metadata.generation!,
      replicas: 2,
      updatedReplicas,
      readyReplicas: updatedReplicas,
      conditions: [
        {
          type: 'Progressing',
          status: 'True',
          reason,
          message: '',
          lastTransitionTime: '2030-01-01T00:00:00Z',
        },
      ],
    },
  });
}

test('apply --wait and rollout status report each step until all tasks are up to date', async () => {
  const onOut = (soFar: string): void => {
    if (soFar.endsWith('latest spec\n')) void report(1, 'TasksUpdating');
    if (soFar.endsWith('old\n')) void report(2, 'NewTasksAvailable');
  };
  const { code, out } = await line.gantry('apply -f - --wait', { stdin: manifest, onOut });
  expect({ code, out }).toEqual({
    code: 0,
    out: [
      'job/web created',
      'job/web: waiting for the job controller to observe the latest spec',
      'job/web: 1 of 2 tasks up to date, 1 ready, 1 old',
      'job/web: 2 of 2 tasks up to date, 2 ready',
      '',
    ].join('\n'),
  });
  expect(await line.gantry('rollout status job/web')).toMatchObject({
    code: 0,
    out: 'job/web: 2 of 2 tasks up to date, 2 ready\n',
  });
});

test('rollout restart changes the template, and rollout status waits for the controller to observe it', async () => {
  expect((await line.gantry('rollout restart job/web')).out).toBe('job/web restarted\n');
  const { spec } = await line.cluster.client.get(Job, key);
  expect(Object.keys(spec.template.metadata?.annotations ?? {})).toEqual([
    'kubectl.kubernetes.io/restartedAt',
  ]);
  const { code, err } = await line.gantry('rollout status job/web --timeout 1s');
  expect({ code, err }).toEqual({
    code: 1,
    err: 'error: job/web: waiting for the job controller to observe the latest spec after 1 s\n',
  });
});

test('rollout status lists each distinct reason that blocks the tasks of a job', async () => {
  await report(1, 'TasksUpdating');
  for (const name of ['web-0-1', 'web-1-1']) {
    const metadata = { namespace: 'default', name, labels: { [jobNameLabel]: 'web' } };
    const spec = { containers: [{ name: 'main', command: ['true'] }] };
    const task = await line.cluster.client.create(Task, { metadata, spec });
    const pending = { message: '0 of 3 nodes fit', reason: 'Unschedulable', since: '2030-01-01T00:00:00Z' };
    await line.cluster.client.updateStatus(Task, { ...task, status: { ...task.status, pending } });
  }
  const { code, out, err } = await line.gantry('rollout status job/web --timeout 12s');
  const reason = '\n  task/web-0-1 and 1 more: 0 of 3 nodes fit';
  const step = 'job/web: 1 of 2 tasks up to date, 1 ready, 1 old';
  expect({ code, out, err }).toEqual({
    code: 1,
    out: `${step}\n${step}${reason}\n`,
    err: `error: ${step} after 12 s${reason}\n`,
  });
});

test('rollout status names the exit code of a crashing task instead of its back-off', async () => {
  const metadata = { namespace: 'default', name: 'crashing' };
  const spec = { containers: [{ name: 'main', command: ['false'] }] };
  const task = await line.cluster.client.create(Task, { metadata, spec });
  const crashed = {
    name: 'main',
    ready: false,
    restartCount: 2,
    state: { waiting: { reason: 'CrashLoopBackOff', message: 'back-off 20 s' } },
    lastState: { terminated: { exitCode: 3, reason: 'Error' } },
  };
  const status = { phase: 'Running', containerStatuses: [crashed] } as Task['status'];
  expect(notRunningReasons([{ ...task, status }], line.cluster.clock.now())).toEqual([
    expect.stringContaining('task/crashing: container main exited with code 3'),
  ]);
});

test('following a job ends with the rollout, without waiting for the next poll', async () => {
  await report(1, 'TasksUpdating');
  const { client, clock } = line.cluster;
  const lines: string[] = [];
  const out = (text: string): void => {
    if (lines.push(text) === 1) void report(2, 'NewTasksAvailable');
  };
  const io = { out, err: () => {}, isTerminal: false, colours: false };
  await printProgress({ io, clock, signal: new AbortController().signal }, client, {
    resource: Job,
    key,
    timeoutMs: 20_000,
  });
  expect(lines.at(-1)).toBe('job/web: 2 of 2 tasks up to date, 2 ready\n');
});

test('following a job resumes when the API server is available again', async () => {
  await report(2, 'NewTasksAvailable');
  const { client, clock } = line.cluster;
  let refusals = 12;
  const refuse = (): Promise<never> => Promise.reject(new ApiError('ServiceUnavailable', 'it restarts'));
  const restarting = new Proxy(client, {
    get: (target, name: keyof Client) => (refusals-- > 0 ? refuse : target[name]?.bind(target)),
  });
  let told = '';
  const io = { out: (text: string) => (told += text), err: () => {}, isTerminal: false, colours: false };
  const context = { io, clock, signal: new AbortController().signal };
  await onClock(clock, printProgress(context, restarting, { resource: Job, key, timeoutMs: 20_000 }));
  expect(told).toBe('job/web: the API server is not responding\njob/web: 2 of 2 tasks up to date, 2 ready\n');
});

test('rollout status exits when canaries are ready, and rollout promote continues the update', async () => {
  await report(1, 'CanariesReady');
  const { code, out } = await line.gantry('rollout status job/web');
  expect({ code, out }).toMatchObject({
    code: 0,
    out: expect.stringContaining('to update the remaining tasks, run gantry rollout promote job/web'),
  });
  const status = { type: 'merge', body: { status: { templateHash: 'abc' } } } as const;
  await line.cluster.client.patch(Job, key, status, { subresource: 'status' });
  expect((await line.gantry('rollout promote job/web')).out).toBe('job/web promoted\n');
  const { metadata } = await line.cluster.client.get(Job, key);
  expect(metadata.annotations).toMatchObject({ 'gantry.dev/promoted-template': 'abc' });
});

test('a template change clears the promotion, so that an earlier template gets canaries again', async () => {
  const { client } = line.cluster;
  const isPromoted = async (spec: object): Promise<boolean> => {
    const { metadata } = await client.patch(Job, key, { type: 'merge', body: { spec } });
    return metadata.annotations?.['gantry.dev/promoted-template'] !== undefined;
  };
  expect(await isPromoted({ replicas: 3 })).toBe(true);
  expect(await isPromoted({ template: { metadata: { labels: { version: '2' } } } })).toBe(false);
});

test('rollout promote does nothing without a canary update', async () => {
  await report(2, 'NewTasksAvailable');
  expect((await line.gantry('rollout promote job/web')).out).toContain('nothing to promote');
});

test('rollout promote fails until the job controller has observed the update', async () => {
  const body = { spec: { template: { metadata: { labels: { version: '1' } } } } };
  await line.cluster.client.patch(Job, key, { type: 'merge', body });
  expect(await line.gantry('rollout promote job/web')).toMatchObject({
    code: 1,
    err: 'error: the job controller has not observed the latest change to job/web yet; try again\n',
  });
});

/** Writes the status that the job controller reports after rolling back the previous generation. */
async function reportReverted(): Promise<void> {
  await report(2, 'NewTasksAvailable');
  const { client } = line.cluster;
  const { metadata, status } = await client.get(Job, key);
  const reverted = {
    type: 'Reverted',
    status: 'True',
    message: 'back to the template before',
    lastTransitionTime: '2030-01-01T00:00:00Z',
    observedGeneration: metadata.generation! - 1,
  };
  const body = { status: { conditions: [...status.conditions!, reverted] } };
  await client.patch(Job, key, { type: 'merge', body }, { subresource: 'status' });
}

test('rollout status fails for an update that was rolled back, even if all tasks are up to date', async () => {
  await reportReverted();
  const { code, err } = await line.gantry('rollout status job/web');
  expect({ code, err }).toMatchObject({
    code: 1,
    err: expect.stringContaining('job/web: was rolled back: back to the template before'),
  });
});

test('apply --wait ignores the rollback of an earlier update', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  await reportReverted();
  const { code, out } = await line.gantry('apply -f - --wait', { stdin: manifest });
  expect({ code, out }).toEqual({
    code: 0,
    out: 'job/web unchanged\njob/web: 2 of 2 tasks up to date, 2 ready\n',
  });
});

test('apply --wait fails when what it applied is rolled back', async () => {
  const { spec } = await line.cluster.client.get(Job, key);
  const revert = async (): Promise<void> => {
    const body = { spec: { template: spec.template } };
    await line.cluster.client.patch(Job, key, { type: 'merge', body });
    await reportReverted();
  };
  const onOut = (soFar: string): void => {
    if (soFar.endsWith('latest spec\n')) void revert();
  };
  const stdin = manifest.replace('sleep', 'slep');
  const { code, err } = await line.gantry('apply -f - --wait', { stdin, onOut });
  expect({ code, err }).toMatchObject({ code: 1, err: expect.stringContaining('was rolled back') });
});

test.each([
  ['rollout status job/web', 'deleted'],
  ['rollout status job/web', 'replaced'],
  ['apply -f - --wait', 'replaced'],
])('%s fails if the job is %s', async (command, outcome) => {
  const { client, clock } = line.cluster;
  await line.gantry('apply -f -', { stdin: manifest });
  await report(1, 'TasksUpdating');
  const { spec } = await client.get(Job, key);
  const change = async (): Promise<void> => {
    await client.delete(Job, key);
    if (outcome === 'deleted') return;
    await client.create(Job, { metadata: key, spec });
    await report(2, 'NewTasksAvailable');
  };
  // The clock stands still until the change is complete, so the command sees no state in between.
  const shown = new AbortController();
  const onOut = (soFar: string): void => void (soFar.endsWith('old\n') && shown.abort());
  const running = line.start(command, { stdin: manifest, onOut });
  await aborted(shown.signal);
  await change();
  expect(await onClock(clock, running)).toMatchObject({ code: 1, err: `error: job/web was ${outcome}\n` });
});

test('rollout rejects kinds that do not support rollouts', async () => {
  expect(await line.gantry('rollout status node/n1')).toMatchObject({
    code: 2,
    err: expect.stringContaining('nodes do not support rollouts'),
  });
});

test.each([
  ['rollout status', 3],
  // The command waits for only 16 objects at a time.
  ['delete', 33],
])('the timeout of %s covers all of %i objects together', async (command, count) => {
  const { client, clock } = line.cluster;
  const names = Array.from({ length: count }, (_, at) => `held-${count}-${at}`);
  for (const name of names)
    await client.create(Job, {
      metadata: { ...key, name, finalizers: ['example.com/hold'] },
      spec: { type: 'Service', template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } },
    });
  // Virtual time also passes while a command loads its modules, so an earlier run loads them.
  await line.gantry(`${command} job/${names[0]} --timeout 1s`);
  const startMs = clock.monotonicMs();
  const { code, err } = await line.gantry(
    `${command} ${names.map((name) => `job/${name}`).join(' ')} --timeout 30s`,
  );
  expect([code, err.match(/^error: .*(timed out|after \d+ s)/gm)?.length]).toEqual([1, count]);
  expect(clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(30_000);
  expect(clock.monotonicMs() - startMs).toBeLessThan(60_000);
});
