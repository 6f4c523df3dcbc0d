/**
 * Converts a Task into the scheduler's internal form, with its requests parsed into numbers once on arrival.
 * This is the first step of the pipeline: Task → SchedulingTask → queue → scheduleTask → node.
 */

import { effectiveTolerations } from '../../../api/kinds/autoscaling/spot-tolerations.ts';
import { isBuildTask } from '../../../api/kinds/images/builder-task.ts';
import { isKubernetesPod } from '../../../api/kinds/pods/pod-owner.ts';
import {
  nonPreemptingAnnotation,
  reservationFor,
  reservationOf,
} from '../../../api/kinds/reservations/reservation-units.ts';
import { type GangMembership, gangMembershipOf } from '../../../api/kinds/scheduling/pod-groups.ts';
import { effectivePriority } from '../../../api/kinds/scheduling/priority-bands.ts';
import { asReclaimedRequests } from '../../../api/kinds/scheduling/reclaimed-resources.ts';
import { inlineVolumeTypesOf } from '../../../api/kinds/storage/volume-access.ts';
import { dataTaskVolumes } from '../../../api/kinds/storage/volume-names.ts';
import { type DeviceShares, gpuMilli } from '../../../api/kinds/tasks/devices.ts';
import { normalReference } from '../../../api/kinds/tasks/image-reference.ts';
import type { Task } from '../../../api/kinds/tasks/task.ts';
import { commonSpec } from '../../../api/kinds/tasks/task-changes.ts';
import { ephemeralClaimsOf } from '../../../api/kinds/tasks/task-claims.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import { taskHostPorts, taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { admittedSpec, isAdmitted } from '../../../api/kinds/tasks/task-resize.ts';
import { hasTaskResources } from '../../../api/kinds/tasks/task-resources.ts';
import type { Affinity, Toleration } from '../../../api/kinds/tasks/task-spec.ts';
import { claimTemplateOf } from '../../../api/kinds/tasks/volume-references.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { ResourceAmounts } from '../../../api/meta/quantity.ts';
import { JsonMemo } from '../../../lib/memo.ts';
import { shortKey } from '../../../lib/short-key.ts';
import { attemptKeyOf } from './crash-record.ts';
import type { GpuDemand } from './gpu-demand.ts';
import type { UnitUse } from './reservation-unit-table.ts';
import { type TaskIdentity, type TaskRelations, taskIdentity, taskRelations } from './task-identity.ts';

/** Everything that a task occupies on a node from its bind until it terminates. */
export interface Footprint {
  /**
   * The task's resource requests. CPU is in millicores, and all other resources are in whole units. Zero
   * amounts are omitted.
   */
  requests: ResourceAmounts;
  /** The task's host ports, formatted by hostPortKey. */
  ports: readonly string[];
  /** The `namespace/name` of the task's job. */
  job?: string;
  /** The gang of the task's job, or the PodGroup that the task names. Unset if it is scheduled on its own. */
  gang?: GangMembership;
  /**
   * Maps the device name of each GPU assigned to the task to the task's share of that GPU, in thousandths.
   */
  devices?: DeviceShares;
  /** The `namespace/name` of each PersistentVolumeClaim that the task mounts. */
  claims?: readonly string[];
  /** The names of the PersistentVolumes that a data task mounts. */
  directVolumes?: readonly string[];
  /**
   * Set if this task uses capacity that a Reservation holds. A Reservation holds its capacity through
   * placeholder tasks, and this field identifies the placeholder that the task uses. If the task is a
   * placeholder, the field identifies the task itself.
   */
  unitUse?: UnitUse;
  /**
   * Set if the task requests GPUs. Holds the task's resource requests and node constraints, from which the
   * scheduler forecasts GPU demand.
   */
  gpuDemand?: GpuDemand;
  /**
   * Whether the task is a service, which restarts whenever it exits, as opposed to a batch task, which runs
   * to completion.
   */
  livesLong: boolean;
  /** The task's `activeDeadlineSeconds`, in milliseconds: how long after its start it is terminated. */
  lastsMs?: number;
  /** The task's namespace, labels and affinity terms. These affect where other tasks can be scheduled. */
  identity: TaskIdentity;
}

export interface SchedulingTask extends Footprint {
  /** The task's `namespace/name`. */
  key: string;
  uid: string;
  /** The effective priority (see `effectivePriority`). Tasks with a higher one are scheduled first. */
  priority: number;
  /** The priority class, which determines whether the task may preempt other tasks. */
  priorityClassName?: string;
  /** The creation timestamp in RFC 3339 format, which sorts correctly as a string. */
  created: string;
  nodeSelector: Record<string, string>;
  nodeAffinity: NonNullable<Affinity['nodeAffinity']>;
  tolerations: readonly Toleration[];
  relations: TaskRelations;
  /**
   * Whether the task may run on reclaimed resources, which other tasks have requested but are not using.
   * `Never` forbids it.
   */
  lentRoom?: 'Allowed' | 'Never';
  /** The normalized names of the task's container images. */
  images: readonly string[];
  /** The types of the task's own volumes that its node must support. */
  volumeTypes?: readonly string[];
  /** The runtime handler that the task's node must have. */
  runtimeHandler?: string;
  /** Whether the task is bound even if no node has its runtime handler, as Kubernetes binds a Pod. */
  bindsWithoutHandler?: true;
  /** Whether the task has task-level resources, which its node's agent must enforce. */
  hasTaskResources?: true;
  /** The names of the claims that the task may use only if it owns them. */
  ephemeralClaims?: readonly string[];
  /** The `namespace/name` of the reservation whose capacity the task may use. */
  reservation?: string;
  /** Whether the task builds an image. */
  isBuild?: true;
  /** Whether the task never preempts, regardless of its priority class. */
  isNonPreempting?: boolean;
  /**
   * Whether the task has so many selector requirements that evaluating it for all nodes takes long. It then
   * waits for the other tasks of its priority, and a batch has few such tasks.
   */
  isComplex?: boolean;
  /** The names of the task's scheduling gates. */
  gates?: readonly string[];
  /**
   * A key made of the task's owner and index. A task and its retries all have the same key, so the scheduler
   * uses it to look up earlier failures (crash-record.ts).
   */
  work?: string;
  /**
   * The key of the task's equivalence class, as in Borg and kube-scheduler. Tasks with the same key get the
   * same filter results and scores, so they can share cached results. The exception is scores that depend on
   * where the other tasks of the job run.
   */
  signature: string;
}

export function schedulingTask(task: Task): SchedulingTask {
  const { metadata } = task;
  const work = attemptKeyOf(task);
  const common = commonPart(task);
  const unitUse = unitUseOf(task);
  const gang = gangMembershipOf(task);
  const signature = gang
    ? `${common.signature}\ngang ${gang.minMember} ${gang.topologyKey}`
    : common.signature;
  return {
    ...common,
    ...(gang ? { gang, signature } : {}),
    ...(unitUse ? { unitUse } : {}),
    ...(isNonPreemptingUnit(task)
      ? { isNonPreempting: true, signature: `${signature}\nnon-preempting` }
      : {}),
    identity: taskIdentity(task, common.relations),
    ...(work === undefined ? {} : { work }),
    key: keyOf(task),
    uid: metadata.uid ?? '',
    created: metadata.creationTimestamp ?? '',
  };
}

/** The fields that are the same for all tasks of a job, which are computed once and cached. */
type CommonPart = Omit<SchedulingTask, 'key' | 'uid' | 'created' | 'work' | 'identity'>;

const commonParts = new JsonMemo<CommonPart>(1000);

function commonPart(task: Task): CommonPart {
  const { metadata, spec } = task;
  // Do not cache for a task with an ephemeral volume: its claim is named after the task, so no other task matches.
  if (!isAdmitted(task) || spec.volumes?.some(claimTemplateOf)) return commonPartOf(task);
  // Cache the scheduling requirements, so that they are computed once per job and not once per task. Leave
  // the task's labels out of the cache key, because one label differs for each task of a job. The exception
  // is a task with pod affinity or topology spread rules. Those rules depend on its labels, so all of its
  // labels go into the key, even though it then gets a cache entry of its own.
  const labels = hasInterTaskRules(spec) ? metadata.labels : undefined;
  const key = [metadata.namespace, labels, commonSpec(spec), reservationFor(task), bindsWithoutHandler(task)];
  return commonParts.get(key, () => commonPartOf(task));
}

function bindsWithoutHandler(task: Task): boolean {
  return task.spec.runtimeHandler !== undefined && isKubernetesPod(task);
}

function hasInterTaskRules({ affinity, topologySpreadConstraints }: Task['spec']): boolean {
  return Boolean(affinity?.podAffinity ?? affinity?.podAntiAffinity ?? topologySpreadConstraints);
}

function commonPartOf(task: Task): CommonPart {
  const { metadata, spec } = task;
  const relations = taskRelations(task);
  const {
    job,
    gang: _gang,
    identity: _own,
    gpuDemand,
    unitUse: _unit,
    lastsMs,
    ...footprint
  } = footprintOf(task, relations);
  const reservation = reservationFor(task);
  const [volumeTypes, ephemeralClaims] = [inlineVolumeTypesOf(spec), ephemeralClaimsOf(task)];
  const signedFields = {
    ...footprint,
    ...(volumeTypes.length > 0 ? { volumeTypes } : {}),
    ...(ephemeralClaims.length > 0 ? { ephemeralClaims } : {}),
    ...(spec.runtimeHandler === undefined ? {} : { runtimeHandler: spec.runtimeHandler }),
    ...(bindsWithoutHandler(task) ? { bindsWithoutHandler: true as const } : {}),
    ...(hasTaskResources(spec) ? { hasTaskResources: true as const } : {}),
    ...(isBuildTask(spec) ? { isBuild: true as const } : {}),
    relations,
    images: spec.containers.flatMap(({ image = '' }) => normalReference(image) ?? []),
    ...(spec.schedulingGates?.length ? { gates: spec.schedulingGates.map(({ name }) => name) } : {}),
    ...(reservation === undefined ? {} : { reservation }),
    ...(spec.preemptionPolicy === 'Never' ? { isNonPreempting: true } : {}),
    ...(spec.lentRoom === undefined ? {} : { lentRoom: spec.lentRoom }),
    priority: effectivePriority(spec),
    ...(spec.priorityClassName === undefined ? {} : { priorityClassName: spec.priorityClassName }),
    nodeSelector: spec.nodeSelector ?? {},
    nodeAffinity: spec.affinity?.nodeAffinity ?? {},
    tolerations: effectiveTolerations(spec),
  };
  return {
    ...signedFields,
    ...(job === undefined ? {} : { job }),
    ...(gpuDemand ? { gpuDemand } : {}),
    ...(lastsMs === undefined ? {} : { lastsMs }),
    ...(requirementCount(signedFields) > maxSimpleRequirements ? { isComplex: true } : {}),
    signature: shortKey(
      JSON.stringify(isRelated(relations) ? [signedFields, metadata.namespace] : signedFields),
    ),
  };
}

const maxSimpleRequirements = 64;

/** Counts what the scheduler evaluates for each node or placed task. An empty term counts too. */
function requirementCount({
  nodeSelector,
  nodeAffinity,
  tolerations,
  relations: { near, far, preferred, spread },
}: Pick<SchedulingTask, 'nodeSelector' | 'nodeAffinity' | 'tolerations' | 'relations'>): number {
  const nodeTerms = [
    ...(nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? []),
    ...(nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(
      ({ preference }) => preference,
    ),
  ];
  const counts = [
    Object.keys(nodeSelector).length + tolerations.length,
    ...nodeTerms.map(
      ({ matchExpressions = [], matchFields = [] }) => matchExpressions.length + matchFields.length,
    ),
    ...[...near, ...far, ...preferred, ...spread].map(
      ({ selector: { requirements = [], namespaceSelector = [] } }) =>
        requirements.length + namespaceSelector.length,
    ),
  ];
  return counts.reduce((sum, count) => sum + Math.max(1, count), 0);
}

/**
 * Reports whether a task's placement depends on other tasks, through affinity, anti-affinity or topology
 * spread rules. Such a task must not share cached scheduling results with tasks in other namespaces, because
 * the same rule can select different tasks there.
 */
function isRelated({ near, far, preferred, spread }: TaskRelations): boolean {
  return near.length + far.length + preferred.length + spread.length > 0;
}

export function footprintOf(task: Task, relations = taskRelations(task)): Footprint {
  const { metadata, spec } = task;
  const taken = taskRequests(admittedSpec(task));
  const amounts = spec.lent ? asReclaimedRequests(taken) : taken;
  const requests: Record<string, number> = {};
  for (const name in amounts) if (amounts[name]! > 0) requests[name] = amounts[name]!;
  const job = spec.job === undefined ? {} : { job: `${metadata.namespace}/${spec.job}` };
  const gang = gangMembershipOf(task);
  const devices = spec.devices === undefined ? {} : { devices: spec.devices };
  const claims = claimKeysOf(task);
  const directVolumes = dataTaskVolumes(task);
  const unitUse = unitUseOf(task);
  return {
    requests,
    ...(requests[gpuMilli] === undefined ? {} : { gpuDemand: gpuDemandOf(spec, requests) }),
    ports: taskHostPorts(spec),
    livesLong: spec.restartPolicy === 'Always',
    identity: taskIdentity(task, relations),
    ...job,
    ...(gang ? { gang } : {}),
    ...devices,
    ...(claims.length > 0 ? { claims } : {}),
    ...(directVolumes.length > 0 ? { directVolumes } : {}),
    ...(unitUse ? { unitUse } : {}),
    ...(spec.activeDeadlineSeconds === undefined ? {} : { lastsMs: spec.activeDeadlineSeconds * 1000 }),
  };
}

function isNonPreemptingUnit({ metadata, spec }: Task): boolean {
  return spec.reservation !== undefined && metadata.annotations?.[nonPreemptingAnnotation] !== undefined;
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
