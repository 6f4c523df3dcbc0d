// @module-tag ci
/** Tests node shutdown and drain: tasks terminate in order of priority band and are rescheduled elsewhere. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Event, Node, Task } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('shutdown');
const bands = { spare: 'best-effort', sums: 'batch', web: 'production' };

/** Each task takes about a second to terminate, so that the order is observable. */
const jobs = Object.entries(bands).map(([name, priorityClassName]) => ({
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name },
  spec: {
    type: 'Service',
    replicas: 1,
    priorityClassName,
    template: {
      spec: {
        terminationGracePeriodSeconds: 10,
        containers: [
          {
            name: 'main',
            command: ['sh', '-c', 'trap "sleep 1.2; exit 0" TERM; while :; do sleep 0.1; done'],
          },
        ],
      },
    },
  },
}));

beforeAll(async () => {
  await cluster.up('--nodes', '2');
  await cluster.succeed('cordon', 'n2');
  await cluster.gantry(['apply', '-f', '-'], {
    input: jobs.map((job) => JSON.stringify(job)).join('\n---\n'),
  });
  await everyJobRunsOn('n1');
  await cluster.succeed('uncordon', 'n2');
});
afterAll(() => cluster.remove());

async function tasks(): Promise<Task[]> {
  return (await cluster.json<{ items: Task[] }>('get', 'tasks')).items;
}

function everyJobRunsOn(node: string): Promise<unknown> {
  return eventually(`every job runs on ${node}`, async () => {
    const running = (await tasks()).filter(
      ({ spec, status }) => status.phase === 'Running' && spec.nodeName === node,
    );
    return new Set(running.map(({ spec }) => spec.job)).size === jobs.length;
  });
}

async function readiness(node: string): Promise<string | undefined> {
  const { status } = await cluster.json<Node>('get', 'node', node);
  const ready = conditionOf(status.conditions, 'Ready');
  return `${ready?.status} ${ready?.reason}`;
}

it('a node that shuts down becomes not ready and terminates its tasks band by band, which then run elsewhere', async () => {
  const agent = cluster.parts.parts['node-n1'];
  if (!agent) throw new Error('n1 has no agent');
  signal(agent, 'SIGPWR');
  await eventually('n1 says so', async () => (await readiness('n1')) === 'False NodeShutdown');
  await everyJobRunsOn('n2');
  await eventuallyPasses(async () => {
    const events = await cluster.json<{ items: Event[] }>(
      'get',
      'events',
      '--field-selector=reason=NodeShutdown',
    );
    const told = events.items.map(
      ({ lastTimestamp = '', involvedObject }) => `${lastTimestamp} ${involvedObject.name}`,
    );
    expect(told.sort().map((line) => line.split(' ')[1])).toEqual(['spare-0-0', 'sums-0-0', 'web-0-0']);
  });
  // The agent keeps running to report the shutdown. A restarted agent, as after a reboot, reports ready
  // again.
  expect(cluster.parts.parts['node-n1']?.pid).toBe(agent.pid);
  signal(agent, 'SIGTERM');
  await eventually('n1 is back', async () => (await readiness('n1')) === 'True AgentReady');
});

it('a drain also evicts tasks band by band', async () => {
  const { stdout } = await cluster.succeed('drain', 'n2', '--timeout', '180s');
  expect(stdout.split('\n').filter((line) => line.includes('evicted'))).toEqual(
    Object.entries(bands).map(([job, band]) =>
      expect.stringMatching(`^default/${job}-0-\\d evicted \\(${band}\\)$`),
    ),
  );
  expect(stdout).toContain('node/n2 drained');
  await everyJobRunsOn('n1');
});
