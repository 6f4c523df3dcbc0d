/** The health of an Application: that of its members, its last release and its deployer. Pure functions. */

import { addToGroup } from '../../../lib/group-by.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { valueAt } from '../../meta/field-path.ts';
import { type Health, health, isProblem, withSince, worstFirst } from '../../meta/health.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { auxiliaryAnnotation, deployerName } from '../applications/application-names.ts';
import { conditionTypes, currentRelease, releaseName } from '../applications/application-state.ts';
import { heartbeatOf, overdueCheck } from '../applications/deployer-heartbeat.ts';
import { sleepStateOf } from '../jobs/deployer-scale.ts';
import { groupKindOf, isCustomKind, storedReference, templateHolderOf, traitsOf } from '../names.ts';
import { Application, Job, PersistentVolumeClaim, type Resource, Service, Task } from '../resources.ts';
import { resourcesWith } from '../resources-by-trait.ts';
import { claimNamesOf } from '../tasks/task-references.ts';
import type { Traits } from '../traits.ts';
import { byConditions } from './conditions.ts';
import { isKind, type Related } from './related.ts';

type HealthOf = (object: KubeObject, related: Related) => Health | undefined;

export const memberKinds: readonly Resource<KubeObject>[] = resourcesWith(({ member }) => member);

/** The kinds without history are those that programs create and delete as they go, such as Lease and Upload. */
const observedKinds = new Map(
  resourcesWith(({ member, history }) => member || history).map((each) => [groupKindOf(each), each]),
);

const claimKinds: readonly Resource<KubeObject>[] = [PersistentVolumeClaim, Task];

export interface MemberHealth extends Health {
  /** Unset if the object does not exist. */
  object?: KubeObject;
}

interface ObservedMember {
  /** Unset if the cluster no longer serves the kind. */
  resource: Resource<KubeObject> | undefined;
  kind: string;
  name: string;
  role: Traits['member'];
  mayBeDeleted: boolean;
}

/** Returns the members whose health counts. The manifest may have used another version of a member's kind. */
export function observedMembers(
  { metadata, spec, status }: Application,
  related?: Related,
): ObservedMember[] {
  return (status?.objects ?? []).map(storedReference).flatMap((member) => {
    const { kind, namespace, name, run, kept } = member;
    if (kept !== undefined || namespace !== metadata.namespace) return [];
    const served = isCustomKind(member) ? related?.servedKinds?.() : undefined;
    const resource = (served ?? observedKinds).get(groupKindOf(member));
    if (!resource && !served) return [];
    const role = run ? undefined : traitsOf(member).member;
    // Earlier deployers did not mark the hooks that they delete, such as a migration's ConfigMap.
    return { resource, kind, name, role, mayBeDeleted: run ?? Boolean(spec?.source && !role) };
  });
}

/** Returns the built-in kinds to list besides `relatedKindsOf`, if the user may. `Related.hasRead` reports the result. */
export function optionalKindsOf(object: KubeObject): Resource<KubeObject>[] {
  const members = isKind(object, Application) ? observedMembers(object) : [];
  const kinds = members.flatMap(({ resource, role }) => (role ? [] : (resource ?? [])));
  const hasTasks = members.some(({ resource, role }) => role && resource && traitsOf(resource).template);
  return [...new Set([...kinds, ...(hasTasks ? claimKinds : [])])];
}

/** Returns whether such a member need only exist, so that its metadata suffices. */
export function needsOnlyMetadata(resource: Resource<KubeObject>): boolean {
  return traitsOf(resource).health === 'conditions' && !isCustomKind(resource);
}

/** Returns the health of the serving members and the problems of the others, worst first. Applications need only exist. */
export function memberHealths(
  application: Application,
  related: Related,
  healthOf: HealthOf,
): MemberHealth[] {
  const serving: MemberHealth[] = [];
  const supporting: MemberHealth[] = [];
  const members = observedMembers(application, related).map((member) => ({
    ...member,
    object: member.resource && related.objects?.named(member.resource, application, member.name),
  }));
  const workloads = members.flatMap(({ resource, object }) =>
    resource && traitsOf(resource).template ? [object] : [],
  );
  let maySelect: ((service: Service) => boolean) | undefined;
  for (const { resource, kind, name, role, mayBeDeleted, object } of members) {
    if (resource && !role && !related.hasRead?.(resource, application)) continue;
    const shown = `${kind.toLowerCase()}/${name}`;
    if (!object && !mayBeDeleted)
      (role ? serving : supporting).push(health('Degraded', 'Missing', `${shown} does not exist`));
    if (!object || !resource || resource === Application || needsOnlyMetadata(resource)) continue;
    const found = healthOf(object, related);
    if (!found) continue;
    if (found.reason === 'NoMatchingTasks' && isKind(object, Service)) {
      maySelect ??= selectorTest(new Set(workloads));
      if (maySelect(object)) continue;
    }
    const member = { ...found, object, message: `${shown}: ${found.message || found.reason}` };
    const isAuxiliary = object.metadata.annotations?.[auxiliaryAnnotation] === 'true';
    if (role === 'serving' && !(isAuxiliary && isProblem(found))) serving.push(member);
    else if (isProblem(found)) supporting.push({ ...member, state: 'Degraded' });
  }
  const known = new Set(members.map(({ object }) => object));
  for (const claim of mountedClaims(new Set(workloads), related)) {
    // A claim in a worse state stops its tasks, which their workload reports.
    const found = known.has(claim) ? undefined : healthOf(claim, related);
    const message = `persistentvolumeclaim/${claim.metadata.name}: ${found?.message}`;
    if (found?.state === 'Degraded') supporting.push({ ...found, object: claim, message });
  }
  // A program with a full volume advises its user to grow it, which is no help if that has already failed.
  const isStuck = ({ reason }: MemberHealth): number => Number(reason === 'ResizeFailed');
  return [...serving, ...supporting].sort(
    (left, right) => worstFirst(left, right) || isStuck(right) - isStuck(left),
  );
}

/** The claims that a workload creates from its claim templates are not members, but hold the application's data. */
function mountedClaims(
  workloads: ReadonlySet<KubeObject | undefined>,
  { objects, hasRead }: Related,
): Set<KubeObject> {
  const claims = new Set<KubeObject>();
  for (const workload of workloads) {
    if (!workload || !claimKinds.map((kind) => hasRead?.(kind, workload)).every(Boolean)) continue;
    for (const task of objects?.ownedBy(Task, workload) ?? [])
      for (const name of claimNamesOf(task)) {
        const claim = objects?.named(PersistentVolumeClaim, task, name);
        if (claim) claims.add(claim);
      }
  }
  return claims;
}

/** Limits the templates that a Service is compared with. Those that have its rarest labels come first. */
const maxTemplates = 50;

/**
 * Returns a test of whether a Service may select a workload's tasks at other times, as when a schedule runs, or a
 * database labels a task as a replica. A deleted run, which is undefined here, leaves its headless Service behind.
 */
function selectorTest(workloads: ReadonlySet<KubeObject | undefined>): (service: Service) => boolean {
  const workloadNames = new Set<string>();
  const byLabel = new Map<string, Record<string, string>[]>();
  for (const workload of workloads) {
    if (!workload) continue;
    workloadNames.add(workload.metadata.name);
    const holder = templateHolderOf(workload) ?? {};
    const labels = (valueAt(holder, 'template.metadata.labels') ?? {}) as Record<string, string>;
    for (const label of Object.entries(labels)) addToGroup(byLabel, label.join('='), labels);
  }
  return ({ spec: { selector = {}, clusterIP } }) => {
    if (clusterIP === 'None' && workloads.has(undefined)) return true;
    if (workloadNames.has(selector['statefulset.kubernetes.io/pod-name']?.match(/^(.+)-/)?.[1] ?? ''))
      return true;
    const wanted = Object.entries(selector);
    return wanted
      .map((label) => byLabel.get(label.join('=')) ?? [])
      .sort((left, right) => left.length - right.length)
      .flatMap((templates) => templates.slice(0, maxTemplates))
      .slice(0, maxTemplates)
      .some((labels) => wanted.every(([key, value]) => !Object.hasOwn(labels, key) || labels[key] === value));
  };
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
  if (!spec.source && !last && !status.objects?.length)
    return health('Unknown', 'NotReleased', 'the application has no release; apply its files');
  if (!current && last?.phase === 'Failed')
    return health('Degraded', 'Failed', `${releaseName(last)} failed, and none has succeeded`);
  if (worst.state === 'Suspended' && !members.some(({ state }) => state === 'Healthy')) return worst;
  return health('Healthy', 'Running', current ? `${releaseName(current)} is running` : '');
}

/** Returns undefined if the deployer runs or sleeps, and has released the newest commit. */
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
    [`${conditionTypes.commitStatus}=False`]: 'Degraded',
  });
  // The controllers then check the repository, and record the heartbeat.
  const isAsleep = job && sleepStateOf(job) && ofDeployer?.reason === 'ScaledToZero' && heartbeatOf(status);
  const isStopped = ofDeployer
    ? ofDeployer.state === 'Suspended' && !isAsleep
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
