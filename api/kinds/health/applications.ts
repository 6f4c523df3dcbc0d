/** The health of an Application: that of its members, its last release and its deployer. Pure functions. */

import { NextDeadline } from '../../../lib/next-deadline.ts';
import { type Health, health, isProblem, withSince, worstFirst } from '../../meta/health.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { deployerName } from '../applications/application-names.ts';
import { conditionTypes, currentRelease, releaseName } from '../applications/application-state.ts';
import { overdueCheck } from '../applications/deployer-heartbeat.ts';
import { apiGroupOf, traitsOf } from '../names.ts';
import { type Application, Job, type Resource } from '../resources.ts';
import { resourcesWith } from '../resources-by-trait.ts';
import { byConditions } from './conditions.ts';
import type { Related } from './related.ts';

type HealthOf = (object: KubeObject, related: Related) => Health | undefined;

export const memberKinds: readonly Resource<KubeObject>[] = resourcesWith(({ member }) => member);

export interface MemberHealth extends Health {
  /** Unset if the object does not exist. */
  object?: KubeObject;
}

/** Returns the members whose health counts. The manifest may have used another version of a member's kind. */
export function observedMembers({
  metadata,
  status,
}: Application): { resource: Resource<KubeObject>; name: string }[] {
  return (status?.objects ?? []).flatMap(({ apiVersion, kind, namespace, name, run, kept }) => {
    const resource = memberKinds.find((each) => each.kind === kind && each.group === apiGroupOf(apiVersion));
    return !resource || run || kept !== undefined || namespace !== metadata.namespace
      ? []
      : { resource, name };
  });
}

/** Returns the health of the serving members and the problems of the supporting ones, worst first. */
export function memberHealths(
  application: Application,
  related: Related,
  healthOf: HealthOf,
): MemberHealth[] {
  const serving: MemberHealth[] = [];
  const supporting: MemberHealth[] = [];
  for (const { resource, name } of observedMembers(application)) {
    const shown = `${resource.singular}/${name}`;
    const object = related.objects?.named(resource, application, name);
    if (!object) serving.push(health('Degraded', 'Missing', `${shown} does not exist`));
    const found = object && healthOf(object, related);
    if (!object || !found) continue;
    const member = { ...found, object, message: `${shown}: ${found.message || found.reason}` };
    if (traitsOf(resource).member === 'serving') serving.push(member);
    // A Service may select nothing by design, as the one for the replicas of a database with one member does.
    else if (isProblem(found) && found.reason !== 'NoMatchingTasks')
      supporting.push({ ...member, state: 'Degraded' });
  }
  return [...serving, ...supporting].sort(worstFirst);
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
