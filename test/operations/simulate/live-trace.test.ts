/**
 * Tests `gantry sim --live` against the real API server and scheduler, with simulated nodes and a virtual
 * clock.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { poolLabel, simulatedLabel } from '../../../api/kinds/nodes/node-labels.ts';
import { Namespace, Node, NodePool, Task } from '../../../api/kinds/resources.ts';
import type { Draft } from '../../../client/client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { onClock } from '../../../cluster/testing/test-cluster.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { createSimulatedNodes, simulatedTasks } from '../../../nodeagent/simulated/simulated-nodes.ts';
import type { LiveSummary } from '../../../operations/simulate/live-meter.ts';
import { type LiveTraceOptions, runLiveTrace } from '../../../operations/simulate/live-trace.ts';
import { loads } from '../../../scheduler/sim/elastic/loads.ts';
import { SchedulerCluster } from '../../scheduler/scheduler-cluster.ts';

let cell: SchedulerCluster;
let runtime: ControllerRuntime;
let directory: string;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-live-'));
  cell = await SchedulerCluster.open();
  const { client, clock, random } = cell.cluster;
  await createSimulatedNodes(client, 1);
  cell.startScheduler();
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  void runtime.add(simulatedTasks).start();
  await cell.cluster.until(() => runtime.hasSynced);
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await cell.close();
  rmSync(directory, { recursive: true });
});

function fileWith(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

async function replay(
  lines: string | undefined,
  options: Partial<LiveTraceOptions> = {},
): Promise<LiveSummary> {
  const { client, clock } = cell.cluster;
  const trace = lines && { traceFile: fileWith('trace.csv', `arrival,cpu,memory,duration,count\n${lines}`) };
  const { signal } = new AbortController();
  const callbacks = { onStart: () => {}, onSummary: () => {} };
  return runLiveTrace({
    client,
    clock,
    signal,
    ...trace,
    cores: 4,
    seed: 1,
    speed: 60,
    ...callbacks,
    ...options,
  });
}

async function expectNothingLeft(): Promise<void> {
  const { client } = cell.cluster;
  expect((await client.list(Node)).items.map(({ metadata }) => metadata.name)).toEqual(['sim-1']);
  const own = (await client.list(Namespace)).items.filter(({ metadata }) => metadata.name.startsWith('sim-'));
  expect(own.filter(({ metadata }) => !metadata.deletionTimestamp)).toEqual([]);
}

it('tasks arrive on schedule and wait for capacity, and the nodes of the file exist only during the run', async () => {
  const nodesFile = fileWith('nodes.csv', 'name,cpu,memory\nlarge,64,64Gi\n');
  const summary = await onClock(
    cell.cluster.clock,
    replay('1000,60,1Gi,600,1\n1120,60,1Gi,60,1\n', { nodesFile }),
  );
  expect(summary).toMatchObject({ tasks: 2, placed: 2, endedEarly: 0, nodes: { most: 2, came: 0, went: 0 } });
  // The second task arrives after 2 s, and the first finishes after 10 s.
  expect(summary.waitingSeconds.max).toBeGreaterThan(5);
  expect(summary.waitingSeconds.max).toBeLessThan(15);
  await expectNothingLeft();
});

it('an interrupted run returns a partial summary and cleans up', async () => {
  const abort = new AbortController();
  const nodesFile = fileWith('nodes.csv', 'name,cpu,memory\na,1,1Gi\n');
  const summary = replay('0,1,1Gi,60,1\n86400,1,1Gi,60,1\n', { nodesFile, signal: abort.signal });
  await cell.cluster.until(async () => (await cell.cluster.client.list(Task)).items.length > 0);
  abort.abort();
  expect(await onClock(cell.cluster.clock, summary)).toMatchObject({ tasks: 1 });
  await expectNothingLeft();
});

it('a synthetic load needs no trace file', async () => {
  const summary = await onClock(
    cell.cluster.clock,
    replay(undefined, { load: 'batch', hours: 1, speed: 600 }),
  );
  const { length } = loads['batch work']({ hours: 1, cores: 4, seed: 1 });
  expect(length).toBeGreaterThan(5);
  expect(summary).toMatchObject({ tasks: length, placed: length });
  await expectNothingLeft();
});

it('with --failures, only the nodes of node pools fail', async () => {
  const { client, clock } = cell.cluster;
  const tenDays = (): Promise<LiveSummary> =>
    replay('0,1,1Gi,60,1\n864000,1,1Gi,60,1\n', { fails: true, speed: 200_000 });
  await expect(tenDays()).rejects.toThrow(/has no NodePool/);
  const program = { command: ['local-machine'] };
  const spec = { max: 1, template: { cpu: '1', memory: '1Gi' }, provision: program, release: program };
  await client.create(NodePool, { metadata: { name: 'extra' }, spec } as Draft<NodePool>);
  const labels = { [poolLabel]: 'extra', [simulatedLabel]: 'true' };
  await client.create(Node, { metadata: { name: 'extra-1', labels } });
  expect(await onClock(clock, tenDays())).toMatchObject({ nodes: { came: 0, went: 1 } });
  await expectNothingLeft();
});

it('refuses to run on a cluster that has a real node', async () => {
  await cell.cluster.client.create(Node, { metadata: { name: 'n1' } });
  await expect(replay('0,1,1Gi,60,1\n')).rejects.toThrow(/only simulated nodes/);
  expect((await cell.cluster.client.list(Task)).items).toEqual([]);
});
