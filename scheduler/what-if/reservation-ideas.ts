/**
 * Suggests that a pending task use another reservation's capacity or wait for its release, and explains why
 * the task's own reservation does not help.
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
import type { Idea } from './counterfactual.ts';
import type { WhatIfCluster } from './what-if-cluster.ts';

export function reservationIdeas({ tasks }: WhatIfCluster, task: Task): Idea[] {
  const reservations = new Map<string, Task[]>();
  for (const unit of tasks) {
    const key = reservationOf(unit);
    if (key === undefined || key === reservationOf(task) || key === reservationFor(task)) continue;
    const units = reservations.get(key);
    if (units) units.push(unit);
    else reservations.set(key, [unit]);
  }
  return [...reservations].flatMap(([key, units]) => [
    ...usesOf(key, task),
    { kind: 'reservationEnds', text: `when reservation ${key} is released`, assumption: { ended: units } },
  ]);
}

/**
 * Suggests labeling the task so that it uses the Reservation. The task must be in the Reservation's
 * namespace, and must not itself be a Reservation's placeholder task.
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
 * Explains why the task does not fit in its Reservation. Returns undefined if the task names no Reservation,
 * or fits in the capacity that one of the Reservation's placeholder tasks holds.
 */
export function whyNoUnit({ tasks }: WhatIfCluster, task: Task): string | undefined {
  const reservation = reservationFor(task);
  if (reservation === undefined) return undefined;
  const own = tasks.filter((one) => (reservationOf(one) ?? reservationFor(one)) === reservation);
  const units = [...unitCapacities(own).values()];
  const [first] = units;
  if (!first)
    return `the task's label refers to reservation ${reservation}, which does not exist or holds no capacity`;
  const requests = taskRequests(task.spec);
  if (units.some((unit) => fitsInUnit(unit, requests))) return undefined;
  const beyond = Object.entries(requests)
    .filter(([name, amount]) => name !== 'pods' && amount > (first.size[name] ?? 0))
    .map(
      ([name, amount]) =>
        `${name} ${formatAmount(name, amount)} requested, ${formatAmount(name, first.size[name] ?? 0)} reserved per placeholder task`,
    );
  return beyond.length > 0
    ? `the task is larger than a single placeholder task of reservation ${reservation}: ${beyond.join('; ')}`
    : `no placeholder task of reservation ${reservation} has enough unused capacity for the task`;
}
