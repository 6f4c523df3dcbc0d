/**
 * Suggests how other Reservations could help a pending task. The task could use the capacity of a Reservation
 * that it does not currently name, or wait until that Reservation is released. If the task already names a
 * Reservation, this module also explains why the named Reservation does not help.
 */
import { reservationLabel } from '../../api/kinds/jobs/job-labels.ts';
import {
  fitsInUnit,
  reservationFor,
  reservationOf,
  unitCapacities,
} from '../../api/kinds/reservations/reservation-units.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { formatAmount } from '../../api/meta/quantity.ts';
import { addToGroup } from '../../lib/group-by.ts';
import type { Idea } from './counterfactual.ts';
import type { WhatIfCluster } from './what-if-cluster.ts';

export function reservationIdeas({ tasks }: WhatIfCluster, task: Task): Idea[] {
  const reservations = new Map<string, Task[]>();
  for (const unit of tasks) {
    const key = reservationOf(unit);
    if (key === undefined || key === reservationOf(task) || key === reservationFor(task)) continue;
    addToGroup(reservations, key, unit);
  }
  return [...reservations].flatMap(([key, units]) => [
    ...usesOf(key, task),
    { kind: 'reservationEnds', text: `when reservation ${key} is released`, assumption: { ended: units } },
  ]);
}

/**
 * A task needs a label to use a Reservation's capacity. Returns a suggestion to add that label. Returns no
 * suggestion if the Reservation is in another namespace, or if the task is itself a placeholder that holds
 * capacity for a Reservation.
 */
function usesOf(reservation: string, { metadata, spec }: Task): Idea[] {
  const [namespace, name = ''] = reservation.split('/');
  if (namespace !== metadata.namespace || spec.reservation !== undefined) return [];
  const labelled = (task: Task): Task => ({
    ...task,
    metadata: { ...task.metadata, labels: { ...task.metadata.labels, [reservationLabel]: name } },
  });
  const text = `if it had the label ${reservationLabel}=${name}`;
  return [{ kind: 'reservationUsed', text, assumption: { task: labelled } }];
}

/**
 * Explains why the task does not fit in the capacity that its Reservation holds. That capacity is split among
 * placeholder tasks, and the task must fit within one of them. Returns undefined if the task fits, or if it
 * names no Reservation.
 */
export function whyNoUnit({ tasks }: WhatIfCluster, task: Task): string | undefined {
  const reservation = reservationFor(task);
  if (reservation === undefined) return undefined;
  const own = tasks.filter((one) => (reservationOf(one) ?? reservationFor(one)) === reservation);
  const units = [...unitCapacities(own).values()];
  const [first] = units;
  if (!first)
    return `the task's gantry.dev/reservation label refers to Reservation ${reservation}, which does not exist or has not reserved any capacity`;
  const requests = taskRequests(task.spec);
  if (units.some((unit) => fitsInUnit(unit, requests))) return undefined;
  const beyond = Object.entries(requests)
    .filter(([name, amount]) => name !== 'pods' && amount > (first.size[name] ?? 0))
    .map(
      ([name, amount]) =>
        `the task requests ${formatAmount(name, amount)} of ${name}, but the Reservation holds only ${formatAmount(name, first.size[name] ?? 0)} per task`,
    );
  return beyond.length > 0
    ? `the task requests more than Reservation ${reservation} sets aside for a single task: ${beyond.join('; ')}`
    : `Reservation ${reservation} holds its capacity in spec.count separate units; the task's requests must fit in one unit, and none has enough unused capacity`;
}
