/** Renders the kubelet's probe metrics (GET /metrics/probes) as Prometheus text. Pure functions. */
import { metric } from '../../lib/prometheus-text.ts';
import type { ProbeCount } from '../probes/task-probes.ts';
import type { TaskRecord } from '../task/task-record.ts';

export interface TaskProbeCounts {
  record: TaskRecord;
  counts: readonly ProbeCount[];
}

const probeTypes = { startup: 'Startup', liveness: 'Liveness', readiness: 'Readiness' };

export function probeMetrics(tasks: readonly TaskProbeCounts[]): string {
  const samples = tasks.flatMap(({ record: { uid, task }, counts }) => {
    const { namespace, name: pod } = task.metadata;
    return counts.map(
      ({ container, kind, result, count }) =>
        [{ container, namespace, pod, pod_uid: uid, probe_type: probeTypes[kind], result }, count] as const,
    );
  });
  return metric(
    'prober_probe_total',
    'counter',
    samples,
    'Number of probes since the agent started, by result: successful, failed or unknown.',
  );
}
