/**
 * Serves `GET /metrics/state` in the Prometheus text format. Yields to the event loop periodically so that
 * other requests are not blocked.
 */

import { deflateRawSync } from 'node:zlib';
import { decompressSync, storedRecord } from '../../../lib/bounded-decompression.ts';
import { nextTurn } from '../../../lib/in-turns.ts';
import { type Labels, metricHeader } from '../../../lib/prometheus-text.ts';
import { type KindNames, names } from '../../kinds/names.ts';
import { splitKey } from '../../meta/object-meta.ts';
import type { CachedObject } from '../objects/cached-object.ts';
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

const objectsAtOnce = 250;

export async function* stateMetrics(cache: Pick<WatchCache, 'kind'>): AsyncGenerator<Buffer> {
  for (const metrics of kindMetrics) {
    const objects = [...cache.kind(metrics.kind).list()];
    // Prometheus requires all series of a family to be contiguous, so buffer the text of each family. The buffers are
    // compressed, because the text takes several kilobytes per Pod.
    const pieces = metrics.families.map((): Buffer[] => []);
    for (let from = 0; from < objects.length; from += objectsAtOnce) {
      for (const [at, text] of textsOf(metrics, objects.slice(from, from + objectsAtOnce)).entries())
        if (text) pieces[at]!.push(Buffer.from(deflateRawSync(text, { level: 1 })));
      await nextTurn();
    }
    for (const [at, { name, type, help }] of metrics.families.entries()) {
      if (pieces[at]!.length > 0) yield Buffer.from(metricHeader(name, type, help));
      for (const piece of pieces[at]!) yield decompressSync('inflateRaw', piece, storedRecord);
    }
  }
}

/** Returns the series of these objects, as one text for each family. */
function textsOf(metrics: KindMetrics, objects: readonly CachedObject[]): string[] {
  const texts = metrics.families.map(() => '');
  for (const cached of objects) {
    const object = cached.parse();
    const common = objectLabels(metrics, cached.key, object.metadata.uid);
    for (const [at, family] of metrics.families.entries())
      texts[at] += linesOf(family, object as never, common);
  }
  return texts;
}
