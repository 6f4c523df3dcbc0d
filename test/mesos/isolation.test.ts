/** A framework sees and changes nothing of another principal or namespace, and the master trusts no tenant's annotations. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Framework, Namespace, Node, Reservation, Task } from '../../api/kinds/resources.ts';
import type { Resource } from '../../client/mesos/messages.ts';
import type { MesosRequest, MesosResponse, ResponseStream } from '../../mesos/http/response.ts';
import { encodeResources } from '../../mesos/reservations/reserved-resources.ts';
import { executorName } from '../../mesos/tasks/executor-draft.ts';
import { MesosCluster, type TestScheduler } from './mesos-cluster.ts';

let mesos: MesosCluster;
let alice: TestScheduler;

const as = (principal: string) => ({
  handle: (request: MesosRequest) => mesos.master.handle({ ...request, principal }),
});
const tasks = async (): Promise<Task[]> => (await mesos.cluster.client.list(Task)).items;
const spec = { containers: [{ name: 'main', command: ['true'] }] };

async function settle(): Promise<void> {
  for (let step = 0; step < 20; step++) await mesos.cluster.clock.advance(100);
}

async function restartMaster(): Promise<void> {
  await mesos.kill(mesos.master);
  mesos.startMaster(mesos.cluster.client, { operators: ['admin'] });
  await mesos.cluster.until(async () => (await get('admin', '/version')).status === 200);
}

function get(principal: string, url: string): Promise<MesosResponse> {
  const [path = '', query] = url.split('?');
  const request = { method: 'GET', path, query: new URLSearchParams(query), headers: {} };
  return as(principal).handle({ ...request, body: Buffer.alloc(0) });
}

function call(principal: string, type: string, part: object = {}): Promise<MesosResponse> {
  const body = Buffer.from(JSON.stringify({ type, [type.toLowerCase()]: part }));
  const headers = { 'content-type': 'application/json' };
  return as(principal).handle({ method: 'POST', path: '/api/v1', headers, body });
}

beforeEach(async () => {
  mesos = await MesosCluster.start();
  await restartMaster();
  alice = await mesos.scheduler({ name: 'alice' }, as('alice'));
  await alice.launch(await alice.offer(), { task_id: { value: 'payroll' } });
  await mesos.cluster.until(async () => (await tasks())[0]?.spec.nodeName);
  await mesos.report('alice-payroll', { running: {} });
  await alice.update();
});
afterEach(() => mesos.stop());

describe('the operator API', () => {
  it('shows a framework only to its principal and to operators', async () => {
    const calls = ['GET_STATE', 'GET_FRAMEWORKS', 'GET_TASKS', 'GET_ROLES', 'LIST_FILES'];
    const paths = ['/state', '/state-summary', '/frameworks', '/tasks', '/roles', '/files/browse?path=/'];
    for (const principal of ['alice', 'admin', 'bob']) {
      const responses = await Promise.all([
        ...calls.map((type) => call(principal, type)),
        ...paths.map((path) => get(principal, path)),
      ]);
      expect(responses.map(({ status, body }) => [status, String(body).includes(alice.id)])).toEqual(
        responses.map(() => [200, principal !== 'bob']),
      );
    }
    expect((await get('bob', `/files/download?path=/${alice.id}/payroll/stdout`)).status).toBe(404);
  });

  it('streams the events of a framework only to its principal', async () => {
    const seen = { alice: '', bob: '' };
    for (const principal of ['alice', 'bob'] as const)
      ((await call(principal, 'SUBSCRIBE')).body as ResponseStream).connect({
        write: (record) => void (seen[principal] += String(record)),
        end: () => {},
        onClose: () => {},
      });
    await mesos.report('alice-payroll', { terminated: { exitCode: 0 } }, 'Succeeded');
    await mesos.cluster.until(() => seen.alice.includes('TASK_UPDATED'));
    expect(seen.bob).toContain('SUBSCRIBED');
    expect(seen.bob).not.toContain(alice.id);
  });

  it('lets a principal tear down only its own framework', async () => {
    const framework = { framework_id: { value: alice.id } };
    expect((await call('bob', 'TEARDOWN', framework)).status).toBe(400);
    expect((await call('alice', 'TEARDOWN', framework)).status).toBe(202);
  });

  it('lets only operators change agents and reservations', async () => {
    const agent = { agent_id: { value: 'n1' } };
    for (const type of ['DRAIN_AGENT', 'DEACTIVATE_AGENT', 'UNRESERVE_RESOURCES', 'DESTROY_VOLUMES'])
      expect(await call('bob', type, agent)).toMatchObject({
        status: 403,
        body: expect.stringContaining('--operators'),
      });
    expect((await mesos.cluster.client.get(Node, { name: 'n1' })).spec.unschedulable).toBeFalsy();
    expect((await call('admin', 'DEACTIVATE_AGENT', agent)).status).toBe(202);
  });

  it('validates agent IDs, paths and offsets', async () => {
    for (const value of ['', '..', 'n1/status', 7])
      expect((await call('admin', 'DRAIN_AGENT', { agent_id: { value } })).body).toContain('No agent found');
    expect((await call('admin', 'LIST_FILES', { path: 7 })).status).toBe(400);
    const path = `/${alice.id}/payroll/stdout`;
    expect((await call('admin', 'READ_FILE', { path, offset: '1&x' })).status).toBe(400);
  });
});

describe('a framework', () => {
  it('cannot take over a framework without a principal', async () => {
    const anonymous = await mesos.scheduler({ name: 'anonymous' });
    const bob = await mesos.scheduler({ id: { value: anonymous.id } }, as('bob'));
    expect(bob.events).toMatchObject([{ type: 'ERROR' }]);
    expect(anonymous.isOver).toBe(false);
  });

  it('cannot shut down or use a task that only has the name of its executor', async () => {
    const { client } = mesos.cluster;
    const key = { namespace: 'default', name: 'alice' };
    const metadata = { ...key, name: executorName(await client.get(Framework, key), 'runner', 'n1') };
    await client.create(Task, { metadata, spec });
    await settle();
    await alice.call('SHUTDOWN', { executor_id: { value: 'runner' }, agent_id: { value: 'n1' } });
    const executor = { executor_id: { value: 'runner' }, command: { value: './runner' } };
    await alice.call('REVIVE');
    await alice.launch(await alice.offer(), { executor, command: undefined } as object);
    expect((await alice.update()).message).toContain('is in use outside this framework');
    await settle();
    expect((await client.get(Task, metadata)).metadata.deletionTimestamp).toBeUndefined();
  });

  it("cannot mount another role's volume by cancelling it out with a negative amount", async () => {
    const disk = { persistence: { id: 'data' }, volume: { container_path: 'data', mode: 'RW' as const } };
    const volume: Resource = { name: 'disk', type: 'SCALAR', scalar: { value: 1 }, role: 'db', disk };
    const [internalName = ''] = Object.keys(encodeResources([volume]));
    for (const name of [internalName, 'cpus']) {
      const resources: Resource[] = [{ name, type: 'SCALAR', scalar: { value: -1 } }];
      const executor = { executor_id: { value: 'default' }, resources };
      await alice.call('REVIVE');
      await alice.launch(await alice.offer(), { resources: [volume], executor });
      expect(await alice.update()).toMatchObject({
        state: 'TASK_ERROR',
        message: expect.stringContaining('uses invalid'),
      });
    }
  });
});

describe('objects of a tenant', () => {
  beforeEach(async () => {
    await mesos.cluster.client.create(Namespace, { metadata: { name: 'tenant' } });
  });

  it('are not bound or killed as tasks of a framework', async () => {
    const { client } = mesos.cluster;
    const [original] = await tasks();
    const origin = original?.metadata.annotations?.['gantry.dev/mesos']?.replace('payroll', 'forged') ?? '';
    const key = { namespace: 'tenant', name: 'copy' };
    const metadata = { ...key, annotations: { 'gantry.dev/mesos': origin } };
    await client.create(Task, { metadata, spec });
    await restartMaster();
    await settle();
    expect((await client.get(Task, key)).spec.nodeName).toBeUndefined();
    const again = await mesos.scheduler({ name: 'alice', id: { value: alice.id } }, as('alice'));
    await again.call('KILL', { task_id: { value: 'forged' } });
    await settle();
    expect((await client.get(Task, key)).metadata.deletionTimestamp).toBeUndefined();
  });

  it.each(['tenant', 'default'])(
    'with malformed annotations in %s do not stop the master',
    async (namespace) => {
      const { client } = mesos.cluster;
      const annotations = { 'gantry.dev/mesos': '{', 'gantry.dev/mesos-reserved': '{' };
      const metadata = { namespace, name: 'broken', annotations };
      await client.create(Task, { metadata, spec });
      await client.create(Reservation, { metadata, spec: { resources: { cpu: '1' } } });
      await restartMaster();
      expect(String((await get('admin', '/tasks')).body)).toContain('payroll');
    },
  );

  it('are not served as frameworks', async () => {
    const { metadata } = await mesos.cluster.client.create(Framework, {
      metadata: { namespace: 'tenant', name: 'theirs' },
      spec: { principal: 'alice' },
    });
    await settle();
    expect(String((await get('admin', '/frameworks')).body)).not.toContain('theirs');
    const scheduler = await mesos.scheduler({ id: { value: metadata.uid ?? '' } }, as('alice'));
    expect(scheduler.events).toMatchObject([{ type: 'ERROR' }]);
  });
});
