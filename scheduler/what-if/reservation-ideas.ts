/** Ideas about room that reservations keep: the task could use it, or it could be given up. */
import { reservationLabel } from '../../api/kinds/jobs/job-labels.ts';
import { reservationFor, reservationOf } from '../../api/kinds/reservations/reservation-units.ts';
import type { Task } from '../../api/kinds/resources.ts';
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
