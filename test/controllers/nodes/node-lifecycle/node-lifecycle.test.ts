// @module-tag ci
/**
 * Tests node loss against the real API server with short leases, from the last heartbeat to the replacement
 * of the task.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Job, Lease, Node, Task } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const template = { spec: { containers: [{ name: 'main', command: ['sleep', '1d'] }] } };

let plane: ControlPlane;
let heart: NodeJS.Timeout;
let beating: string[];

beforeEach(async () => {
  plane = await ControlPlane.start();
  beating = ['n1', 'n2', 'n3'];
  for (const name of beating) await plane.addNode(name, { leaseDurationSeconds: 2 });
  heart = setInterval(() => {
    for (const name of beating) plane.renewLease(name).catch(() => {});
  }, 300);
  plane.startControllers();
  const spec = { type: 'Service', replicas: 1, disconnect: { lostAfterSeconds: 1 }, template };
  await plane.client.create(Job, { metadata: { namespace: 'default', name: 'web' }, spec: spec as never });
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(['web-0-0']), patience);
  await plane.report(['web-0-0'], 'Running', 'n1');
});

afterEach(async () => {
  clearInterval(heart);
  await plane.stop();
});

test('an unreachable node is tainted and its task is replaced, and the taint is removed when it returns', async () => {
  beating = ['n2', 'n3'];
  await vi.waitFor(async () => {
    const node = await plane.client.get(Node, { name: 'n1' });
    expect(conditionOf(node.status.conditions, 'Ready')).toMatchObject({
      status: 'Unknown',
      reason: 'NodeStatusUnknown',
    });
    expect(node.spec.taints).toMatchObject([{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' }]);
  }, patience);
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(['web-0-0', 'web-0-1']), patience);
  const [lost] = await plane.tasks();
  expect(lost?.status).toMatchObject({ phase: 'Unknown', reason: 'NodeLost' });
  // The lost task keeps its resources on n1 until the node agent confirms that it has stopped.
  expect(lost?.metadata.deletionTimestamp).toBeDefined();
  beating = ['n1', 'n2', 'n3'];
  await vi.waitFor(async () => {
    expect((await plane.client.get(Node, { name: 'n1' })).spec.taints ?? []).toEqual([]);
  }, patience);
});

test('deleting a Node fences it: its task is removed immediately and recreated', async () => {
  const before = await plane.client.get(Task, { namespace: 'default', name: 'web-0-0' });
  beating = ['n2', 'n3'];
  await plane.client.delete(Node, { name: 'n1' });
  await vi.waitFor(async () => {
    const tasks = await plane.tasks();
    expect(tasks).toHaveLength(1);
    expect(tasks[0]?.metadata.uid).not.toBe(before.metadata.uid);
    expect(tasks[0]?.spec.nodeName).toBeUndefined();
  }, patience);
});

test('the Lease of a deleted node is removed unless its agent still renews it', async () => {
  beating = ['n1', 'n2'];
  for (const name of ['n2', 'n3']) await plane.client.delete(Node, { name });
  await vi.waitFor(async () => {
    const { items } = await plane.client.list(Lease, { namespace: 'kube-node-lease' });
    expect(items.map(({ metadata }) => metadata.name)).toEqual(['n1', 'n2']);
  }, patience);
});
