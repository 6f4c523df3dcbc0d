/**
 * Serves `GET /metrics/state` in the Prometheus text format. Yields to the event loop periodically so that
 * other requests are not blocked.
 */

import { type Labels, metricHeader } from '../../../lib/prometheus-text.ts';
import { type KindNames, names } from '../../kinds/names.ts';
import { splitKey } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { type Family, linesOf } from './family.ts';
import { nodeFamilies } from './node-families.ts';
import {
  claimFamilies,
  namespaceFamilies,
  probeFamilies,
  quotaFamilies,
  serviceFamilies,
  volumeFamilies,
} from './other-families.ts';
import { podFamilies } from './pod-families.ts';
import {
  autoscalerFamilies,
  batchJobFamilies,
  cronJobFamilies,
  daemonSetFamilies,
  deploymentFamilies,
  jobFamilies,
  replicaSetFamilies,
  statefulSetFamilies,
} from './workload-families.ts';

export const statePath = '/metrics/state';

interface KindMetrics {
  kind: KindNames;
  /** The metric label that holds the object's name. */
  label: string;
  families: readonly Family<never>[];
}

export const kindMetrics: readonly KindMetrics[] = [
  { kind: names.Task, label: 'pod', families: podFamilies },
  { kind: names.Node, label: 'node', families: nodeFamilies },
  { kind: names.Job, label: 'job_name', families: jobFamilies },
  { kind: names.Deployment, label: 'deployment', families: deploymentFamilies },
  { kind: names.ReplicaSet, label: 'replicaset', families: replicaSetFamilies },
  { kind: names.StatefulSet, label: 'statefulset', families: statefulSetFamilies },
  { kind: names.DaemonSet, label: 'daemonset', families: daemonSetFamilies },
  { kind: names.BatchJob, label: 'job_name', families: batchJobFamilies },
  { kind: names.BatchCronJob, label: 'cronjob', families: cronJobFamilies },
  { kind: names.HorizontalPodAutoscaler, label: 'horizontalpodautoscaler', families: autoscalerFamilies },
  { kind: names.Namespace, label: 'namespace', families: namespaceFamilies },
  { kind: names.PersistentVolumeClaim, label: 'persistentvolumeclaim', families: claimFamilies },
  { kind: names.PersistentVolume, label: 'persistentvolume', families: volumeFamilies },
  { kind: names.Service, label: 'service', families: serviceFamilies },
  { kind: names.Probe, label: 'probe', families: probeFamilies },
  { kind: names.ResourceQuota, label: 'resourcequota', families: quotaFamilies },
];

/** Returns the labels that identify an object in all of its series. */
export function objectLabels(
  { kind, label }: Omit<KindMetrics, 'families'>,
  key: string,
  uid?: string,
): Labels {
  const { namespace, name } = splitKey(key);
  return {
    ...(namespace === undefined ? {} : { namespace }),
    [label]: name,
    ...(kind === names.Task ? { uid } : {}),
  };
}

const objectsAtOnce = 100;

export async function* stateMetrics(cache: Pick<WatchCache, 'kind'>): AsyncGenerator<Buffer> {
  for (const { kind, label, families } of kindMetrics) {
    // Buffer the text per family, because Prometheus requires all series of a family to be contiguous.
    const texts = families.map(() => '');
    let count = 0;
    for (const cached of [...cache.kind(kind).list()]) {
      const object = cached.parse() as never;
      const { uid } = (object as { metadata: { uid?: string } }).metadata;
      const common = objectLabels({ kind, label }, cached.key, uid);
      for (const [at, family] of families.entries()) texts[at] += linesOf(family, object, common);
      if (++count % objectsAtOnce === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    for (const [at, family] of families.entries())
      if (texts[at]) yield Buffer.from(metricHeader(family.name, family.type, family.help) + texts[at]);
  }
}
