/** Dynamic host ports, which the server allocates when it binds a task. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { dynamicHostPorts, isDynamicHostPort } from '../../../../api/kinds/tasks/task-request.ts';
import { readAllocation } from '../../../../api/server/writes/allocation.ts';
import { addNode, nodeUser, TestServer, tasks } from '../test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  for (const node of ['n1', 'n2']) await addNode(server, node, { cpu: '64', memory: '64Gi', pods: '200' });
});
afterAll(() => server.close());

interface TaskOptions {
  name: string;
  node?: string;
  attempt?: number;
  ports?: object[];
}

/** Creates and binds a task, and returns its host ports. */
async function portsOf({
  name,
  node = 'n1',
  attempt = 0,
  ports = [{ containerPort: 80, hostPort: 0 }],
}: TaskOptions) {
  const spec = { job: 'web', attempt, containers: [{ name: 'main', command: ['true'], ports }] };
  const { status } = await server.post(tasks, { metadata: { name }, spec });
  expect(status).toBe(201);
  const binding = { metadata: { name }, target: { kind: 'Node', name: node } };
  const { body } = await server.post(`${tasks}/${name}/binding`, binding);
  expect(body.message).toBeUndefined();
  const { body: bound } = await server.get(`${tasks}/${name}`);
  return bound.spec.containers[0].ports.map(({ hostPort }: { hostPort: number }) => hostPort);
}

describe('a dynamic host port', () => {
  test('is in the dynamic range, unique on its node and stored in the allocation record', async () => {
    const names = Array.from({ length: 20 }, (_, index) => `w${index}`);
    const ports = (await Promise.all(names.map((name) => portsOf({ name })))).flat();
    expect(new Set(ports).size).toBe(20);
    expect(ports.every(isDynamicHostPort)).toBe(true);
    const { kv } = await server.store.get('/registry/allocations/n1');
    expect(readAllocation(kv).tasks['default/w0']?.ports).toEqual([`TCP/${ports[0]}`]);
  });

  test('is reused for tasks of the same job, and changes with the next attempt', async () => {
    const [first] = await portsOf({ name: 'a0', node: 'n2' });
    await server.delete(`${tasks}/a0?gracePeriodSeconds=0`, undefined, { user: nodeUser('n2') });
    expect(await portsOf({ name: 'a1', node: 'n2' })).toEqual([first]);
    expect(await portsOf({ name: 'a2', node: 'n2', attempt: 1 })).not.toEqual([first]);
  });

  test('differs between nodes that run plain processes, because they may share a machine', async () => {
    const conditions = [{ type: 'Unconfined', status: 'True', reason: 'PlainProcesses' }];
    const names = ['p1', 'p2', 'p3'];
    for (const node of names) {
      await addNode(server, node, { cpu: '64', memory: '64Gi', pods: '200' });
      const body = { status: { conditions } };
      await server.mergePatch(`/api/v1/nodes/${node}/status`, body);
    }
    const ports = (await Promise.all(names.map((node) => portsOf({ name: `on-${node}`, node })))).flat();
    expect(new Set(ports).size).toBe(3);
  });

  test('is distinct for each port of a task, works for UDP and leaves fixed ports unchanged', async () => {
    const ports = [
      { containerPort: 80, hostPort: 0 },
      { containerPort: 81, hostPort: 0 },
      { containerPort: 53, hostPort: 0, protocol: 'UDP' },
      { containerPort: 9000 },
      { containerPort: 82, hostPort: 9001 },
    ];
    const [first, second, udp, plain, fixed] = await portsOf({ name: 'several', node: 'n2', ports });
    expect(first).not.toBe(second);
    expect(isDynamicHostPort(udp)).toBe(true);
    expect([plain, fixed]).toEqual([undefined, 9001]);
  });

  test('cannot be allocated when the whole range is in use', async () => {
    await addNode(server, 'full', { cpu: '64', memory: '64Gi', pods: '200' });
    const ports = Array.from(
      { length: dynamicHostPorts.count },
      (_, at) => `TCP/${dynamicHostPorts.first + at}`,
    );
    const record = { alike: [{ held: { requests: {}, ports }, tasks: ['default/other'] }] };
    await server.store.transact({
      compares: [],
      operations: [
        { type: 'put', key: '/registry/allocations/full', value: Buffer.from(JSON.stringify(record)) },
      ],
    });
    const spec = {
      containers: [{ name: 'main', command: ['true'], ports: [{ containerPort: 80, hostPort: 0 }] }],
    };
    await server.post(tasks, { metadata: { name: 'late' }, spec });
    const binding = { metadata: { name: 'late' }, target: { kind: 'Node', name: 'full' } };
    const { status, body } = await server.post(`${tasks}/late/binding`, binding);
    expect(status).toBe(409);
    expect(body.message).toContain('all host ports that can be assigned automatically are in use');
  });
});
