/**
 * Builds a Reservation's units, the placeholder tasks that hold its capacity, and checks whether existing
 * units match the spec. Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { nonPreemptingAnnotation } from '../../../api/kinds/reservations/reservation-units.ts';
import type { Node, Reservation, Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import { hasUnreachableTaint } from '../../nodes/node-lifecycle/decide.ts';

/**
 * Builds a placeholder task, which holds capacity for a Reservation. If `isNonPreempting` is true, the
 * placeholder may use only free capacity, and may not preempt other tasks.
 */
export function unitDraft(reservation: Reservation, index: number, isNonPreempting: boolean): Draft<Task> {
  const { metadata, spec } = reservation;
  return {
    metadata: {
      namespace: metadata.namespace,
      name: `${metadata.name}-unit-${index}`,
      ownerReferences: [ownerReference(reservation)],
      ...(isNonPreempting ? { annotations: { [nonPreemptingAnnotation]: 'true' } } : {}),
    },
    spec: {
      reservation: metadata.name,
      index,
      restartPolicy: 'Always',
      lentRoom: 'Never',
      containers: [{ name: 'room', command: ['sleep', 'infinity'], resources: { requests: spec.resources } }],
      ...placementOf(spec),
    },
  };
}

type Placement = Pick<
  Reservation['spec'],
  'nodeSelector' | 'affinity' | 'topologySpreadConstraints' | 'tolerations' | 'priorityClassName'
>;

function placementOf(spec: Placement): Placement {
  const { nodeSelector, affinity, topologySpreadConstraints, tolerations, priorityClassName } = spec;
  return {
    priorityClassName,
    ...(nodeSelector ? { nodeSelector } : {}),
    ...(affinity ? { affinity } : {}),
    ...(topologySpreadConstraints ? { topologySpreadConstraints } : {}),
    ...(tolerations ? { tolerations } : {}),
  };
}

/**
 * Returns whether a placeholder (a task that only holds capacity for a Reservation) still matches the
 * Reservation's spec. The task must be active, have an index below the Reservation's count, and have the same
 * placement constraints. Its resource requests are not checked.
 */
export function matchesSpec({ metadata, spec, status }: Task, wanted: Reservation['spec']): boolean {
  return (
    metadata.deletionTimestamp === undefined &&
    !isTerminal(status.phase) &&
    (spec.index ?? 0) < wanted.count &&
    isDeepStrictEqual(placementOf(spec as Placement), placementOf(wanted))
  );
}

export function hasSize({ spec }: Task, { resources }: Reservation['spec']): boolean {
  return isDeepStrictEqual(spec.containers[0]?.resources.requests, resources);
}

/**
 * Returns a `tasks/resize` patch for a placeholder task, which holds a Reservation's capacity on a node. The
 * resize happens in place, so it does not disturb the tasks that use the reserved capacity.
 */
export function unitOfSize({ metadata, spec }: Task, { resources }: Reservation['spec']) {
  const containers = spec.containers.map((container) => ({
    ...container,
    resources: { requests: resources },
  }));
  return { metadata: { uid: metadata.uid }, spec: { containers } };
}

export function isNonPreempting({ metadata, spec }: Task): boolean {
  return spec.nodeName === undefined && metadata.annotations?.[nonPreemptingAnnotation] !== undefined;
}

/**
 * Returns when the task's node became unreachable, in milliseconds since the epoch, or undefined if the node
 * is reachable. The controller uses this to decide when to hold a Reservation's capacity on another node
 * instead.
 */
export function silentSince({ spec }: Task, node: Node | undefined): number | undefined {
  if (spec.nodeName === undefined || !node || !hasUnreachableTaint(node)) return undefined;
  const ready = conditionOf(node.status.conditions, 'Ready');
  return Date.parse(ready?.lastTransitionTime ?? '') || undefined;
}
