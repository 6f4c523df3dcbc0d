/** Attributes the requests in the proxies' reports to Ingresses, routes, Services and jobs. */
import { isKind, taskLabels } from '../../../api/kinds/health/related.ts';
import {
  slotMs,
  type TrafficSeries,
  type TrafficSlot,
} from '../../../api/kinds/networking/traffic-report.ts';
import { Job, type Resource, Service, Task } from '../../../api/kinds/resources.ts';
import { resourcesWith } from '../../../api/kinds/resources-by-trait.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Caches } from '../../../client/controller.ts';
import type { Evidence } from './decide.ts';

export const routeKinds: readonly Resource<KubeObject>[] = resourcesWith(
  ({ network }) => network?.forwards === 'HTTP' || network?.forwards === 'gRPC',
);

/** Returns the evidence for each object that had requests, and for each of `failing`. */
export function gatherEvidence(
  series: readonly TrafficSeries[],
  { cache, failing, nowMs }: Caches & { failing: readonly KubeObject[]; nowMs: number },
): Map<KubeObject, Evidence> {
  const found = new Map<KubeObject, Evidence>(failing.map((object) => [object, { slots: [], removed: [] }]));
  const failingJobs = Map.groupBy(
    failing.filter((object) => isKind(object, Job)),
    ({ metadata }) => metadata.namespace,
  );
  // Earlier requests went to another object of the same name.
  const existedIn = ({ age, firstError }: TrafficSlot, { metadata }: KubeObject): boolean =>
    Date.parse(metadata.creationTimestamp ?? '') <= nowMs - (firstError?.ageMs ?? (age - 1) * slotMs);
  for (const { namespace, slots, ...path } of series) {
    // Health already reports a Service without ready tasks, and does so only while that is true.
    if (path.isUnserved) continue;
    const kind = routeKinds.find((each) => each.kind === path.kind);
    const route = kind && cache(kind).get({ namespace, name: path.route });
    const service = cache(Service).get({ namespace, name: path.service });
    const task = cache(Task).get({ namespace, name: path.task });
    const job = cache(Job).get({ namespace, name: task?.spec.job ?? '' });
    const formerJobs = (failingJobs.get(namespace) ?? []).filter((each) => selects(service, each));
    for (const slot of slots) {
      const isCurrent = path.task === '' || (task && isLive(task) && existedIn(slot, task));
      for (const object of [route, service, ...(isCurrent ? [job] : formerJobs)]) {
        if (!object || !existedIn(slot, object)) continue;
        const evidence = found.get(object) ?? { slots: [], removed: [] };
        found.set(object, evidence);
        (isCurrent ? evidence.slots : evidence.removed).push(slot);
      }
    }
  }
  return found;
}

function isLive({ metadata, status }: Task): boolean {
  return metadata.deletionTimestamp === undefined && !isTerminal(status.phase);
}

function selects(service: Service | undefined, job: KubeObject): boolean {
  const selector = Object.entries(service?.spec.selector ?? {});
  return selector.length > 0 && selector.every(([key, value]) => taskLabels(job)[key] === value);
}
