import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Framework, Node, Queue, Task } from '../../../api/kinds/resources.ts';
import { RecordReader } from '../../../client/mesos/record-io.ts';
import { decodeMessage, encodeMessage } from '../../../client/mesos/wire.ts';
import type { MesosResponse, ResponseStream } from '../../../mesos/http/response.ts';
import { MesosCluster, type TestScheduler } from '../mesos-cluster.ts';

let mesos: MesosCluster;
/** The task's log text, and the byte ranges (`offset+limit`) that the master has requested. */
const printed = { text: '', asked: [] as string[] };

/** Serves the requested range of the task's log, in place of a node agent. */
async function* logFrom(url: URL): AsyncGenerator<Buffer> {
  const query = url.searchParams;
  printed.asked.push(`${query.get('offsetBytes')}+${query.get('limitBytes') ?? ''}`);
  const from = Number(query.get('offsetBytes'));
  const length = Number(query.get('limitBytes') ?? printed.text.length);
  yield Buffer.from(printed.text.slice(from, from + length));
}

let scheduler: TestScheduler;

/** Starts two agents and a framework with one running task. */
beforeEach(async () => {
  const nodeClient = {
    stream: async (url: URL) => logFrom(url),
    openStream: () => Promise.reject(new Error('not here')),
  };
  mesos = await MesosCluster.start({ nodes: ['n1', 'n2'], nodeClient });
  const { client } = mesos.cluster;
  const spec = { weight: 3, guaranteed: { cpu: '2' }, limit: { cpu: '8' } };
  await client.create(Queue, { metadata: { name: 'web' }, spec });
  scheduler = await mesos.scheduler({ role: 'web', webui_url: 'http://fw.example.org' });
  const offer = await scheduler.offer();
  const labels = { labels: [{ key: 'team', value: 'a' }] };
  await scheduler.launch(offer, { task_id: { value: 'shop' }, name: 'shop.web', labels });
  await mesos.cluster.until(async () => {
    const { items } = await client.list(Task);
    return items.some((task) => task.spec.nodeName !== undefined);
  });
  await mesos.report('fw-shop', { running: {} });
  expect(await scheduler.update()).toMatchObject({ state: 'TASK_RUNNING' });
});
afterEach(() => mesos.stop());

const protobuf = 'application/x-protobuf';
const json = { 'content-type': 'application/json' };

async function ask(method: string, path: string, body: object = {}, headers = json): Promise<MesosResponse> {
  const [pathname = '', query = ''] = path.split('?');
  return mesos.master.handle({
    method,
    path: pathname,
    query: new URLSearchParams(query),
    headers,
    body: Buffer.from(method === 'POST' ? JSON.stringify(body) : ''),
  });
}

async function get(path: string): Promise<Record<string, unknown>> {
  const { status, body } = await ask('GET', path);
  expect(status).toBe(200);
  return JSON.parse(String(body));
}

async function call(type: string, part: object = {}): Promise<Record<string, unknown>> {
  const name = type.toLowerCase();
  const { status, body } = await ask('POST', '/api/v1', { type, [name]: part });
  expect(status).toBe(200);
  const answer = JSON.parse(String(body));
  expect(answer.type).toBe(type);
  return answer[name];
}

describe('a dashboard that reads the legacy endpoints', () => {
  it.each(['/state', '/master/state', '/state.json', '/master/state.json'])(
    'gets the full cluster state from %s',
    async (path) => {
      const state = await get(path);
      expect(state).toMatchObject({
        version: '1.11.0',
        activated_slaves: 2,
        leader: 'master@m1:5050',
        leader_info: { hostname: 'm1', port: 5050 },
        frameworks: [
          {
            id: scheduler.id,
            name: 'fw',
            active: true,
            webui_url: 'http://fw.example.org',
            role: 'web',
            used_resources: { cpus: 1, mem: 64 },
            tasks: [{ id: 'shop', name: 'shop.web', state: 'TASK_RUNNING', resources: { cpus: 1, mem: 64 } }],
          },
        ],
      });
      const slaves = state['slaves'] as { id: string; used_resources: { cpus: number } }[];
      expect(slaves.map(({ id }) => id).sort()).toEqual(['n1', 'n2']);
      expect(slaves.map(({ used_resources }) => used_resources.cpus).sort()).toEqual([0, 1]);
    },
  );

  it('counts tasks by their state', async () => {
    const { frameworks, slaves } = await get('/state-summary');
    expect(frameworks).toEqual([expect.objectContaining({ TASK_RUNNING: 1, TASK_FINISHED: 0 })]);
    expect(slaves).toContainEqual(
      expect.objectContaining({ TASK_RUNNING: 1, framework_ids: [scheduler.id] }),
    );
  });

  it('gets filtered tasks, agents and frameworks, as well as roles and metrics', async () => {
    const ids = async (path: string, list: string): Promise<string[]> =>
      ((await get(path))[list] as { id: string }[]).map(({ id }) => id);
    expect(await ids('/tasks', 'tasks')).toEqual(['shop']);
    expect(await ids('/tasks?task_id=other', 'tasks')).toEqual([]);
    expect(await ids('/tasks?offset=1', 'tasks')).toEqual([]);
    expect(await ids('/slaves?slave_id=n2', 'slaves')).toEqual(['n2']);
    expect(await ids('/frameworks?framework_id=other', 'frameworks')).toEqual([]);
    expect((await get('/roles'))['roles']).toMatchObject([
      { name: '*', weight: 1, frameworks: [] },
      { name: 'web', weight: 3, frameworks: [scheduler.id], resources: { cpus: 1 } },
    ]);
    expect(await get('/metrics/snapshot')).toMatchObject({
      'master/elected': 1,
      'master/tasks_running': 1,
      'master/cpus_total': 8,
      'master/cpus_percent': 0.125,
    });
    expect(await get('/version')).toMatchObject({ version: '1.11.0' });
    expect((await ask('GET', '/health')).status).toBe(200);
  });

  it('gets an error for a wrong method, an invalid parameter or an unknown path', async () => {
    expect(await ask('POST', '/state')).toMatchObject({ status: 405, headers: { allow: 'GET' } });
    expect(await ask('GET', '/tasks?limit=-1')).toMatchObject({ status: 400 });
    expect(await ask('GET', '/other')).toMatchObject({ status: 404 });
  });
});

describe('an operator API client', () => {
  it('gets the cluster state', async () => {
    const state = await call('GET_STATE');
    expect(state).toMatchObject({
      get_tasks: {
        tasks: [
          {
            task_id: { value: 'shop' },
            framework_id: { value: scheduler.id },
            state: 'TASK_RUNNING',
            labels: { labels: [{ key: 'team', value: 'a' }] },
          },
        ],
      },
      get_frameworks: { frameworks: [{ active: true, framework_info: { name: 'fw', roles: ['web'] } }] },
      get_agents: { agents: [{ active: true }, { active: true }] },
    });
    expect(await call('GET_TASKS')).toEqual(state['get_tasks']);
    expect(await call('GET_AGENTS')).toEqual(state['get_agents']);
    expect(await call('GET_FRAMEWORKS')).toEqual(state['get_frameworks']);
  });

  it('gets roles, quota and master information', async () => {
    expect((await call('GET_ROLES'))['roles']).toMatchObject([{ name: '*' }, { name: 'web', weight: 3 }]);
    expect(await call('GET_QUOTA')).toMatchObject({
      status: {
        configs: [{ role: 'web', guarantees: { cpus: { value: 2 } }, limits: { cpus: { value: 8 } } }],
      },
    });
    expect(await call('GET_HEALTH')).toEqual({ healthy: true });
    expect(await call('GET_VERSION')).toMatchObject({ version_info: { version: '1.11.0' } });
    expect(await call('GET_MASTER')).toMatchObject({ master_info: { hostname: 'm1', port: 5050 } });
    expect((await call('GET_FLAGS'))['flags']).toContainEqual({ name: 'port', value: '5050' });
    expect((await call('GET_METRICS'))['metrics']).toContainEqual({ name: 'master/tasks_running', value: 1 });
  });

  it('lists the files of tasks', async () => {
    const paths = async (path: string): Promise<string[]> =>
      ((await call('LIST_FILES', { path }))['file_infos'] as { path: string }[]).map((file) => file.path);
    const [framework = ''] = await paths('/');
    const [task = ''] = await paths(framework);
    expect(await paths(task)).toEqual([`${task}/stdout`, `${task}/stderr`]);
    const browsed = JSON.parse(String((await ask('GET', `/files/browse?path=${task}`)).body));
    expect(browsed).toMatchObject([{ path: `/${scheduler.id}/shop/stdout`, mode: '-rw-r--r--' }, {}]);
    expect(await ask('GET', `/files/read?path=${task}/core`)).toMatchObject({ status: 404 });
    expect(await ask('GET', '/master/files/download.json')).toMatchObject({ status: 400 });
    const missing = { type: 'READ_FILE', read_file: { path: `${task}/core` } };
    expect(await ask('POST', '/api/v1', missing)).toMatchObject({ status: 404 });
  });

  it("tails a task's log, and the master reads only the new bytes", async () => {
    const path = `/${scheduler.id}/shop/stdout`;
    printed.text = 'one two ';
    const body = { status: { daemonEndpoints: { kubeletEndpoint: { Port: 5051 } } } };
    for (const name of ['n1', 'n2'])
      await mesos.cluster.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
    const read = async (query: string) => get(`/files/read?path=${path}&${query}`);
    expect(await read('offset=-1')).toEqual({ data: '', offset: 8 });
    expect(await read('offset=4&length=3')).toEqual({ data: 'two', offset: 4 });
    printed.text += 'three';
    printed.asked.length = 0;
    expect(await read('offset=-1')).toEqual({ data: '', offset: 13 });
    expect(await read('offset=8&length=50000')).toEqual({ data: 'three', offset: 8 });
    expect(printed.asked).toEqual(['8+', '8+50000']);
    const data = Buffer.from('three').toString('base64');
    expect(await call('READ_FILE', { path, offset: 8 })).toEqual({ size: 13, data });
  });

  it('drains and reactivates an agent', async () => {
    const { client } = mesos.cluster;
    const task = await client.get(Task, { namespace: 'default', name: 'fw-shop' });
    const agent_id = { value: task.spec.nodeName ?? '' };
    const drain = { type: 'DRAIN_AGENT', drain_agent: { agent_id } };
    expect((await ask('POST', '/api/v1', drain)).status).toBe(202);
    const node = (): Promise<Node> => client.get(Node, { name: agent_id.value });
    expect((await node()).spec.unschedulable).toBe(true);
    const { metadata } = await client.get(Task, { namespace: 'default', name: 'fw-shop' });
    expect(metadata.deletionTimestamp).toBeDefined();
    await ask('POST', '/api/v1', { type: 'REACTIVATE_AGENT', reactivate_agent: { agent_id } });
    expect((await node()).spec.unschedulable ?? false).toBe(false);
    const nowhere = { type: 'DRAIN_AGENT', drain_agent: { agent_id: { value: 'n9' } } };
    expect((await ask('POST', '/api/v1', nowhere)).status).toBe(404);
  });

  it('tears down a framework', async () => {
    const teardown = (value: string) => ({ type: 'TEARDOWN', teardown: { framework_id: { value } } });
    expect((await ask('POST', '/api/v1', teardown('other'))).status).toBe(400);
    expect((await ask('POST', '/api/v1', teardown(scheduler.id))).status).toBe(202);
    expect((await mesos.cluster.client.list(Framework)).items).toEqual([]);
  });

  it.each([
    ['no call', 'POST', {}, json, 501],
    ['an unknown call', 'POST', { type: 'GROW_VOLUME' }, json, 501],
    ['bytes that are no protobuf', 'POST', { type: 'GET_STATE' }, { 'content-type': protobuf }, 400],
    ['another coding', 'POST', { type: 'GET_STATE' }, { 'content-type': 'text/plain' }, 415],
    ['a read', 'GET', {}, json, 405],
  ])('is rejected if it sends %s', async (_, method, body, headers, status) => {
    expect((await ask(method, '/api/v1', body, headers)).status).toBe(status);
  });
});

it('an operator API subscriber receives the cluster state and then its changes', async () => {
  const { body } = await ask('POST', '/api/v1', { type: 'SUBSCRIBE' });
  const events: { type: string }[] = [];
  const reader = new RecordReader();
  const closers: (() => void)[] = [];
  let isOver = false;
  (body as ResponseStream).connect({
    write: (record) => void events.push(...reader.read(record).map((one) => JSON.parse(String(one)))),
    end: () => {
      isOver = true;
    },
    onClose: (closed) => void closers.push(closed),
  });
  expect(events).toMatchObject([
    { type: 'SUBSCRIBED', subscribed: { get_state: { get_tasks: { tasks: [{ name: 'shop.web' }] } } } },
    { type: 'HEARTBEAT' },
  ]);
  await mesos.addNode('n3');
  await mesos.report('fw-shop', { terminated: { exitCode: 0 } }, 'Succeeded');
  await mesos.cluster.until(() => events.some(({ type }) => type === 'TASK_UPDATED'));
  expect(events).toContainEqual(
    expect.objectContaining({
      type: 'TASK_UPDATED',
      task_updated: expect.objectContaining({ state: 'TASK_FINISHED' }),
    }),
  );
  expect(events.filter(({ type }) => type === 'AGENT_ADDED')).toHaveLength(1);
  await mesos.kill(mesos.master);
  expect(isOver).toBe(true);
  for (const closed of closers) closed();
});

describe('a protobuf client of the operator API', () => {
  const post = (body: Buffer): Promise<MesosResponse> =>
    mesos.master.handle({
      method: 'POST',
      path: '/api/v1',
      headers: { 'content-type': protobuf, accept: protobuf },
      body,
    });
  const send = (message: object) => post(encodeMessage('master.Call', protobuf, message));
  /** Removes empty lists, because protobuf does not encode them. */
  const withoutEmpty = (message: object): unknown =>
    JSON.parse(JSON.stringify(message), (_key, value) =>
      Array.isArray(value) && value.length === 0 ? undefined : value,
    );

  it('gets responses with the field numbers of Mesos', async () => {
    const { headers, body } = await post(Buffer.from('0801', 'hex'));
    expect([headers?.['content-type'], (body as Buffer).toString('hex')]).toEqual([protobuf, '080112020801']);
  });

  it('gets the same data as a JSON client', async () => {
    await scheduler.offer();
    const subjects =
      'STATE ROLES WEIGHTS QUOTA MASTER VERSION FLAGS METRICS LOGGING_LEVEL MAINTENANCE_STATUS';
    const calls = subjects.split(' ').map((subject): [string, object] => [`GET_${subject}`, {}]);
    for (const [type, part] of [...calls, ['LIST_FILES', { path: '/' }] as const]) {
      const name = type.toLowerCase();
      const { body } = await send({ type, [name]: part });
      const expected = withoutEmpty({ type, [name]: await call(type, part) });
      expect(decodeMessage('master.Response', protobuf, body as Buffer)).toEqual(expected);
    }
  });

  it('tears down a framework and receives FRAMEWORK_REMOVED', async () => {
    const events: unknown[] = [];
    const reader = new RecordReader();
    const closers: (() => void)[] = [];
    ((await send({ type: 'SUBSCRIBE' })).body as ResponseStream).connect({
      write: (record) =>
        void events.push(...reader.read(record).map((one) => decodeMessage('master.Event', protobuf, one))),
      end: () => {},
      onClose: (closed) => void closers.push(closed),
    });
    const id = { value: scheduler.id };
    expect((await send({ type: 'TEARDOWN', teardown: { framework_id: id } })).status).toBe(202);
    await mesos.cluster.until(() =>
      events.find((event) => JSON.stringify(event).includes('FRAMEWORK_REMOVED')),
    );
    expect(events[0]).toMatchObject({
      subscribed: { get_state: { get_tasks: { tasks: [{ name: 'shop.web' }] } } },
    });
    expect(events).toContainEqual({
      type: 'FRAMEWORK_REMOVED',
      framework_removed: { framework_info: expect.objectContaining({ id, name: 'fw' }) },
    });
    for (const closed of closers) closed();
  });
});
