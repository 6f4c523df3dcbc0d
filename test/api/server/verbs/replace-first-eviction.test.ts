/**
 * An eviction with `gantry.dev/stand-in: first` marks the task as Leaving instead of terminating it, if its
 * job can start a replacement first.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { addNode, jobDraft, jobs, type TestResponse, TestServer, taskDraft, tasks } from '../test-server.ts';

const annotations = { 'gantry.dev/stand-in': 'first', 'gantry.dev/reason': 'n1 is drained' };
const surging = { type: 'Service', replicas: 2, update: { maxSurge: 1 } };

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await addNode(server, 'n1', { cpu: '40', pods: '200' });
});
afterAll(() => server.close());

/** Creates a job with one running task and returns the name of the task. */
async function serve(job: string, spec: object, metadata: object = {}): Promise<string> {
  const name = `${job}-0-0`;
  const { body } = await server.post(jobs, jobDraft(job, spec));
  const owner = {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    name: job,
    uid: body.metadata.uid,
    controller: true,
  };
  return runTask(name, { job, index: 0, attempt: 0 }, { ...metadata, ownerReferences: [owner] });
}

async function runTask(name: string, spec: object, metadata: object): Promise<string> {
  const draft = taskDraft(name) as { metadata: object; spec: object };
  await server.post(tasks, {
    ...draft,
    metadata: { ...draft.metadata, ...metadata },
    spec: { ...draft.spec, ...spec },
  });
  await server.post('/apis/gantry.dev/v1/plans', { binds: [{ namespace: 'default', name, node: 'n1' }] });
  await server.mergePatch(`${tasks}/${name}/status`, { status: { phase: 'Running' } });
  return name;
}

const evict = (
  name: string,
  metadata: object = { annotations },
  deleteOptions: object = {},
): Promise<TestResponse> =>
  server.post(`${tasks}/${name}/eviction`, { metadata: { name, ...metadata }, deleteOptions });

interface Stored {
  metadata: { deletionTimestamp?: string };
  status: { conditions?: { type: string; lastTransitionTime: string }[] };
}

const read = async (name: string): Promise<Stored> => (await server.get(`${tasks}/${name}`)).body;
const leavingOf = ({ status }: Stored) => status.conditions?.find(({ type }) => type === 'Leaving');

it('a replace-first eviction marks the task as Leaving with the reason, and keeps it running', async () => {
  const name = await serve('web', surging);
  expect(await evict(name)).toMatchObject({ status: 201, body: { reason: 'Leaving' } });
  const task = await read(name);
  expect(task.metadata.deletionTimestamp).toBeUndefined();
  expect(leavingOf(task)).toMatchObject({ status: 'True', reason: 'Evicted', message: 'n1 is drained' });
  await evict(name);
  expect(await read(name)).toEqual(task);
});

it('the Leaving condition survives a status write by an agent that has not seen it', async () => {
  const name = await serve('late', surging);
  await evict(name);
  const conditions = [{ type: 'Ready', status: 'True' }];
  await server.mergePatch(`${tasks}/${name}/status`, { status: { conditions } });
  expect((await read(name)).status.conditions).toMatchObject([{ type: 'Ready' }, { type: 'Leaving' }]);
});

it('a status write cannot set the Leaving condition', async () => {
  const name = await serve('forged', surging);
  const conditions = [{ type: 'Leaving', status: 'True' }];
  await server.mergePatch(`${tasks}/${name}/status`, { status: { conditions } });
  expect(leavingOf(await read(name))).toBeUndefined();
});

it('a replace-first eviction skips the disruption budget, because availability does not drop', async () => {
  const name = await serve('tight', { ...surging, disruption: { maxUnavailable: 0 } });
  expect((await evict(name, {})).status).toBe(429);
  expect((await evict(name)).status).toBe(201);
});

it.each(['disruption', 'PodDisruptionBudget'])(
  'a budget counts a task and its replacement as one (%s)',
  async (kind) => {
    const job = kind === 'disruption' ? 'pair' : 'pair-of-pods';
    const limits = kind === 'disruption' ? { disruption: { maxUnavailable: 0 } } : {};
    const metadata = { labels: { app: job } };
    const name = await serve(job, { ...surging, replicas: 2, ...limits }, metadata);
    if (kind === 'PodDisruptionBudget')
      await server.post('/apis/policy/v1/namespaces/default/poddisruptionbudgets', {
        metadata: { name: job },
        spec: { minAvailable: 2, selector: { matchLabels: metadata.labels } },
      });
    await evict(name);
    const standIn = await runTask(`${job}-0-1`, { job, index: 0, attempt: 1 }, metadata);
    const other = await runTask(`${job}-1-0`, { job, index: 1, attempt: 0 }, metadata);
    expect((await evict(other, {})).status).toBe(429);
    expect((await evict(standIn, {})).status).toBe(429);
    // The replacement is already serving, so the old task may be evicted.
    expect((await evict(name, {})).status).toBe(201);
  },
);

it('the annotation on a task applies to all its evictions, including those of kubectl drain', async () => {
  const name = await serve('own', surging, { annotations: { 'gantry.dev/stand-in': 'first' } });
  const pod = `/api/v1/namespaces/default/pods/${name}`;
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
  expect((await server.post(`${pod}/eviction`, body)).status).toBe(201);
  expect(leavingOf(await read(name))).toBeDefined();
});

it.each([
  ['no surge is allowed', { type: 'Service', replicas: 1 }],
  ['an index never has two tasks', { type: 'Service', replicas: 1, runPolicy: 'AtMostOnce' }],
  ['the job has a stable identity', { type: 'Service', replicas: 1, identity: {} }],
  ['it is batch work', { type: 'Batch', replicas: undefined }],
])('a replace-first eviction terminates the task at once where %s', async (why, spec) => {
  const name = await serve(why.replaceAll(' ', '-'), spec);
  await evict(name);
  expect(await read(name)).toMatchObject({ metadata: { deletionTimestamp: expect.any(String) } });
});

it('a replace-first eviction terminates an unready task at once', async () => {
  const name = await serve('broken', surging);
  const conditions = [{ type: 'Ready', status: 'False' }];
  await server.mergePatch(`${tasks}/${name}/status`, { status: { conditions } });
  await evict(name);
  expect((await read(name)).metadata.deletionTimestamp).toBeDefined();
});

it('a replace-first eviction changes nothing in a dry run or after a failed precondition', async () => {
  const name = await serve('asked', surging);
  expect((await evict(name, { annotations }, { dryRun: ['All'] })).status).toBe(201);
  expect((await evict(name, { annotations }, { preconditions: { uid: 'other' } })).status).toBe(409);
  expect(leavingOf(await read(name))).toBeUndefined();
});

it('an eviction with an unknown annotation value is rejected', async () => {
  const name = await serve('odd', surging);
  expect(await evict(name, { annotations: { 'gantry.dev/stand-in': 'last' } })).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining('metadata.annotations[gantry.dev/stand-in]') },
  });
});

it('an immediate eviction records an event with the user, the reason and the node', async () => {
  const name = await runTask('alone', {}, {});
  for (let at = 0; at < 2; at++) await evict(name);
  const { items } = (await server.get('/api/v1/namespaces/default/events')).body;
  const told = items.filter(
    (event: { involvedObject: { name: string } }) => event.involvedObject.name === name,
  );
  expect(told).toMatchObject([
    {
      reason: 'Evicted',
      message: expect.stringMatching(/^n1 is drained, requested by \S+$/),
      related: { kind: 'Node', name: 'n1' },
    },
  ]);
});
