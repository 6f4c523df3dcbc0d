/**
 * Pure functions that decide whether the Mesos master trusts the annotations on a task or Reservation. Any
 * tenant can write annotations, but the master uses its own permissions when it acts on them. The master
 * therefore trusts only well-formed annotations on objects in its own namespace. Untrusted objects still
 * count toward their nodes' resource usage.
 */
import type { Reservation, Task } from '../../api/kinds/resources.ts';
import { mesosReservedAnnotation } from '../reservations/stored-reservation.ts';
import { originAnnotation } from '../tasks/origin.ts';
import { acknowledgedAnnotation } from './acknowledged.ts';

type Check = (value: unknown) => boolean;
type Shapes = Readonly<Record<string, Check>>;

const isString: Check = (value) => typeof value === 'string';
const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;
const isAmounts: Check = (value) => isRecord(value) && Object.values(value).every(Number.isFinite);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const withFields =
  (fields: Shapes): Check =>
  (value) =>
    isRecord(value) && Object.entries(fields).every(([name, check]) => check(value[name]));

const taskShapes: Shapes = {
  [originAnnotation]: withFields({
    framework: isString,
    agent: isString,
    role: isString,
    tasks: listOf(withFields({ id: isString, container: isString })),
  }),
  [acknowledgedAnnotation]: listOf(isString),
  [mesosReservedAnnotation]: isAmounts,
};
const reservationShapes: Shapes = {
  [mesosReservedAnnotation]: withFields({ agent: isString, role: isString, room: isAmounts }),
};

export function trustedTask(task: Task, namespace: string): Task {
  return withoutUntrusted(task, namespace, taskShapes);
}

export function trustedReservation(reservation: Reservation, namespace: string): Reservation {
  return withoutUntrusted(reservation, namespace, reservationShapes);
}

function withoutUntrusted<T extends Task | Reservation>(object: T, namespace: string, shapes: Shapes): T {
  const { metadata } = object;
  const all = Object.entries(metadata.annotations ?? {});
  const trusted = all.filter(
    ([name, text]) =>
      !Object.hasOwn(shapes, name) || (metadata.namespace === namespace && hasShape(text, shapes[name]!)),
  );
  if (trusted.length === all.length) return object;
  return { ...object, metadata: { ...metadata, annotations: Object.fromEntries(trusted) } };
}

function hasShape(text: string, check: Check): boolean {
  try {
    return check(JSON.parse(text));
  } catch {
    return false;
  }
}
