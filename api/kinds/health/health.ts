/**
 * Derives the health of any object. `get`, `describe`, `tree`, `why`, the timeline, alerts and the dashboard
 * all present this result, so that they cannot disagree (design 0082).
 *
 * Invariant: this folder loads no schema and no Node.js module, because it also runs in the browser.
 */
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { type Health, health } from '../../meta/health.ts';
import type { AnyObject, KubeObject } from '../../meta/object-meta.ts';
import { fleetDeploymentHealth } from '../fleet/deployment-state.ts';
import { jobHealth } from '../jobs/job-health.ts';
import { Job, type Resource, Service, Task } from '../resources.ts';
import { taskHealth } from '../tasks/task-health.ts';
import {
  autoscalerHealth,
  maintenanceHealth,
  nodeCheckHealth,
  nodeHealth,
  nodePoolHealth,
  queueHealth,
  reservationHealth,
  signingRequestHealth,
} from './cluster.ts';
import { genericHealth } from './conditions.ts';
import { gatewayHealth, ingressHealth, routeHealth, serviceHealth } from './networking.ts';
import { probeHealth } from './probes.ts';
import type { Related } from './related.ts';
import {
  backupScheduleHealth,
  claimHealth,
  operationHealth,
  snapshotHealth,
  volumeHealth,
} from './storage.ts';
import {
  backfillHealth,
  batchCronJobHealth,
  batchJobHealth,
  cronHealth,
  daemonSetHealth,
  podHealth,
  replicatedHealth,
  workflowHealth,
} from './workloads.ts';

export { type Health, type HealthState, healthStates, isProblem, worstFirst } from '../../meta/health.ts';
export { type Related, relatedIn } from './related.ts';

/** A kind's health function, followed by the kinds that it looks up. */
type Rule = [(object: never, related: Related) => Health | undefined, ...Resource<KubeObject>[]];

const route: Rule = [routeHealth, Service, Job, Task];

/** The rules by `group/Kind`. */
const rules: Readonly<Record<string, Rule>> = {
  'gantry.dev/Task': [(task: Task, { nowMs }) => taskHealth(task, new NextDeadline(nowMs))],
  'gantry.dev/Job': [jobHealth],
  'gantry.dev/CronJob': [cronHealth],
  'gantry.dev/CronWorkflow': [cronHealth],
  'gantry.dev/Workflow': [workflowHealth, Job],
  'gantry.dev/Backfill': [backfillHealth],
  'gantry.dev/FleetDeployment': [fleetDeploymentHealth],
  'gantry.dev/NodePool': [nodePoolHealth],
  'gantry.dev/NodeMaintenance': [maintenanceHealth],
  'gantry.dev/NodeHealthCheck': [nodeCheckHealth],
  'gantry.dev/Queue': [queueHealth],
  'gantry.dev/Reservation': [reservationHealth],
  'gantry.dev/Probe': [probeHealth],
  'gantry.dev/VolumeBackup': [operationHealth],
  'gantry.dev/VolumeRestore': [operationHealth],
  'gantry.dev/VolumeMove': [operationHealth],
  'gantry.dev/VolumeBackupSchedule': [backupScheduleHealth],
  '/Pod': [podHealth, Task],
  '/Node': [nodeHealth],
  '/Service': [serviceHealth, Job, Task],
  '/PersistentVolumeClaim': [claimHealth, Task],
  '/PersistentVolume': [volumeHealth],
  '/ReplicationController': [replicatedHealth, Job],
  'apps/Deployment': [replicatedHealth, Job],
  'apps/StatefulSet': [replicatedHealth, Job],
  'apps/ReplicaSet': [replicatedHealth, Job, Task],
  'apps/DaemonSet': [daemonSetHealth, Job],
  'batch/Job': [batchJobHealth, Job],
  'batch/CronJob': [batchCronJobHealth],
  'autoscaling/HorizontalPodAutoscaler': [autoscalerHealth],
  'certificates.k8s.io/CertificateSigningRequest': [signingRequestHealth],
  'snapshot.storage.k8s.io/VolumeSnapshot': [snapshotHealth],
  'networking.k8s.io/Ingress': [ingressHealth, Service, Job, Task],
  'gateway.networking.k8s.io/Gateway': [gatewayHealth],
  'gateway.networking.k8s.io/HTTPRoute': route,
  'gateway.networking.k8s.io/GRPCRoute': route,
  'gateway.networking.k8s.io/TLSRoute': route,
  'gateway.networking.k8s.io/TCPRoute': route,
};

type TypeMeta = Pick<KubeObject, 'apiVersion' | 'kind'>;

function ruleOf({ apiVersion, kind }: TypeMeta): Rule {
  return rules[`${apiVersion.split('/').at(-2) ?? ''}/${kind}`] ?? [genericHealth];
}

/**
 * Returns undefined for an object that has no health, such as a ConfigMap. Omit `related` only for a kind whose
 * health does not depend on the time, such as Job or Node.
 */
export function healthOf(object: KubeObject, related: Related = { nowMs: 0 }): Health | undefined {
  const [derive] = ruleOf(object);
  const found = derive(((object as AnyObject).status ? object : { ...object, status: {} }) as never, related);
  const isTerminating = found?.state === 'Healthy' && object.metadata.deletionTimestamp !== undefined;
  return isTerminating ? health('Progressing', 'Terminating') : found;
}

/** Returns the kinds to list, in the object's namespace, for `relatedIn`. */
export function relatedKindsOf(type: TypeMeta): Resource<KubeObject>[] {
  const [, ...kinds] = ruleOf(type);
  return kinds;
}
