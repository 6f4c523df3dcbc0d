/** Ideas about room that reservations keep: the task could use it, or it could be given up; and why its own does not help. */
import { reservationLabel } from '../../api/kinds/jobs/job-labels.ts';
import {
  hasRoomFor,
  reservationFor,
  reservationOf,
  unitRooms,
} from '../../api/kinds/reservations/reservation-units.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { formatAmount } from '../../api/meta/quantity.ts';
import type { Idea } from './counterfactual.ts';
import type { ForkedCell } from './forked-cell.ts';

export function reservationIdeas({ tasks }: ForkedCell, task: Task): Idea[] {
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
    { kind: 'reservationEnds', text: `when reservation ${key} ends`, assumption: { ended: units } },
  ]);
}

/** Only tasks of its namespace may, and no unit of another. */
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

/** In a sentence; undefined: the task names no reservation, or a unit has room for it. */
export function whyNoUnit({ tasks }: ForkedCell, task: Task): string | undefined {
  const reservation = reservationFor(task);
  if (reservation === undefined) return undefined;
  const own = tasks.filter((one) => (reservationOf(one) ?? reservationFor(one)) === reservation);
  const units = [...unitRooms(own).values()];
  const [first] = units;
  if (!first) return `its label names reservation ${reservation}, which keeps no room or does not exist`;
  const requests = taskRequests(task.spec);
  if (units.some((unit) => hasRoomFor(unit, requests))) return undefined;
  const beyond = Object.entries(requests)
    .filter(([name, amount]) => name !== 'pods' && amount > (first.size[name] ?? 0))
    .map(
      ([name, amount]) =>
        `${name} ${formatAmount(name, amount)} of ${formatAmount(name, first.size[name] ?? 0)}`,
    );
  return beyond.length > 0
    ? `it asks for more than a unit of reservation ${reservation} keeps: ${beyond.join(', ')}`
    : `no unit of reservation ${reservation} has enough left for it`;
}
