/** Explains whether a reservation has its capacity, and if not, why and when it could. */
import { acceptedCondition } from '../../api/kinds/reservations/reservation-units.ts';
import type { Reservation } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';

export interface ReservationExplanation {
  type: 'Reservation';
  /** `namespace/name` */
  reservation: string;
  reason: string;
  message: string;
  units: number;
  /** How many of the units have capacity. */
  placed: number;
  /** How many tasks run in the units. */
  tasks: number;
  /** The earliest time at which all units would have capacity. */
  earliest: string | undefined;
}

export function explainReservation(object: Reservation): ReservationExplanation {
  const { placed, tasks, earliest, conditions } = object.status;
  const { reason = 'New', message = 'no controller has looked at it yet' } =
    conditionOf(conditions, acceptedCondition) ?? {};
  const [reservation, units] = [keyOf(object), object.spec.count];
  return { type: 'Reservation', reservation, reason, message, units, placed, tasks, earliest };
}
