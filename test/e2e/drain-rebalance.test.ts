// @module-tag ci
/**
 * Checks that a service moves off a drained node without downtime: every request of a continuous client
 * succeeds.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('moves');

const shop = [
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'shop' },
    spec: { selector: { app: 'shop' }, ports: [{ port: 80, targetPort: 'http' }] },
  },
  {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name: 'shop' },
    spec: {
      type: 'Service',
      replicas: 1,
      update: { maxSurge: 1 },
      disruption: { maxUnavailable: 0 },
      template: {
        // `kubectl drain` cannot request a replacement before eviction, so this annotation does.
        metadata: { labels: { app: 'shop' }, annotations: { 'gantry.dev/stand-in': 'first' } },
        spec: {
          terminationGracePeriodSeconds: 2,
          containers: [
            {
              name: 'main',
              image: 'busybox',
              command: [
                'sh',
                '-c',
                'mkdir -p /www && date > /www/index.html && exec httpd -f -p "$PORT" -h /www',
              ],
              ports: [{ name: 'http', containerPort: 80, hostPort: 0 }],
              readinessProbe: { httpGet: { path: '/', port: 'http' }, periodSeconds: 1, timeoutSeconds: 30 },
            },
          ],
        },
      },
    },
  },
];

/** The client job. It runs on a node that is never drained. */
const visitor = {
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'visitor' },
  spec: {
    type: 'Service',
    template: {
      spec: {
        terminationGracePeriodSeconds: 0,
        nodeSelector: { 'kubernetes.io/hostname': 'n1' },
        containers: [
          {
            name: 'main',
            image: 'busybox',
            command: [
              'sh',
              '-c',
              'while sleep 0.05; do wget -q -O /dev/null http://shop/ && echo served || echo refused; done',
            ],
          },
        ],
      },
    },
  },
};

async function apply(...items: object[]): Promise<void> {
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  expect(await cluster.gantry(['apply', '-f', '-'], { input })).toMatchObject({ exitCode: 0 });
}

async function shopTasks(): Promise<Task[]> {
  return (await cluster.json<{ items: Task[] }>('get', 'tasks', '-l', 'gantry.dev/job=shop')).items;
}

async function shopTask(): Promise<Task> {
  const items = await shopTasks();
  expect(items).toHaveLength(1);
  return items[0]!;
}

async function answers(): Promise<{ served: number; refused: number }> {
  const { stdout } = await cluster.succeed('logs', 'job/visitor', '--tail', '100000');
  const count = (word: string): number => stdout.split('\n').filter((text) => text.endsWith(word)).length;
  return { served: count('served'), refused: count('refused') };
}

beforeAll(async () => {
  await cluster.up('--nodes', '3');
  await cluster.succeed('cordon', 'n1');
  await apply(...shop);
  await cluster.succeed('wait', 'job/shop', '--for=jsonpath={.status.readyReplicas}=1', '--timeout=180s');
  await cluster.succeed('uncordon', 'n1');
  await apply(visitor);
  await eventuallyPasses(async () => expect((await answers()).served).toBeGreaterThan(5));
});
afterAll(async () => {
  await cluster.remove();
  expect(cluster.traces()).toEqual([]);
});

it.each(['gantry', 'kubectl'])(
  '%s drain moves a single-task service without a failed request',
  async (by) => {
    await cluster.succeed('cordon', 'n1');
    const { metadata, spec } = await shopTask();
    const node = spec.nodeName ?? '';
    const before = await answers();
    const drained =
      by === 'gantry'
        ? await cluster.gantry(['drain', node, '--timeout', '180s'])
        : await cluster.kubectl('drain', node, '--timeout=180s', '--ignore-daemonsets');
    expect(drained).toMatchObject({ exitCode: 0 });
    const moved = await shopTask();
    expect(moved.metadata.uid).not.toBe(metadata.uid);
    expect(moved.spec.nodeName).not.toBe(node);
    await eventuallyPasses(async () => expect((await answers()).served).toBeGreaterThan(before.served + 20));
    expect((await answers()).refused).toBe(before.refused);
    await cluster.succeed('uncordon', node);
  },
);

it('rebalance spreads a service over newly available nodes without a failed request', async () => {
  const { spec } = await shopTask();
  const others = ['n1', 'n2', 'n3'].filter((name) => name !== spec.nodeName);
  await cluster.succeed('cordon', ...others);
  await cluster.succeed('scale', 'job/shop', '--replicas', '2');
  await cluster.succeed('wait', 'job/shop', '--for=jsonpath={.status.readyReplicas}=2', '--timeout=180s');
  await cluster.succeed('uncordon', ...others);
  const before = await answers();
  await cluster.succeed('rebalance');
  // The task that moved may still be terminating.
  const serving = (await shopTasks()).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const nodes = serving.map((task) => task.spec.nodeName);
  expect(nodes).toHaveLength(2);
  expect(new Set(nodes).size).toBe(2);
  expect((await answers()).refused).toBe(before.refused);
  expect((await cluster.succeed('rebalance')).stdout).toContain('moving tasks would not improve placement');
});
