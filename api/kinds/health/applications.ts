/** The health of an Application: that of its members, its last release and its deployer. Pure functions. */

import { NextDeadline } from '../../../lib/next-deadline.ts';
import { valueAt } from '../../meta/field-path.ts';
import { type Health, health, isProblem, withSince, worstFirst } from '../../meta/health.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { deployerName } from '../applications/application-names.ts';
import { conditionTypes, currentRelease, releaseName } from '../applications/application-state.ts';
import { overdueCheck } from '../applications/deployer-heartbeat.ts';
import { apiGroupOf, storedReference, templateHolderOf, traitsOf } from '../names.ts';
import { Application, Job, type Resource, Service } from '../resources.ts';
import { resourcesWith } from '../resources-by-trait.ts';
import type { Traits } from '../traits.ts';
import { byConditions } from './conditions.ts';
import { isKind, type Related } from './related.ts';

type HealthOf = (object: KubeObject, related: Related) => Health | undefined;

export const memberKinds: readonly Resource<KubeObject>[] = resourcesWith(({ member }) => member);

/** The kinds without history are those that programs create and delete as they go, such as Lease and Upload. */
const observedKinds = resourcesWith(({ member, history }) => member || history);

export interface MemberHealth extends Health {
  /** Unset if the object does not exist. */
  object?: KubeObject;
}

interface ObservedMember {
  resource: Resource<KubeObject>;
  name: string;
  role: Traits['member'];
  mayBeDeleted: boolean;
}

/** Returns the members whose health counts. The manifest may have used another version of a member's kind. */
export function observedMembers({ metadata, spec, status }: Application): ObservedMember[] {
  return (status?.objects ?? [])
    .map(storedReference)
    .flatMap(({ apiVersion, kind, namespace, name, run, kept }) => {
      const resource = observedKinds.find(
        (each) => each.kind === kind && each.group === apiGroupOf(apiVersion),
      );
      if (!resource || kept !== undefined || namespace !== metadata.namespace) return [];
      const role = run ? undefined : traitsOf(resource).member;
      // Earlier deployers did not mark the hooks that they delete, such as a migration's ConfigMap.
      return { resource, name, role, mayBeDeleted: run ?? Boolean(spec?.source && !role) };
    });
}

/** Returns the kinds to list besides `relatedKindsOf`, if the user may. `Related.hasRead` reports the result. */
export function optionalKindsOf(object: KubeObject): Resource<KubeObject>[] {
  const members = isKind(object, Application) ? observedMembers(object) : [];
  return [...new Set(members.flatMap(({ resource, role }) => (role ? [] : resource)))];
}

/** Returns whether such a member need only exist, so that its metadata suffices. Applications may list each other. */
export function needsOnlyMetadata(resource: Resource<KubeObject>): boolean {
  return ['conditions', 'application'].includes(traitsOf(resource).health);
}

/** Returns the health of the serving members and the problems of the others, worst first. */
export function memberHealths(
  application: Application,
  related: Related,
  healthOf: HealthOf,
): MemberHealth[] {
  const serving: MemberHealth[] = [];
  const supporting: MemberHealth[] = [];
  const members = observedMembers(application).map((member) => ({
    ...member,
    object: related.objects?.named(member.resource, application, member.name),
  }));
  const workloads = members.filter(({ resource }) => traitsOf(resource).template).map(({ object }) => object);
  for (const { resource, name, role, mayBeDeleted, object } of members) {
    if (!role && !related.hasRead?.(resource, application)) continue;
    const shown = `${resource.singular}/${name}`;
    if (!object && !mayBeDeleted)
      (role ? serving : supporting).push(health('Degraded', 'Missing', `${shown} does not exist`));
    const found = object && !needsOnlyMetadata(resource) && healthOf(object, related);
    if (!object || !found) continue;
    if (
      found.reason === 'NoMatchingTasks' &&
      isKind(object, Service) &&
      workloads.some((each) => maySelect(object, each))
    )
      continue;
    const member = { ...found, object, message: `${shown}: ${found.message || found.reason}` };
    if (role === 'serving') serving.push(member);
    else if (isProblem(found)) supporting.push({ ...member, state: 'Degraded' });
  }
  return [...serving, ...supporting].sort(worstFirst);
}

/**
 * Returns whether a Service may select the workload's tasks at other times, as when a schedule runs, or a database
 * labels a task as a replica. A deleted run leaves its headless Service behind.
 */
function maySelect(
  { spec: { selector = {}, clusterIP } }: Service,
  workload: KubeObject | undefined,
): boolean {
  if (!workload) return clusterIP === 'None';
  if (selector['statefulset.kubernetes.io/pod-name']?.startsWith(`${workload.metadata.name}-`)) return true;
  const labels = valueAt(templateHolderOf(workload) ?? {}, 'template.metadata.labels') ?? {};
  const shared = Object.entries(labels).filter(([key]) => Object.hasOwn(selector, key));
  return shared.length > 0 && shared.every(([key, value]) => selector[key] === value);
}

export function applicationHealth(application: Application, related: Related, healthOf: HealthOf): Health {
  const { metadata, spec, status } = application;
  if (metadata.deletionTimestamp !== undefined) return health('Progressing', 'Terminating');
  const current = currentRelease(status);
  const members: MemberHealth[] = related.objects
    ? memberHealths(application, related, healthOf)
    : [health('Unknown', 'NotObserved', 'the workloads of the application could not be read')];
  const { object: _object, ...worst }: MemberHealth = members[0] ?? health('Healthy', 'Running');
  if (current && worst.state === 'Unavailable') return worst;
  const own = spec.source && deliveryHealth(application, related, healthOf);
  if (own?.state === 'Unknown' && isProblem(worst)) return worst;
  if (own) return isProblem(own) && !current ? { ...own, state: 'Unavailable' } : own;
  if (isProblem(worst) || worst.state === 'Progressing' || worst.state === 'Unknown') return worst;
  const last = status.releases?.at(-1);
  if (!current && last?.phase === 'Failed')
    return health('Degraded', 'Failed', `${releaseName(last)} failed, and none has succeeded`);
  if (worst.state === 'Suspended' && !members.some(({ state }) => state === 'Healthy')) return worst;
  return health('Healthy', 'Running', current ? `${releaseName(current)} is running` : '');
}

/** Returns undefined if the deployer runs, and has released the newest commit. */
function deliveryHealth(application: Application, related: Related, healthOf: HealthOf): Health | undefined {
  const { metadata, status } = application;
  const name = deployerName(metadata.name);
  const job = related.objects?.named(Job, application, name);
  const ofDeployer = job && healthOf(job, related);
  if (ofDeployer && isProblem(ofDeployer))
    return { ...ofDeployer, state: 'Degraded', message: `job/${name}: ${ofDeployer.message}` };
  const reported = byConditions(status, {
    [`${conditionTypes.deployer}=False`]: 'Degraded',
    [`${conditionTypes.source}=False`]: 'Degraded',
    [`${conditionTypes.released}=Unknown`]: 'Progressing',
    [`${conditionTypes.released}=False`]: 'Degraded',
    [`${conditionTypes.previews}=False`]: 'Degraded',
  });
  const isStopped = ofDeployer
    ? ofDeployer.state === 'Suspended'
    : related.objects && status.observedGeneration;
  if (isStopped && !isProblem(reported)) {
    const message = `job/${name} is not running, so the repository is not checked`;
    return withSince(health('Unknown', 'DeployerStopped', message), ofDeployer?.since);
  }
  const overdue = overdueCheck(application, new NextDeadline(related.nowMs));
  if (overdue && !isProblem(reported)) return overdue;
  if (reported || status.observedGeneration === metadata.generation) return reported;
  return health('Progressing', 'Pending', `waiting for job/${name} to check the repository`);
}
