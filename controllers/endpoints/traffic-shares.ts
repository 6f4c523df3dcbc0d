/** Marks the endpoints of a job's new version with the share of traffic that they may get. */
import { Job, type Task } from '../../api/kinds/resources.ts';
import { type TrafficShare, trafficShareHint } from '../../api/kinds/services/traffic-share.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import type { Caches, Predicate } from '../../client/controller.ts';
import { groupBy } from '../../lib/group-by.ts';
import { sameJson } from '../../lib/json.ts';
import { releasedVersion } from '../job/after/release.ts';
import { shareOfTask, type TrafficLimit, trafficLimitOf } from '../job/traffic-limit.ts';
import type { EndpointGroup } from './desired-endpoints.ts';

const limitOf = (job: Job): TrafficLimit | undefined => trafficLimitOf(releasedVersion(job));

export const whenTrafficLimitChanges: Predicate<Job> = (change) =>
  !sameJson(limitOf(change.object), change.type === 'updated' ? limitOf(change.old) : undefined);

/** `tasks` must include the tasks of the endpoints, and be of one namespace. */
export function withTrafficShares(
  groups: EndpointGroup[],
  tasks: readonly Task[],
  { cache }: Caches,
): EndpointGroup[] {
  const shares = new Map<string | undefined, TrafficShare | undefined>();
  for (const [name = '', own] of groupBy(tasks, (task) => controllerOf(task)?.name)) {
    const job = cache(Job).get({ namespace: own[0]?.metadata.namespace, name });
    const limit = job && limitOf(job);
    if (!limit) continue;
    for (const task of own)
      if (controllerOf(task)?.uid === job.metadata.uid)
        shares.set(task.metadata.name, shareOfTask(job, task, limit));
  }
  if (shares.size === 0) return groups;
  return groups.map((group) => ({
    ...group,
    endpoints: group.endpoints.map((endpoint) => {
      const share = shares.get(endpoint.targetRef?.name);
      return share ? { ...endpoint, hints: { [trafficShareHint]: share } } : endpoint;
    }),
  }));
}
