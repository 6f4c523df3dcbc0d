/** The health of an Application: that of its workloads, its last release and its deployer. Pure functions. */

import { NextDeadline } from '../../../lib/next-deadline.ts';
import { type Health, health, isProblem, withSince, worstFirst } from '../../meta/health.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { deployerName } from '../applications/application-names.ts';
import { conditionTypes, currentRelease, releaseName } from '../applications/application-state.ts';
import { overdueCheck } from '../applications/deployer-heartbeat.ts';
import { type Application, DaemonSet, Deployment, Ingress, Job, StatefulSet } from '../resources.ts';
import { byConditions } from './conditions.ts';
import type { Related } from './related.ts';

type HealthOf = (object: KubeObject, related: Related) => Health | undefined;

/** The kinds whose health counts. Runs do not, because the release reports a failed migration. */
export const memberKinds = [Job, Deployment, StatefulSet, DaemonSet, Ingress] as const;

export interface MemberHealth extends Health {
  /** Unset if the object does not exist. */
  object?: KubeObject;
}

/** Returns the health of the long-running workloads and Ingresses in the application's namespace, worst first. */
export function memberHealths(
  application: Application,
  related: Related,
  healthOf: HealthOf,
): MemberHealth[] {
  const { metadata, status } = application;
  return (status.objects ?? [])
    .flatMap(({ apiVersion, kind, namespace, name, run, kept }): MemberHealth[] => {
      const resource = memberKinds.find((each) => each.apiVersion === apiVersion && each.kind === kind);
      if (!resource || run || kept !== undefined || namespace !== metadata.namespace) return [];
      const shown = `${resource.singular}/${name}`;
      const object = related.objects?.named(resource as typeof Job, application, name);
      if (!object) return [health('Degraded', 'Missing', `${shown} does not exist`)];
      const found = healthOf(object, related);
      return found ? [{ ...found, object, message: `${shown}: ${found.message || found.reason}` }] : [];
    })
    .sort(worstFirst);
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
