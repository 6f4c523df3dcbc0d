/**
 * A task as the core sees it: what it asks for, as numbers, worked out once when the task arrives.
 * First step on the way: Task → SchedulingTask → queue → scheduleTask → node.
 */

import {
  patientAnnotation,
  reservationFor,
  reservationOf,
} from '../../../api/kinds/reservations/reservation-units.ts';
import { asLent } from '../../../api/kinds/scheduling/reclaimed-resources.ts';
import { type DeviceShares, gpuMilli } from '../../../api/kinds/tasks/devices.ts';
import type { Gang } from '../../../api/kinds/tasks/gang.ts';
import { normalReference } from '../../../api/kinds/tasks/image-reference.ts';
import type { Task } from '../../../api/kinds/tasks/task.ts';
import { commonSpec } from '../../../api/kinds/tasks/task-changes.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import { taskHostPorts, taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { admittedSpec, isAdmitted } from '../../../api/kinds/tasks/task-resize.ts';
import type { Affinity, Toleration } from '../../../api/kinds/tasks/task-spec.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { ResourceAmounts } from '../../../api/meta/quantity.ts';
import { JsonMemo } from '../../../lib/memo.ts';
import { workOf } from './crash-record.ts';
import type { GpuDemand } from './gpu-demand.ts';
import { type TaskIdentity, type TaskRelations, taskIdentity, taskRelations } from './task-identity.ts';
import type { UnitUse } from './unit-table.ts';

/** What a task holds of a node from its bind to its end. */
export interface Footprint {
  /** cpu in milli, everything else in whole units; zero amounts are left out. */
  requests: ResourceAmounts;
  /** As hostPortKey writes them. */
  ports: readonly string[];
  /** `namespace/name` of the job it belongs to. */
  job?: string;
  /** Of no use without the others of its job. */
  gang?: Gang;
  /** Thousandths of the node's GPUs that are its own, by name. */
  devices?: DeviceShares;
  /** `namespace/name` of the claims it mounts. */
  claims?: readonly string[];
  /** The unit of a reservation that it is, or is in. */
  unitUse?: UnitUse;
  /** As which it counts in the workload to expect, when it has GPUs. */
  gpuDemand?: GpuDemand;
  /** It is started again whenever it ends, as a service's are; a task of batch work ends by itself. */
  livesLong: boolean;
  /** Milliseconds after its start at which it is ended, if it runs so long. */
  lastsMs?: number;
  /** What it is to the tasks around it. */
  identity: TaskIdentity;
}

export interface SchedulingTask extends Footprint {
  /** `namespace/name`. */
  key: string;
  uid: string;
  /** Higher goes first. */
  priority: number;
  /** Whether it may displace others is the class's to say. */
  priorityClassName?: string;
  /** RFC 3339, so that it sorts as text. */
  created: string;
  nodeSelector: Record<string, string>;
  nodeAffinity: NonNullable<Affinity['nodeAffinity']>;
  tolerations: readonly Toleration[];
  relations: TaskRelations;
  /** `Never`: it is not placed on lent room. */
  lentRoom?: 'Allowed' | 'Never';
  /** In their normal forms. */
  images: readonly string[];
  /** `namespace/name` of the reservation whose room it may use. */
  reservation?: string;
  /** It displaces nobody, whatever its class. */
  isPatient?: boolean;
  /** Names of its scheduling gates. */
  gates?: readonly string[];
  /** What it is an attempt at (crash-record.ts). */
  work?: string;
  /**
   * Tasks of one signature are alike to every filter and, but for where the rest of their jobs is, to every
   * scorer: what is worked out for one holds for all (Borg's and kube-scheduler's equivalence class).
   */
  signature: string;
}

export function schedulingTask(task: Task): SchedulingTask {
  const { metadata } = task;
  const work = workOf(task);
  const common = commonPart(task);
  const unitUse = unitUseOf(task);
  return {
    ...common,
    ...(unitUse ? { unitUse } : {}),
    ...(isPatientUnit(task) ? { isPatient: true, signature: `${common.signature}\npatient` } : {}),
    identity: taskIdentity(task, common.relations),
    ...(work === undefined ? {} : { work }),
    key: keyOf(task),
    uid: metadata.uid ?? '',
    created: metadata.creationTimestamp ?? '',
  };
}

/** What follows from what the tasks of a job have in common. */
type CommonPart = Omit<SchedulingTask, 'key' | 'uid' | 'created' | 'work' | 'identity'>;

const commonParts = new JsonMemo<CommonPart>(1000);

function commonPart(task: Task): CommonPart {
  const { metadata, spec } = task;
  if (!isAdmitted(task)) return commonPartOf(task);
  // Each task of a job has a label of its own, which only what it asks of other tasks may refer to.
  const labels = asksForOthers(spec) ? metadata.labels : undefined;
  const key = [metadata.namespace, labels, commonSpec(spec), reservationFor(task)];
  return commonParts.get(key, () => commonPartOf(task));
}

function asksForOthers({ affinity, topologySpreadConstraints }: Task['spec']): boolean {
  return Boolean(affinity?.podAffinity ?? affinity?.podAntiAffinity ?? topologySpreadConstraints);
}

function commonPartOf(task: Task): CommonPart {
  const { metadata, spec } = task;
  const relations = taskRelations(task);
  const {
    job,
    identity: _own,
    gpuDemand,
    unitUse: _unit,
    lastsMs,
    ...footprint
  } = footprintOf(task, relations);
  const reservation = reservationFor(task);
  const asks = {
    ...footprint,
    relations,
    images: spec.containers.flatMap(({ image = '' }) => normalReference(image) ?? []),
    ...(spec.schedulingGates?.length ? { gates: spec.schedulingGates.map(({ name }) => name) } : {}),
    ...(reservation === undefined ? {} : { reservation }),
    ...(spec.lentRoom === undefined ? {} : { lentRoom: spec.lentRoom }),
    priority: spec.priority ?? 0,
    ...(spec.priorityClassName === undefined ? {} : { priorityClassName: spec.priorityClassName }),
    nodeSelector: spec.nodeSelector ?? {},
    nodeAffinity: spec.affinity?.nodeAffinity ?? {},
    tolerations: spec.tolerations ?? [],
  };
  return {
    ...asks,
    ...(job === undefined ? {} : { job }),
    ...(gpuDemand ? { gpuDemand } : {}),
    ...(lastsMs === undefined ? {} : { lastsMs }),
    signature: JSON.stringify(isRelated(relations) ? [asks, metadata.namespace] : asks),
  };
}

/** Relations mean other tasks in other namespaces. */
function isRelated({ near, far, preferred, spread }: TaskRelations): boolean {
  return near.length + far.length + preferred.length + spread.length > 0;
}

export function footprintOf(task: Task, relations = taskRelations(task)): Footprint {
  const { metadata, spec } = task;
  const taken = taskRequests(admittedSpec(task));
  const asked = Object.entries(spec.lent ? asLent(taken) : taken).filter(([, amount]) => amount > 0);
  const requests = Object.fromEntries(asked);
  const job = spec.job === undefined ? {} : { job: `${metadata.namespace}/${spec.job}` };
  const gang = spec.job === undefined || !spec.gang ? {} : { gang: spec.gang };
  const devices = spec.devices === undefined ? {} : { devices: spec.devices };
  const claims = claimKeysOf(task);
  const unitUse = unitUseOf(task);
  return {
    requests,
    ...(requests[gpuMilli] === undefined ? {} : { gpuDemand: gpuDemandOf(spec, requests) }),
    ports: taskHostPorts(spec),
    livesLong: spec.restartPolicy === 'Always',
    identity: taskIdentity(task, relations),
    ...job,
    ...gang,
    ...devices,
    ...(claims.length > 0 ? { claims } : {}),
    ...(unitUse ? { unitUse } : {}),
    ...(spec.activeDeadlineSeconds === undefined ? {} : { lastsMs: spec.activeDeadlineSeconds * 1000 }),
  };
}

function isPatientUnit({ metadata, spec }: Task): boolean {
  return spec.reservation !== undefined && metadata.annotations?.[patientAnnotation] !== undefined;
}

function unitUseOf(task: Task): UnitUse | undefined {
  const { metadata, spec } = task;
  const reservation = reservationOf(task);
  if (reservation !== undefined) return { unit: keyOf(task), reservation };
  return spec.unit === undefined ? undefined : { unit: `${metadata.namespace}/${spec.unit}` };
}

function gpuDemandOf({ nodeSelector = {}, affinity }: Task['spec'], requests: ResourceAmounts): GpuDemand {
  const { cpu: cpuMilli = 0, [gpuMilli]: milli = 0 } = requests;
  const nodeAffinity = affinity?.nodeAffinity ?? {};
  const key = JSON.stringify([cpuMilli, milli, nodeSelector, nodeAffinity]);
  return { key, cpuMilli, milli, nodeSelector, nodeAffinity };
}
