/** What a simulated agent reports besides its lease: its node's status, and its tasks' usage. */
import { Node, Task } from '../../../api/kinds/resources.ts';
import { type KubeObject, timestamp } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { systemRandom } from '../../../lib/random.ts';
import { heartbeatMs } from '../../../nodeagent/node/node-status.ts';
import { UsageBudget } from '../../../nodeagent/stats/usage-budget.ts';

export interface ReportingNode {
  client: Client;
  name: string;
  /** The port at which the node serves `summaryOf`. */
  port: number;
  tasks: () => readonly Task[];
  usageGapMs: () => number;
}

/** A real agent reports one task's usage at most this often. Here, every task's usage keeps changing. */
const taskGapMs = 60_000;
const conditionTypes = ['Ready', 'MemoryPressure', 'DiskPressure', 'PIDPressure'];

export function reportLoops({ client, name, port, tasks, usageGapMs }: ReportingNode): Loop[] {
  const budget = new UsageBudget(systemRandom.next());
  const reportUsage = async (): Promise<void> => {
    const nowMs = systemClock.now();
    const due = tasks()
      .filter(({ status }) => !(nowMs - Date.parse(status.usage?.time ?? '') < taskGapMs))
      .map((task) => ({ task }));
    for (const { task } of budget.take(due, usageGapMs(), nowMs)) {
      const used = { cpu: '50m', memory: '200Mi' };
      const usage = {
        time: timestamp(nowMs),
        windowSeconds: 300,
        p50: used,
        p95: used,
        p99: used,
        peak: used,
      };
      await client.updateStatus(Task, { ...task, status: { ...task.status, usage } });
    }
  };
  const reportStatus = async (): Promise<number> => {
    const lastHeartbeatTime = timestamp(systemClock.now());
    const status = {
      conditions: conditionTypes.map((type) => ({
        type,
        status: type === 'Ready' ? 'True' : 'False',
        lastHeartbeatTime,
      })),
      addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
      daemonEndpoints: { kubeletEndpoint: { Port: port } },
    };
    await client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
    // Spread the heartbeats, as if the agents had started at different times.
    return heartbeatMs * (statusLoop.turns === 0 ? systemRandom.next() : 1);
  };
  const statusLoop: Loop = new Loop({
    name: 'node-status',
    step: reportStatus,
    intervalMs: heartbeatMs,
    logger: silentLogger,
  });
  return [
    statusLoop,
    new Loop({ name: 'usage', step: reportUsage, intervalMs: 10_000, logger: silentLogger }),
  ];
}

/** Returns the response to GET /stats/summary, with a real agent's fields for CPU and memory. */
export function summaryOf(nodeName: string, tasks: readonly KubeObject[]): string {
  const time = timestamp(systemClock.now());
  const used = {
    startTime: time,
    cpu: { time, usageNanoCores: 5e7, windowMs: 10_000, usageCoreNanoSeconds: 5e12 },
    memory: { time, usageBytes: 3e8, workingSetBytes: 2e8, rssBytes: 1e8 },
  };
  const rest = JSON.stringify({ containers: [{ name: 'main', ...used }], ...used }).slice(1);
  const pods = tasks.map(
    ({ metadata: { name, namespace, uid } }) =>
      `{"podRef":${JSON.stringify({ name, namespace, uid })},${rest}`,
  );
  return `{"node":${JSON.stringify({ nodeName, ...used })},"pods":[${pods}]}`;
}
