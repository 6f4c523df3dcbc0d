/** An eviction whose stand-in is to come first marks the task instead of ending it, where its job allows that. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Answer, addNode, jobDraft, jobs, TestServer, taskDraft, tasks } from './test-server.ts';

const annotations = { 'gantry.dev/stand-in': 'first', 'gantry.dev/reason': 'n1 is drained' };
const surging = { type: 'Service', replicas: 2, update: { maxSurge: 1 } };

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await addNode(server, 'n1', { cpu: '40', pods: '200' });
});
afterAll(() => server.close());

/** A task of a new job that runs. */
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
): Promise<Answer> =>
  server.post(`${tasks}/${name}/eviction`, { metadata: { name, ...metadata }, deleteOptions });

interface Stored {
  metadata: { deletionTimestamp?: string };
  status: { conditions?: { type: string; lastTransitionTime: string }[] };
}

const read = async (name: string): Promise<Stored> => (await server.get(`${tasks}/${name}`)).body;
const leavingOf = ({ status }: Stored) => status.conditions?.find(({ type }) => type === 'Leaving');

it('marks the task, with the reason, and lets it run', async () => {
  const name = await serve('web', surging);
  expect(await evict(name)).toMatchObject({ status: 201, body: { reason: 'Leaving' } });
  const task = await read(name);
  expect(task.metadata.deletionTimestamp).toBeUndefined();
  expect(leavingOf(task)).toMatchObject({ status: 'True', reason: 'Evicted', message: 'n1 is drained' });
  await evict(name);
  expect(await read(name)).toEqual(task);
});

it('keeps the mark when an agent that has not seen it yet writes the conditions', async () => {
  const name = await serve('late', surging);
  await evict(name);
  const conditions = [{ type: 'Ready', status: 'True' }];
  await server.mergePatch(`${tasks}/${name}/status`, { status: { conditions } });
  expect((await read(name)).status.conditions).toMatchObject([{ type: 'Ready' }, { type: 'Leaving' }]);
});

it('lets nobody but itself say that a task leaves', async () => {
  const name = await serve('forged', surging);
  const conditions = [{ type: 'Leaving', status: 'True' }];
  await server.mergePatch(`${tasks}/${name}/status`, { status: { conditions } });
  expect(leavingOf(await read(name))).toBeUndefined();
});

it('asks no budget: nothing is lost', async () => {
  const name = await serve('tight', { ...surging, disruption: { maxUnavailable: 0 } });
  expect((await evict(name, {})).status).toBe(429);
  expect((await evict(name)).status).toBe(201);
});

it.each(['disruption', 'PodDisruptionBudget'])('counts a task and its stand-in as one (%s)', async (kind) => {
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
  // Its stand-in has taken over.
  expect((await evict(name, {})).status).toBe(201);
});

it('does so for every eviction of a task that says so itself, kubectl drain included', async () => {
  const name = await serve('own', surging, { annotations: { 'gantry.dev/stand-in': 'first' } });
  const pod = `/api/v1/namespaces/default/pods/${name}`;
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
  expect((await server.post(`${pod}/eviction`, body)).status).toBe(201);
  expect(leavingOf(await read(name))).toBeDefined();
});

it.each([
  ['no surge is allowed', { type: 'Service', replicas: 1 }],
  ['an index never has two tasks', { type: 'Service', replicas: 1, runPolicy: 'AtMostOnce' }],
  ['spec.identity allows only one task per name at a time', { type: 'Service', replicas: 1, identity: {} }],
  ['it is batch work', { type: 'Batch', replicas: undefined }],
])('ends the task at once where %s', async (why, spec) => {
  const name = await serve(why.replaceAll(' ', '-'), spec);
  await evict(name);
  expect(await read(name)).toMatchObject({ metadata: { deletionTimestamp: expect.any(String) } });
});

it('ends a task at once that does not serve', async () => {
  const name = await serve('broken', surging);
  const conditions = [{ type: 'Ready', status: 'False' }];
  await server.mergePatch(`${tasks}/${name}/status`, { status: { conditions } });
  await evict(name);
  expect((await read(name)).metadata.deletionTimestamp).toBeDefined();
});

it('changes nothing when it is only asked, or another task is meant', async () => {
  const name = await serve('asked', surging);
  expect((await evict(name, { annotations }, { dryRun: ['All'] })).status).toBe(201);
  expect((await evict(name, { annotations }, { preconditions: { uid: 'other' } })).status).toBe(409);
  expect(leavingOf(await read(name))).toBeUndefined();
});

it('refuses a value it does not know', async () => {
  const name = await serve('odd', surging);
  expect(await evict(name, { annotations: { 'gantry.dev/stand-in': 'last' } })).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining('metadata.annotations[gantry.dev/stand-in]') },
  });
});

it('says who ended a task that leaves at once, why, and where', async () => {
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
