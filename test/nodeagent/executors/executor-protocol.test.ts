import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { endText, isHeldBy } from '../../../client/transport/socket-owner.ts';
import { callProblem } from '../../../nodeagent/executors/call-checks.ts';
import { delegatedStatus } from '../../../nodeagent/executors/delegated-status.ts';
import { newDelegatedTask } from '../../../nodeagent/executors/delegated-task.ts';
import { endpointFor } from '../../../nodeagent/executors/endpoint.ts';
import { executorVariables } from '../../../nodeagent/executors/executor-environment.ts';
import { withTaskResources } from '../../../nodeagent/executors/executor-resources.ts';
import { MessageBox } from '../../../nodeagent/executors/message-box.ts';
import { container, record, task } from '../../kit/nodeagent-objects.ts';
import { linux, needs } from '../../kit/prerequisites.ts';

const ids = { executor_id: { value: 'e' }, framework_id: { value: 'f' } };
const status = {
  task_id: { value: 't' },
  state: 'TASK_RUNNING' as const,
  source: 'SOURCE_EXECUTOR' as const,
  uuid: Buffer.alloc(16).toString('base64'),
};

describe('an executor API call', () => {
  const problem = (call: object) => callProblem({ ...ids, ...call }, { executorId: 'e', frameworkId: 'f' });

  it('is accepted when it has the required fields', () => {
    for (const call of [
      { type: 'SUBSCRIBE' },
      { type: 'UPDATE', update: { status } },
      { type: 'MESSAGE', message: { data: '' } },
      { type: 'HEARTBEAT' },
    ])
      expect(problem(call)).toBeUndefined();
  });

  it.each([
    [{}, /'type'/],
    [{ type: 'SUBSCRIBE', executor_id: { value: 'other' } }, /'executor_id' to be e/],
    [{ type: 'UPDATE' }, /'update'/],
    [{ type: 'UPDATE', update: { status: { ...status, uuid: 'AAAA' } } }, /16 bytes/],
    [{ type: 'UPDATE', update: { status: { ...status, source: 'SOURCE_MASTER' } } }, /SOURCE_EXECUTOR/],
    [{ type: 'UPDATE', update: { status: { ...status, state: 'TASK_STAGING' } } }, /only the agent reports/],
    [
      { type: 'UPDATE', update: { status: { ...status, data: 'A'.repeat(600_000) } } },
      /exceeds the maximum size/,
    ],
    [{ type: 'MESSAGE' }, /'message'/],
    [{ type: 'LAUNCH' }, /Unknown/],
  ])('%j is rejected', (call, why) => {
    expect(problem(call)).toMatch(why);
  });
});

it("an executor's resources grow by those of its tasks, with limits only where it has its own", () => {
  const own = { requests: { cpu: '100m', memory: '32Mi' }, limits: { memory: '32Mi' } };
  const executor = task({ spec: { containers: [container({ resources: own })] } });
  const guest = task({
    spec: {
      containers: [
        container({ resources: { requests: { cpu: '1', memory: '64Mi' }, limits: { cpu: '2' } } }),
      ],
    },
  });
  expect(withTaskResources(executor, [guest, guest]).spec.containers[0]?.resources).toEqual({
    requests: { cpu: '2100m', memory: '160Mi' },
    limits: { memory: '160Mi', pids: '3072' },
  });
  expect(withTaskResources(executor, [])).toBe(executor);
});

it('each executor on a machine gets its own loopback address', () => {
  const addresses = ['a', 'b', 'c'].map((uid) => endpointFor(uid, 0));
  expect(new Set(addresses.map(({ address }) => address)).size).toBe(3);
  for (const { address, port } of addresses)
    expect(`${address}:${port}`).toMatch(/^127\.\d+\.\d+\.\d+:5051$/);
});

it("only executors get the agent's endpoint in their environment", () => {
  const executorOf = { framework: '{"id":{"value":"f"}}', info: '{"executor_id":{"value":"e"}}' };
  const endpoint = { address: '127.130.0.1', port: 5051, token: 'secret' };
  const place = { node: 'n1', directory: '/sandbox' };
  expect(
    executorVariables(record(task({ spec: { executorOf } }), { executor: endpoint }), place),
  ).toMatchObject({
    MESOS_FRAMEWORK_ID: 'f',
    MESOS_EXECUTOR_ID: 'e',
    MESOS_SANDBOX: '/sandbox',
    MESOS_AGENT_ENDPOINT: '127.130.0.1:5051',
    MESOS_SLAVE_PID: 'slave(1)@127.130.0.1:5051',
    MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD: '30secs',
  });
  expect(executorVariables(record(), place)).toEqual({});
});

it("an executor's status updates determine its task's status", () => {
  const handed = newDelegatedTask(task({ spec: { executor: { task: 'e', info: '{}' } } }), 0);
  const of = (said: object[]) =>
    delegatedStatus({ ...handed, said: said as never }, { phase: 'Pending' }, { address: 'a', nowMs: 0 });
  expect(of([])).toMatchObject({ phase: 'Pending' });
  expect(of([status])).toMatchObject({ phase: 'Running', containerStatuses: [{ ready: true }] });
  expect(of([{ ...status, state: 'TASK_FINISHED' }])).toMatchObject({ phase: 'Succeeded' });
  expect(of([{ ...status, state: 'TASK_KILLED', message: 'asked for' }])).toMatchObject({
    phase: 'Failed',
    reason: 'Killed',
    message: 'asked for',
  });
});

it('the latest listener receives messages, including those queued before it subscribed', () => {
  const box = new MessageBox();
  const heard: string[] = [];
  box.put('early');
  const end = box.listen((data) => heard.push(data));
  box.put('now');
  end();
  box.put('later');
  box.listen((data) => heard.push(data));
  expect(heard).toEqual(['early', 'now', 'later']);
});

describe('the peer of a connection', () => {
  it('is formatted as in /proc/net/tcp', () => {
    expect(endText('127.0.0.1', 5051)).toBe('0100007F:13BB');
    expect(endText('::ffff:127.0.0.1', 80)).toBe('0100007F:0050');
  });

  it('is attributed to the process that opened the connection', needs(linux), async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const accepted = new Promise<import('node:net').Socket>((resolve) => server.once('connection', resolve));
    const socket = connect(port, '127.0.0.1');
    const other = await accepted;
    expect(await isHeldBy([process.pid], other)).toBe(true);
    expect(await isHeldBy([process.ppid], other)).toBe(false);
    socket.destroy();
    other.destroy();
    await new Promise((resolve) => server.close(resolve));
  });
});
