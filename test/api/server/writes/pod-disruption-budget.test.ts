/** All voluntary evictions respect PodDisruptionBudgets, with the same rules as in Kubernetes. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { addNode, jobDraft, jobs, type TestResponse, TestServer, taskDraft, tasks } from '../test-server.ts';

const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await addNode(server, 'n1', { cpu: '40', pods: '100' });
});
afterAll(() => server.close());

interface TaskFacts {
  job?: string;
  phase?: string;
  ready?: boolean;
}

async function run(
  app: string,
  index: number,
  { job, phase = 'Running', ready }: TaskFacts = {},
): Promise<string> {
  const name = `${app}-${index}-0`;
  const draft = taskDraft(name) as { metadata: object; spec: object };
  await server.post(tasks, {
    ...draft,
    metadata: { ...draft.metadata, labels: { app } },
    spec: { ...draft.spec, ...(job === undefined ? {} : { job }) },
  });
  await server.post('/apis/gantry.dev/v1/plans', { binds: [{ namespace: 'default', name, node: 'n1' }] });
  const conditions = ready === undefined ? [] : [{ type: 'Ready', status: ready ? 'True' : 'False' }];
  await server.mergePatch(`${tasks}/${name}/status`, { status: { phase, conditions } });
  return name;
}

async function runAll(app: string, facts: readonly TaskFacts[]): Promise<string[]> {
  const names: string[] = [];
  for (const [index, each] of facts.entries()) names.push(await run(app, index, each));
  return names;
}

const budget = (app: string, spec: object): Promise<TestResponse> =>
  server.post(budgets, {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: app },
    spec: { selector: { matchLabels: { app } }, ...spec },
  });

const evict = (name: string): Promise<TestResponse> =>
  server.post(
    `${tasks.replace('/apis/gantry.dev/v1', '/api/v1').replace('/tasks', '/pods')}/${name}/eviction`,
    {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name },
    },
  );

async function grantedOf(names: readonly string[]): Promise<number> {
  const answers = await Promise.all(names.map(evict));
  return answers.filter(({ status }) => status === 201).length;
}

const three = [{}, {}, {}];

describe('a budget', () => {
  it.each([
    ['minAvailable', { minAvailable: 2 }, 1],
    ['minAvailable 0', { minAvailable: 0 }, 3],
    ['more than there are', { minAvailable: 4 }, 0],
    ['neither bound', {}, 0],
    ['maxUnavailable over tasks of no job', { maxUnavailable: 1 }, 0],
  ])('with %s grants only the evictions that it can spare', async (what, spec, granted) => {
    const app = what.toLowerCase().replaceAll(/[^a-z0-9]/g, '');
    const names = await runAll(app, three);
    await budget(app, spec);
    expect(await grantedOf(names)).toBe(granted);
  });

  it.each([
    ['maxUnavailable', { maxUnavailable: 1 }, 1],
    ['a share of minAvailable, rounded up', { minAvailable: '50%' }, 1],
    ['a share of maxUnavailable, rounded up', { maxUnavailable: '34%' }, 2],
  ])("that covers a job counts from the job's desired tasks: %s", async (what, spec, granted) => {
    const app = `job-${what.toLowerCase().replaceAll(/[^a-z0-9]/g, '')}`;
    await server.post(jobs, jobDraft(app, { type: 'Service', replicas: 3 }));
    const names = await runAll(app, [{ job: app }, { job: app }, { job: app }]);
    await budget(app, spec);
    expect(await grantedOf(names)).toBe(granted);
  });

  it('rejects an eviction with the same error as Kubernetes', async () => {
    const [first = ''] = await runAll('words', three);
    await budget('words', { minAvailable: 3 });
    const { status, body, headers } = await evict(first);
    expect(status).toBe(429);
    expect(headers['retry-after']).toBeUndefined();
    expect(body).toMatchObject({
      reason: 'TooManyRequests',
      message: "Cannot evict pod as it would violate the pod's disruption budget.",
      details: {
        causes: [
          {
            reason: 'DisruptionBudget',
            message: 'The disruption budget words needs 3 healthy pods and has 3 currently',
          },
        ],
      },
    });
  });

  it('allows evicting pending tasks, and unready tasks while enough others are ready', async () => {
    const [, unready = '', pending = ''] = await runAll('ill', [{}, { ready: false }, { phase: 'Pending' }]);
    await budget('ill', { minAvailable: 1 });
    expect(await grantedOf([unready, pending])).toBe(2);
  });

  it('protects unready tasks when too few are ready, unless its policy is AlwaysAllow', async () => {
    const [first = '', second = ''] = await runAll('weak', [{ ready: false }, { ready: false }]);
    await budget('weak', { minAvailable: 1 });
    expect((await evict(first)).status).toBe(429);
    await server.mergePatch(`${budgets}/weak`, { spec: { unhealthyPodEvictionPolicy: 'AlwaysAllow' } });
    expect(await grantedOf([first, second])).toBe(2);
  });

  it("is enforced together with the budget of the task's job", async () => {
    const disruption = { maxUnavailable: 2 };
    await server.post(jobs, jobDraft('both', { type: 'Service', replicas: 3, disruption }));
    const names = await runAll('both', [{ job: 'both' }, { job: 'both' }, { job: 'both' }]);
    await budget('both', { minAvailable: 2 });
    expect(await grantedOf(names)).toBe(1);
  });

  it('is enforced for the evictions of a plan', async () => {
    const [first = '', second = ''] = await runAll('planned', [{}, {}]);
    await budget('planned', { minAvailable: 1 });
    await server.post(tasks, taskDraft('preemptor'));
    const evictions = [first, second].map((name) => ({ namespace: 'default', name }));
    const binds = [{ namespace: 'default', name: 'preemptor', node: 'n1', evictions }];
    const { body } = await server.post('/apis/gantry.dev/v1/plans', { binds });
    expect(body.binds[0].status).toMatchObject({ reason: 'TooManyRequests' });
  });

  it('is rejected if it sets both bounds or a bound is malformed', async () => {
    expect((await budget('bad', { minAvailable: 1, maxUnavailable: 1 })).body.message).toMatch(/both set/);
    expect((await budget('bad', { minAvailable: 'some' })).status).toBe(422);
  });
});

const apps = '/apis/apps/v1/namespaces/default';

/** Creates a workload with three replicas, and returns a reference to it. */
async function createOwner(kind: string, name: string, ownerReferences: object[] = []): Promise<object> {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'busybox' }] } };
  const { body } = await server.post(`${apps}/${kind.toLowerCase()}s`, {
    apiVersion: 'apps/v1',
    kind,
    metadata: { name, ownerReferences },
    spec: { replicas: 3, selector: { matchLabels: labels }, template },
  });
  return { apiVersion: 'apps/v1', kind, name, uid: body.metadata.uid, controller: true };
}

/** Evicts three Pods of the owner under a budget of one, and returns the status codes. */
async function evictPodsOf(app: string, owner: object): Promise<number[]> {
  const members = await runAll(app, three);
  for (const name of members)
    await server.mergePatch(`${tasks}/${name}`, { metadata: { ownerReferences: [owner] } });
  await budget(app, { maxUnavailable: 1 });
  return (await Promise.all(members.map(evict))).map(({ status }) => status).sort();
}

it('a budget counts from the desired replicas of the Deployment that owns its Pods', async () => {
  const replicaSet = await createOwner('ReplicaSet', 'theirs', [await createOwner('Deployment', 'theirs')]);
  expect(await evictPodsOf('theirs', replicaSet)).toEqual([201, 429, 429]);
});

it('an eviction is answered when the owners of the Pod form a cycle', async () => {
  const first = await createOwner('ReplicaSet', 'cycle');
  const metadata = { ownerReferences: [await createOwner('ReplicaSet', 'cycle-owner', [first])] };
  expect((await server.mergePatch(`${apps}/replicasets/cycle`, { metadata })).status).toBe(200);
  expect(await evictPodsOf('cycle', first)).toEqual([201, 429, 429]);
});
