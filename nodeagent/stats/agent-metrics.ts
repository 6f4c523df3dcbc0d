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
    metric('gantry_agent_tasks', 'gauge', one(records.length), 'Number of tasks on the node.'),
    metric('gantry_agent_containers_running', 'gauge', one(running), 'Number of running containers.'),
    metric(
      'gantry_agent_container_restarts',
      'gauge',
      one(restarts),
      'Total restart count of the containers of the tasks on the node.',
    ),
    metric(
      'kubelet_node_name',
      'gauge',
      [[{ node: nodeName }, 1]],
      'Reports the name of the node in the "node" label. The value is always 1.',
    ),
    metric(
      'kubelet_running_pods',
      'gauge',
      one(runningTasks.length),
      'Number of tasks that have a running container.',
    ),
    metric(
      'kubelet_running_containers',
      'gauge',
      [
        [{ container_state: 'running' }, running],
        [{ container_state: 'created' }, count('waiting')],
        [{ container_state: 'exited' }, count('ended')],
      ],
      'Number of containers, by state.',
    ),
    metric(
      'kubelet_started_containers',
      'gauge',
      one(starts),
      'Total number of container starts across all tasks on the node.',
    ),
    metric(
      'process_cpu_seconds_total',
      'counter',
      one((user + system) / 1e6),
      'Total user and system CPU time of the node agent process, in seconds.',
    ),
    metric(
      'process_resident_memory_bytes',
      'gauge',
      one(process.memoryUsage.rss()),
      'Resident memory size in bytes.',
    ),
    metric(
      'process_start_time_seconds',
      'gauge',
      one(performance.timeOrigin / 1000),
      'Start time of the process, in seconds since the Unix epoch.',
    ),
  );
}
