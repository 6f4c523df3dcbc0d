/**
 * Renders the agent's own Prometheus metrics (GET /metrics), including kubelet-compatible names. Has no side
 * effects.
 */

import { joinMetrics, metric } from '../../lib/prometheus-text.ts';
import type { ContainerRecord, TaskRecord } from '../task/task-record.ts';

export function agentMetrics(nodeName: string, records: readonly TaskRecord[]): string {
  const containers = records.flatMap((record) => record.containers);
  const count = (state: ContainerRecord['life']['state']): number =>
    containers.filter(({ life }) => life.state === state).length;
  const running = count('running');
  const runningTasks = records.filter((record) =>
    record.containers.some(({ life }) => life.state === 'running'),
  );
  const restarts = containers.reduce((sum, { restartCount }) => sum + restartCount, 0);
  const starts = containers.reduce((sum, container) => sum + container.starts, 0);
  const { user, system } = process.cpuUsage();
  const one = (value: number) => [[{}, value]] as const;
  return joinMetrics(
    metric('gantry_agent_tasks', 'gauge', one(records.length)),
    metric('gantry_agent_containers_running', 'gauge', one(running)),
    metric('gantry_agent_container_restarts', 'gauge', one(restarts)),
    metric('kubelet_node_name', 'gauge', [[{ node: nodeName }, 1]]),
    metric('kubelet_running_pods', 'gauge', one(runningTasks.length)),
    metric('kubelet_running_containers', 'gauge', [
      [{ container_state: 'running' }, running],
      [{ container_state: 'created' }, count('waiting')],
      [{ container_state: 'exited' }, count('ended')],
    ]),
    metric('kubelet_started_containers', 'gauge', one(starts)),
    metric('process_cpu_seconds_total', 'counter', one((user + system) / 1e6)),
    metric('process_resident_memory_bytes', 'gauge', one(process.memoryUsage.rss())),
    metric('process_start_time_seconds', 'gauge', one(performance.timeOrigin / 1000)),
  );
}
