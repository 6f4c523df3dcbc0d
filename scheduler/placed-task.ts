/**
 * Tasks as the cluster state holds them on nodes. Made in one shape, all fields at once: there is one of them for
 * every decision, and what spreads objects together costs more than the decision.
 */
import { isDeepStrictEqual } from 'node:util';
import { awayFromAnnotation, withoutDetour } from '../api/kinds/disruptions/detour.ts';
import { takenBesideUnit } from '../api/kinds/reservations/reservation-units.ts';
import type { Task } from '../api/kinds/tasks/task.ts';
import { isServing } from '../api/kinds/tasks/task-phase.ts';
import { isAllottedPort } from '../api/kinds/tasks/task-request.ts';
import { isAdmitted } from '../api/kinds/tasks/task-resize.ts';
import { keyOf } from '../api/meta/object-meta.ts';
import { notStarted, type Resident } from './core/cell/residents.ts';
import { type Footprint, footprintOf, type SchedulingTask } from './core/cell/scheduling-task.ts';

export interface PlacedTask extends Resident {
  /** What its end frees. */
  requests: Footprint['requests'];
  readonly node: string;
  readonly footprint: Footprint;
  /** As the API server last had it; undefined until it has confirmed the bind. */
  task: Task | undefined;
  /** The version of its spec that the footprint is of; undefined until the API server has confirmed it. */
  specVersion: string | undefined;
  /** Decided here; the API server has not confirmed it yet. */
  assumed: boolean;
  /** As the API server has it: counts for disruption budgets until it is told to end. */
  serving: boolean;
}

export function assumedOn(node: string, task: SchedulingTask): PlacedTask {
  return {
    key: task.key,
    uid: task.uid,
    requests: task.requests,
    ports: task.ports,
    identity: task.identity,
    devices: task.devices,
    priority: task.priority,
    job: task.job,
    gang: task.gang,
    startedMs: notStarted,
    ending: false,
    isReservation: false,
    node,
    footprint: task,
    task: undefined,
    specVersion: undefined,
    assumed: true,
    serving: false,
  };
}

export function boundTo(node: string, task: Task): PlacedTask {
  const footprint = footprintOf(task);
  return {
    key: keyOf(task),
    uid: task.metadata.uid ?? '',
    requests: footprint.requests,
    ports: footprint.ports,
    identity: footprint.identity,
    devices: footprint.devices,
    priority: task.spec.priority ?? 0,
    job: footprint.job,
    gang: footprint.gang,
    startedMs: startedMsOf(task),
    ending: task.metadata.deletionTimestamp !== undefined,
    isReservation: false,
    node,
    footprint,
    task,
    specVersion: specVersionOf(task),
    assumed: false,
    serving: isServing(task),
  };
}

/** Room kept for a task: nobody's kin, as giving it up breaks no gang. */
export function roomFor({
  key,
  uid,
  requests,
  ports,
  identity,
  devices,
  priority,
}: SchedulingTask): Resident {
  return {
    key,
    uid,
    requests,
    ports,
    identity,
    devices,
    priority,
    job: undefined,
    gang: undefined,
    startedMs: 0,
    ending: false,
    isReservation: true,
  };
}

/** Of a unit, or a task in one; `left`: what the unit has left, undefined when there is none. */
export function freedBy({ requests, unitUse }: Footprint, left: Footprint['requests'] | undefined) {
  if (!left) return requests;
  return unitUse?.reservation === undefined ? takenBesideUnit(requests) : left;
}

export function startedMsOf({ metadata, status }: Task): number {
  return Date.parse(status.startTime ?? metadata.creationTimestamp ?? '') || 0;
}

/** The same as long as the task takes the same of its node: a resize counts once it is admitted. */
export function specVersionOf(task: Task): string {
  return `${task.metadata.generation ?? 0}${isAdmitted(task) ? '' : ' resizing'}`;
}

/** Whether the task takes what was counted, and is the same to others. Untold, as in plans, are its GPUs: those counted. */
export function areAlike(counted: Footprint, told: Footprint): boolean {
  const compared = ({ requests, ports, claims, identity, devices, unitUse }: Footprint): unknown[] => [
    requests,
    ports,
    claims,
    identity.key,
    devices ?? counted.devices,
    unitUse,
  ];
  return isDeepStrictEqual(compared(counted), compared(told));
}

/** The task as it was before it was bound: to be decided again, elsewhere perhaps. */
export function unbound({ spec, ...task }: Task): Task {
  const { nodeName: _node, devices: _devices, lent: _lent, ...placeable } = spec;
  const rest = withoutDetour(task.metadata.annotations?.[awayFromAnnotation], placeable);
  const containers = rest.containers.map(({ ports, ...container }) => ({
    ...container,
    // Ports that were allotted are those of one node.
    ...(ports
      ? { ports: ports.map((port) => (isAllottedPort(port.hostPort ?? 0) ? { ...port, hostPort: 0 } : port)) }
      : {}),
  }));
  return { ...task, spec: { ...rest, containers }, status: { phase: 'Pending' } };
}
