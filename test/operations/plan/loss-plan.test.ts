import { afterEach, beforeEach, expect, it } from 'vitest';
import { PodDisruptionBudget, Task } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import { printLossPlan } from '../../../cli/plan/plan.ts';
import { planLoss } from '../../../operations/plan/loss-plan.ts';
import { SchedulerCluster } from '../../scheduler/scheduler-cluster.ts';

let cell: SchedulerCluster;
beforeEach(async () => {
  cell = await SchedulerCluster.open();
});
afterEach(() => cell.close());

it("a drain plan does not require a task's dynamically allocated host port on the new node", async () => {
  const { client } = cell.cluster;
  cell.startScheduler();
  const words = { job: 'web', ports: [{ containerPort: 80, hostPort: 0 }] };
  for (const at of [1, 2]) {
    await cell.createNode(`n${at}`);
    await cell.createTask(`web-${at}`, { ...words, nodeSelector: { 'kubernetes.io/hostname': `n${at}` } });
    await cell.cluster.until(() => cell.nodeOfTask(`web-${at}`));
  }
  const key = { namespace: 'default', name: 'web-1' };
  const { spec } = await client.get(Task, key);
  expect(spec.containers[0]?.ports?.[0]?.hostPort).toBeGreaterThan(0);
  await cell.createTask('free', words);
  await cell.cluster.until(() => cell.nodeOfTask('free'));
  const node = await cell.nodeOfTask('free');
  const drained = node === 'n1' ? 'n1' : 'n2';
  const { tasks } = await planLoss({ client, kind: 'drain', targets: [drained], onWarning: () => {} });
  expect(tasks.find(({ task }) => keyOf(task) === 'default/free')?.node).toBe(drained === 'n1' ? 'n2' : 'n1');
});

it('a drain plan names the PodDisruptionBudgets that would delay it', async () => {
  const { client } = cell.cluster;
  await cell.createNode('n1');
  cell.startScheduler();
  for (const name of ['db-0', 'db-1']) {
    await cell.createTask(name, { job: 'db', labels: { app: 'db' } });
    await cell.cluster.until(() => cell.nodeOfTask(name));
  }
  const budget = await client.create(PodDisruptionBudget, {
    metadata: { namespace: 'default', name: 'db' },
    spec: { maxUnavailable: 1, selector: { matchLabels: { app: 'db' } } },
  });
  const planned = async (kind: 'drain' | 'lose'): Promise<string> => {
    let said = '';
    const output = {
      out: (text: string) => void (said += text),
      err: () => {},
      isTerminal: false,
      colours: false,
    };
    expect(await printLossPlan({ client, kind, targets: ['n1'], json: false }, output)).toBe(2);
    return said;
  };
  expect(await planned('drain')).toContain(
    'poddisruptionbudget/db limits the disruption of 2 tasks on these nodes, and allows no evictions now',
  );
  await client.updateStatus(PodDisruptionBudget, {
    ...budget,
    status: { ...budget.status, disruptionsAllowed: 1 },
  });
  expect(await planned('drain')).toContain(
    'poddisruptionbudget/db limits the disruption of 2 tasks on these nodes, and allows evicting 1 at a time',
  );
  expect(await planned('lose')).not.toContain('poddisruptionbudget');
});
