/** Computes the Mesos metrics that can be derived from the cluster's state. */
import { sumAmounts } from '../../api/meta/quantity.ts';
import { scalarsOf } from '../../client/mesos/amounts.ts';
import type { ClusterState } from './cluster-state.ts';
import { taskCounts } from './legacy-state.ts';

export function metricsOf(state: ClusterState, uptimeSeconds: number): Record<string, number> {
  const { agents, frameworks, tasks } = state;
  const active = frameworks.filter(({ isConnected }) => isConnected).length;
  const open = agents.filter(({ isActive }) => isActive).length;
  const counts = Object.entries(taskCounts(tasks)).map(([name, count]) => [
    `master/tasks_${name.slice('TASK_'.length).toLowerCase()}`,
    count as number,
  ]);
  return {
    'master/elected': 1,
    'master/uptime_secs': uptimeSeconds,
    'master/slaves_active': open,
    'master/slaves_inactive': agents.length - open,
    'master/slaves_connected': agents.length,
    'master/slaves_disconnected': 0,
    'master/frameworks_active': active,
    'master/frameworks_connected': active,
    'master/frameworks_inactive': frameworks.length - active,
    'master/frameworks_disconnected': frameworks.length - active,
    'master/outstanding_offers': frameworks.reduce((sum, { offers }) => sum + offers.length, 0),
    ...Object.fromEntries(counts),
    ...resourceMetrics(state),
  };
}

function resourceMetrics({ agents }: ClusterState): Record<string, number> {
  const totals = scalarsOf(sumAmounts(agents.map(({ room }) => room.total)));
  const used = new Map(
    scalarsOf(sumAmounts(agents.map((agent) => agent.used))).map(({ name, scalar }) => [
      name,
      scalar?.value ?? 0,
    ]),
  );
  const metrics: Record<string, number> = {};
  for (const { name, scalar } of totals) {
    const [total, taken] = [scalar?.value ?? 0, used.get(name) ?? 0];
    metrics[`master/${name}_total`] = total;
    metrics[`master/${name}_used`] = taken;
    metrics[`master/${name}_percent`] = taken / total;
  }
  return metrics;
}
