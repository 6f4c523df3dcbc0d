/**
 * Tests `gantry rebalance` with the production scheduler, job controller and API server. The simulated nodes
 * start and stop tasks immediately.
 */

import { afterEach, beforeEach, expect, it } from 'vitest';
import { Job, Node, Task } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { rebalanceAndReport } from '../../../cli/plan/rebalance.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { jobController } from '../../../controllers/workloads/job/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { SchedulerCluster } from '../../scheduler/scheduler-cluster.ts';

const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };

let cell: SchedulerCluster;
let runtime: ControllerRuntime;
beforeEach(async () => {
  cell = await SchedulerCluster.open();
  const { clock, random } = cell.cluster;
  const client = cell.cluster.clientAs(controllers);
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  runtime.add(jobController());
  const running = runtime.start();
  await cell.cluster.until(() => runtime.hasSynced);
  await running;
  cell.startScheduler();
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await cell.close();
});

/** Simulates one sync of all node agents. Tasks on the node `broken` never start. */
async function runNodes(broken = ''): Promise<Task[]> {
  const { client, clock } = cell.cluster;
  const { items } = await client.list(Task);
  for (const { metadata, spec, status } of items) {
    if (metadata.deletionTimestamp !== undefined) await cell.cluster.endTasks(metadata.name);
    if (spec.nodeName === undefined || spec.nodeName === broken || status.phase === 'Running') continue;
    const lastTransitionTime = timestamp(clock.now());
    const conditions = [...(status.conditions ?? []), { type: 'Ready', status: 'True', lastTransitionTime }];
    const body = { status: { phase: 'Running', conditions } };
    await client.patch(Task, metadata, { type: 'merge', body }, { subresource: 'status' });
  }
  return items;
}

const ready = (tasks: readonly Task[]): number =>
  tasks.filter(({ metadata, status }) => !metadata.deletionTimestamp && status.phase === 'Running').length;

/** Runs both replicas of a service on n1, then adds an empty node n2. */
async function serveTogether(maxSurge = 1): Promise<void> {
  const { client } = cell.cluster;
  await cell.createNode('n1');
  await client.create(Job, {
    metadata: { namespace: 'default', name: 'web' },
    spec: {
      type: 'Service',
      replicas: 2,
      update: { maxSurge, progressDeadlineSeconds: 10 },
      disruption: { maxUnavailable: 0 },
      template: { spec: { containers: [{ name: 'main', command: ['true'] }] } },
    },
  });
  await cell.cluster.until(async () => {
    await runNodes();
    return (await client.get(Job, { namespace: 'default', name: 'web' })).status.readyReplicas === 2;
  });
  await cell.createNode('n2');
}

async function run(broken = ''): Promise<{ code: number; out: string; err: string; fewest: number }> {
  const { client, clock } = cell.cluster;
  const told = { out: '', err: '' };
  const output = {
    out: (text: string) => void (told.out += text),
    err: (text: string) => void (told.err += text),
    isTerminal: false,
    colours: false,
  };
  const { signal } = new AbortController();
  const limits = {
    objectives: ['room', 'spread'] as const,
    atMost: 10,
    allowGaps: false,
    timeoutMs: 900_000,
  };
  let code: number | undefined;
  void rebalanceAndReport({ client, clock, signal, ...limits }, output).then((result) => (code = result));
  let fewest = Number.POSITIVE_INFINITY;
  await cell.cluster.until(async () => {
    fewest = Math.min(fewest, ready(await runNodes(broken)));
    return code !== undefined;
  });
  return { ...told, code: code!, fewest };
}

it('spreads a service while keeping all its replicas ready, and finds no moves on a second run', async () => {
  await serveTogether();
  const { code, out, fewest } = await run();
  expect(out).toMatch(
    /^default\/web-0-0 moved from n1 to n2 in \d+ s: job\/web has 2 of its 2 tasks on n1; the move reduces this to 1\n1 move \(room, spread\)\n$/,
  );
  expect({ code, fewest }).toEqual({ code: 0, fewest: 2 });
  expect(await run()).toMatchObject({
    code: 0,
    out: 'nothing to move: moving tasks would not improve placement for the objectives room, spread (see --for)\n',
  });
});

it('abandons and reports a move whose replacement never becomes ready', async () => {
  await serveTogether();
  const { code, out, err, fewest } = await run('n2');
  expect(out).toBe('0 moves (room, spread)\n');
  expect(err).toContain(
    "default/web-0-0 stays on n1: its replacement did not become ready within --timeout or the job's progress deadline\n",
  );
  expect({ code, fewest }).toEqual({ code: 1, fewest: 2 });
});

it('finds no moves if the only other node has been deleted', async () => {
  await serveTogether();
  await cell.cluster.client.delete(Node, { name: 'n2' });
  expect(await run()).toMatchObject({
    code: 0,
    out: 'nothing to move: moving tasks would not improve placement for the objectives room, spread (see --for)\n',
  });
});

it('reports a service that would benefit from a move but has maxSurge 0', async () => {
  await serveTogether(0);
  expect(await run()).toMatchObject({
    code: 0,
    out:
      '0 moves (room, spread)\n' +
      'moving the tasks of job default/web causes downtime, because spec.update.maxSurge is 0; pass --allow-gaps to move them anyway. Benefit of moving them: job/web has 2 of its 2 tasks on n1; the move reduces this to 1\n',
  });
});
