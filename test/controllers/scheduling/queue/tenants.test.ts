// @module-tag ci
/**
 * Tests hierarchies, past usage and positions against the real API server: how the server reports an
 * administrator's mistakes, what tenants can see and change, and what survives a crash of the controllers.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { queueLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { Job, Namespace, Queue, RoleBinding } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import type { Client } from '../../../../client/client.ts';
import { interceptClient } from '../../../../client/client-interceptor.ts';
import { type Clock, systemClock } from '../../../../lib/clock.ts';
import { explainQueuedJob } from '../../../../operations/why/queue-why.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
});
afterEach(() => plane.stop());

const createQueue = (name: string, spec: Partial<Queue['spec']> = {}): Promise<Queue> =>
  plane.client.create(Queue, { metadata: { name }, spec });
const changeQueue = (name: string, spec: object): Promise<Queue> =>
  plane.client.patch(Queue, { name }, { type: 'merge', body: { spec } });
const statusOf = async (name: string) => (await plane.client.get(Queue, { name })).status;

function createJob(client: Client, [namespace, name]: [string, string], spec: object = {}): Promise<Job> {
  const containers = [{ name: 'main', command: ['train'], resources: { requests: { cpu: '1' } } }];
  const template = { spec: { containers, activeDeadlineSeconds: 3600 } };
  return client.create(Job, { metadata: { namespace, name }, spec: { template, ...spec } as never });
}

/** Creates a namespace with a default queue, and returns a client of its administrator. */
async function createTenant(name: string, queue: string): Promise<Client> {
  await plane.client.create(Namespace, { metadata: { name, labels: { [queueLabel]: queue } } });
  await plane.client.create(RoleBinding, {
    metadata: { namespace: name, name },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'admin' },
    subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name }],
  });
  return plane.clientAs({ name, groups: ['system:authenticated'] });
}

const expectTasks = (namespace: string, ...names: string[]): Promise<void> =>
  vi.waitFor(async () => expect(await plane.taskNames(namespace)).toEqual(names), patience);

test('a cycle, a ninth level and the deletion of a parent are refused', async () => {
  await createQueue('q1');
  for (let level = 2; level <= 8; level++) await createQueue(`q${level}`, { parent: `q${level - 1}` });
  await expect(createQueue('q9', { parent: 'q8' })).rejects.toThrow(/spec.parent.*at most 8 levels/);
  await expect(changeQueue('q1', { parent: 'q2' })).rejects.toThrow('cycle: q1 -> q2 -> q1');
  await expect(createQueue('own', { parent: 'own' })).rejects.toThrow('cycle: own -> own');
  await expect(plane.client.delete(Queue, { name: 'q7' })).rejects.toThrow('the queue is the parent of q8');
  await plane.client.delete(Queue, { name: 'q8' });
  await plane.client.delete(Queue, { name: 'q7' });
});

test('a queue cannot move to a parent whose limit its usage exceeds', async () => {
  await createQueue('top', { limit: { cpu: '1' } });
  await createQueue('small', { parent: 'top', limit: { cpu: '1' } });
  await createQueue('large', { parent: 'top', limit: { cpu: '2' } });
  await createQueue('busy', { parent: 'top' });
  const body = { status: { used: { cpu: '2', pods: '2' } } };
  await plane.client.patch(Queue, { name: 'busy' }, { type: 'merge', body }, { subresource: 'status' });
  await expect(changeQueue('busy', { parent: 'small' })).rejects.toThrow('queue small would use cpu 2');
  await changeQueue('busy', { parent: 'large' });
});

test('a queue admits nothing until its parent exists, and a parent reports too large guarantees', async () => {
  await createQueue('child', { parent: 'late', guaranteed: { cpu: '4' } });
  plane.startControllers();
  await createJob(plane.client, ['default', 'a'], { queue: 'child', completions: 4 });
  const reasonOf = async (name: string, type: string) => conditionOf((await statusOf(name)).conditions, type);
  await vi.waitFor(async () => expect((await statusOf('child')).waiting).toBe(4), patience);
  expect((await reasonOf('child', 'ParentValid'))?.message).toContain(
    'parent "late" of queue child not found',
  );
  await createQueue('late', { limit: { cpu: '1' } });
  await expectTasks('default', 'a-0-0');
  expect((await reasonOf('late', 'GuaranteesFit'))?.message).toContain(
    'guaranteed cpu 4 in total, but its spec.limit.cpu is 1',
  );
});

test.each(['before', 'after'])(
  'past usage survives a crash %s a write, and a tenant cannot change it',
  async (moment) => {
    await createQueue('all', { limit: { cpu: '1' }, usageHalfLifeSeconds: 3600 });
    for (const name of ['busy', 'quiet']) await createQueue(name, { parent: 'all' });
    const [busy, quiet] = [await createTenant('busy', 'busy'), await createTenant('quiet', 'quiet')];
    let [aheadMs, isDoomed, isDead] = [0, false, false];
    const clock: Clock = Object.assign(Object.create(systemClock), {
      now: () => systemClock.now() + aheadMs,
    });
    const crashing = (client: Client): Client =>
      interceptClient(client, {
        call: async ({ verb }, proceed) => {
          if (!isDead && !(isDoomed && verb === 'transact')) return proceed();
          if (!isDead && moment === 'after') await proceed();
          isDead = true;
          throw new ApiError('ServiceUnavailable', 'the controllers have crashed');
        },
      });
    plane.startControllers(crashing, { clock });
    const first = await createJob(busy, ['busy', 'first']);
    await expectTasks('busy', 'first-0-0');
    [aheadMs, isDoomed] = [3_600_000, true];
    await busy.delete(Job, first.metadata);
    await vi.waitFor(() => expect(isDead).toBe(true), patience);
    await plane.stopControllers();

    const reset = { type: 'merge' as const, body: { status: { borrowing: null } } };
    for (const options of [{}, { subresource: 'status' as const }])
      await expect(busy.patch(Queue, { name: 'busy' }, reset, options)).rejects.toThrow('forbidden');
    await expect(busy.delete(Queue, { name: 'busy' })).rejects.toThrow('forbidden');
    await expect(createJob(busy, ['busy', 'other'], { queue: 'quiet' })).rejects.toThrow('may not use queue');
    // Even permission to edit the Queue does not cover its status.
    await plane.client.patch(Queue, { name: 'busy' }, reset);

    // Without past usage, the queue `busy` would go first.
    const second = await createJob(busy, ['busy', 'second']);
    const forged = { type: 'merge' as const, body: { status: { admission: { tasks: 1, held: 0 } } } };
    await expect(busy.patch(Job, second.metadata, forged, { subresource: 'status' })).rejects.toThrow(
      'forbidden',
    );
    await createJob(quiet, ['quiet', 'third']);
    plane.startControllers(undefined, { clock });
    await expectTasks('quiet', 'third-0-0');
    expect((await statusOf('busy')).borrowing?.average['cpu']).toBeCloseTo(500, -2);
  },
);

test("a tenant sees its job's position and estimated start, and nothing of the jobs ahead", async () => {
  await createQueue('shared', { limit: { cpu: '1' } });
  const [other, own] = [await createTenant('other', 'shared'), await createTenant('own', 'shared')];
  plane.startControllers();
  const secret = await createJob(other, ['other', 'secret']);
  await expectTasks('other', 'secret-0-0');
  const { metadata } = await createJob(own, ['own', 'mine']);
  await vi.waitFor(async () => expect((await own.get(Job, metadata)).status.waiting).toBeDefined(), patience);
  const job = await own.get(Job, metadata);
  const warnings: string[] = [];
  const onWarning = (warning: string): void => void warnings.push(warning);
  const why = await explainQueuedJob(job, { client: own, clock: systemClock, onWarning });
  expect(why.position).toMatch(/^position 1 in queue shared, estimated start in \d+m/);
  expect(JSON.stringify([job, why, warnings])).not.toMatch(/secret|other/);
  await other.delete(Job, secret.metadata);
  await expectTasks('own', 'mine-0-0');
  await vi.waitFor(
    async () => expect((await own.get(Job, metadata)).status.waiting).toBeUndefined(),
    patience,
  );
});
