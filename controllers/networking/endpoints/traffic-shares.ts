/** Marks the endpoints of a job's new version with the share of traffic that they may get. */
import { Job, type Service, Task } from '../../../api/kinds/resources.ts';
import { type TrafficShare, trafficShareHint } from '../../../api/kinds/services/traffic-share.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import type { Caches, Predicate } from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { releasedVersion } from '../../workloads/job/after/release.ts';
import { versionOfTask } from '../../workloads/job/release-step.ts';
import { shareOfTask, type TrafficLimit, trafficLimitOf } from '../../workloads/job/traffic-limit.ts';
import { type EndpointGroup, isMember, portsOf } from './desired-endpoints.ts';

const limitOf = (job: Job): TrafficLimit | undefined => trafficLimitOf(releasedVersion(job));

export const whenTrafficLimitChanges: Predicate<Job> = (change) =>
  !sameJson(limitFactsOf(change.object), change.type === 'updated' ? limitFactsOf(change.old) : undefined);

/** Returns the job's fields that affect shares. `readyReplicas` covers stable tasks that a Service does not select. */
function limitFactsOf(job: Job): unknown {
  const limit = limitOf(job);
  return limit?.isStrict && limit.isTrying ? [limit, job.status.readyReplicas] : limit;
}

/** Adds traffic share hints to the endpoints. `tasks` must include their tasks, and all be in one namespace. */
export function withTrafficShares(
  groups: EndpointGroup[],
  tasks: readonly Task[],
  { cache, service }: Caches & { service?: Service },
): EndpointGroup[] {
  const shares = new Map<string | undefined, TrafficShare | undefined>();
  for (const [name = '', own] of Map.groupBy(tasks, (task) => controllerOf(task)?.name)) {
    const job = cache(Job).get({ namespace: own[0]?.metadata.namespace, name });
    const limit = job && limitOf(job);
    if (!limit) continue;
    const stable = limit.isStrict
      ? cache(Task)
          .ownedBy(job)
          .filter((task) => versionOfTask(job, task) === limit.stableVersion)
      : [];
    const mustServeAlone = service && servesAloneIn(service, stable);
    for (const task of own) {
      if (controllerOf(task)?.uid !== job.metadata.uid) continue;
      const share = shareOfTask(job, task, limit);
      shares.set(
        task.metadata.name,
        share?.isStrict && mustServeAlone?.(task) ? { ...share, isStrict: false } : share,
      );
    }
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

/**
 * Returns a predicate: whether a task of the new version serves a Service, or a port, that no stable task serves.
 * Such a task is exempt from the strict traffic share, which would leave that Service or port without endpoints.
 */
function servesAloneIn(service: Service, stable: readonly Task[]): (task: Task) => boolean {
  if (stable.length === 0) return () => false;
  const members = stable.filter((task) => isMember(service, task));
  if (members.length === 0) return () => true;
  const stablePorts = new Set(members.flatMap((task) => portsOf(service, task).map(({ name }) => name)));
  // The exemption covers all ports of an endpoint. A task that also has ports in common with the stable tasks is
  // therefore exempt only while a stable task is serving, and no traffic policy is Local.
  const { internalTrafficPolicy, externalTrafficPolicy } = service.spec;
  const keepsShare =
    members.some(isServing) && internalTrafficPolicy !== 'Local' && externalTrafficPolicy !== 'Local';
  return (task) => {
    const ports = portsOf(service, task);
    const added = ports.filter(({ name }) => !stablePorts.has(name));
    return added.length > 0 && (added.length === ports.length || keepsShare);
  };
}
