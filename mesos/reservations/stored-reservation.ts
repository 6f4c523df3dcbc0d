/**
 * Stores Mesos reservations as Gantry Reservation objects, one for each pair of role and agent. Each
 * Reservation has a single placeholder task, whose only purpose is to hold capacity on the node. An
 * annotation on the Reservation lists the reserved resources, and its spec has their total size.
 */
import { reservationLabel } from '../../api/kinds/jobs/job-labels.ts';
import { partlyReservedAnnotation } from '../../api/kinds/reservations/reservation-units.ts';
import type { Reservation, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { addAmounts, type ResourceAmounts, resourceAmounts, resourceList } from '../../api/meta/quantity.ts';
import type { Draft } from '../../client/client.ts';
import type { Resource } from '../../client/mesos/messages.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { covers } from '../allocator/offered-resources.ts';
import { sanitizeName } from '../object-names.ts';
import { type Launch, LaunchError } from '../tasks/launch.ts';
import {
  encodeResources,
  ownerOf,
  reservedAs,
  reservedPart,
  withoutReservations,
} from './reserved-resources.ts';

export interface StoredReservation {
  agent: string;
  role: string;
  /**
   * The amount of each reserved resource. Each key is a JSON string that encodes the resource's name and its
   * reservations (see `reserved-resources.ts`).
   */
  room: ResourceAmounts;
}

/** Annotation on Reservation, set by the Mesos master. The agent, role and reserved resources, as JSON. */
export const mesosReservedAnnotation = 'gantry.dev/mesos-reserved';

export function storedReservationName({ agent, role }: Pick<StoredReservation, 'agent' | 'role'>): string {
  const digest = sha256Hex(JSON.stringify([agent, role]), 8);
  return ['mesos', sanitizeName(role).slice(0, 16), sanitizeName(agent).slice(0, 20), digest].join('-');
}

export function storedReservationDraft(
  kept: StoredReservation,
  namespace: string,
): Required<Pick<Draft<Reservation>, 'metadata' | 'spec'>> {
  const resources = resourceList(withoutReservations(kept.room));
  const terms = [
    { matchFields: [{ key: 'metadata.name' as const, operator: 'In' as const, values: [kept.agent] }] },
  ];
  return {
    metadata: {
      name: storedReservationName(kept),
      namespace,
      annotations: { [mesosReservedAnnotation]: JSON.stringify(kept) },
    },
    spec: {
      // A Mesos reservation that consists only of volumes needs no node capacity, because volumes have their
      // own storage. Its Reservation object requests 1 byte of ephemeral storage as a placeholder.
      resources: Object.keys(resources).length > 0 ? resources : { 'ephemeral-storage': '1' },
      affinity: {
        nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } },
      },
    },
  };
}

/**
 * Caches the Mesos reservations that were parsed from an annotation on a Reservation. The key is the
 * Reservation's `metadata.annotations` object.
 */
const known = new WeakMap<object, StoredReservation>();

/**
 * Returns the Mesos reservation stored in a Reservation, or undefined if it was not created through Mesos.
 */
export function storedReservationOf({
  metadata: { annotations },
}: Reservation): StoredReservation | undefined {
  const text = annotations?.[mesosReservedAnnotation];
  if (!annotations || text === undefined) return undefined;
  return getOrCreate(known, annotations, () => JSON.parse(text) as StoredReservation);
}

/**
 * Returns whether the agent holds all of the Reservation's capacity. A Reservation holds capacity by having a
 * placeholder task on the agent. `tasks` must list the agent's tasks.
 */
export function isHeld(reservation: Reservation, tasks: readonly Task[]): boolean {
  const unit = unitOf(reservation, tasks);
  return (
    unit !== undefined &&
    !isTerminal(unit.status.phase) &&
    covers(taskRequests(unit.spec), resourceAmounts(reservation.spec.resources))
  );
}

function unitOf({ metadata }: Reservation, tasks: readonly Task[]): Task | undefined {
  return tasks.find(
    (task) => task.spec.reservation === metadata.name && task.metadata.namespace === metadata.namespace,
  );
}

/**
 * Returns the reserved resources on an agent that are not used by any task. `tasks` lists all the tasks that
 * are bound to the agent.
 */
export function unusedReservedResources(
  reservations: readonly Reservation[],
  tasks: readonly Task[],
): ResourceAmounts {
  const live = tasks.filter(({ status }) => !isTerminal(status.phase));
  const room: ResourceAmounts = {};
  for (const reservation of reservations) {
    const unit = unitOf(reservation, live);
    if (!unit || !isHeld(reservation, live)) continue;
    const inside = live.filter(({ metadata, spec }) => isInside(unit, metadata.namespace, spec.unit));
    const left = taskRequests(unit.spec);
    for (const task of inside) addAmounts(left, taskRequests(task.spec), -1);
    const unused = { ...storedReservationOf(reservation)?.room };
    for (const task of live) {
      const used = usedIn(task);
      for (const name in used) if (name in unused) unused[name] = unused[name]! - used[name]!;
    }
    Object.assign(room, within(unused, left));
  }
  return room;
}

function isInside({ metadata }: Task, namespace: string | undefined, unit: string | undefined): boolean {
  return unit === metadata.name && namespace === metadata.namespace;
}

/**
 * Returns how much of a Mesos reservation can be offered, which for each resource is the smaller of two
 * amounts:
 * - `room`: what is reserved, minus what tasks use as Mesos reserved resources.
 * - `left`: the capacity that the reservation holds on the node, minus the full requests of the tasks that
 *   run in that capacity.
 *
 * For example, 4 CPUs are reserved. A task in the reservation requests 2 CPUs, but only 1 of them is recorded
 * as reserved. Then `room` is 3, `left` is 2, and 2 CPUs can be offered. Persistent volumes are not limited
 * by `left`.
 */
function within(room: ResourceAmounts, left: ResourceAmounts): ResourceAmounts {
  const rest = { ...left };
  const part: ResourceAmounts = {};
  for (const [name, amount] of Object.entries(room)) {
    const { is = name, volume } = reservedAs(name) ?? {};
    const given = volume ? amount : Math.min(amount, rest[is] ?? 0);
    if (given > 0) part[name] = given;
    if (!volume) rest[is] = (rest[is] ?? 0) - Math.max(0, given);
  }
  return part;
}

export function usesReserved({ metadata }: Pick<Draft<Task>, 'metadata'>): boolean {
  return metadata.annotations?.[mesosReservedAnnotation] !== undefined;
}

/** Returns the reserved Mesos resources that a task uses. They are recorded in an annotation on the task. */
function usedIn({ metadata }: Task): ResourceAmounts {
  const text = metadata.annotations?.[mesosReservedAnnotation];
  return text === undefined ? {} : (JSON.parse(text) as ResourceAmounts);
}

/**
 * Annotates a new Task with the reserved Mesos resources that it uses. They are read from `parts`, the
 * TaskInfo and ExecutorInfo messages of the launch.
 *
 * Throws LaunchError if the resources are reserved for more than one Mesos role. Gantry holds each role's
 * reserved capacity in a separate Reservation object, and a task can run in only one of those objects.
 */
export function withReservedResources(
  draft: Draft<Task>,
  parts: readonly ({ resources?: Resource[] } | undefined)[],
  { node }: Pick<Launch, 'node'>,
): Draft<Task> {
  const room = reservedPart(encodeResources(parts.flatMap((part) => part?.resources ?? [])));
  const names = Object.keys(room);
  if (names.length === 0) return draft;
  const roles = new Set(
    names.flatMap((name) => {
      const reserved = reservedAs(name);
      return reserved && !reserved.volume ? [ownerOf(reserved)] : [];
    }),
  );
  if (roles.size > 1)
    throw new LaunchError(
      `resources: reserved for roles ${[...roles].join(' and ')}, but a task can use the reserved resources of only one role`,
    );
  const { annotations, labels } = draft.metadata;
  const own = [...roles].map((role) => [
    reservationLabel,
    storedReservationName({ agent: node.metadata.name, role }),
  ]);
  return {
    ...draft,
    metadata: {
      ...draft.metadata,
      annotations: {
        ...annotations,
        [mesosReservedAnnotation]: JSON.stringify(room),
        [partlyReservedAnnotation]: 'true',
      },
      labels: { ...labels, ...Object.fromEntries(own) },
    },
  };
}
