/**
 * Explains whether a Reservation has obtained the capacity that it requests. If not, explains why, and when
 * the capacity could become available.
 */
import { acceptedCondition } from '../../api/kinds/reservations/reservation-units.ts';
import type { Reservation } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';

export interface ReservationExplanation {
  type: 'Reservation';
  /** The reservation's `namespace/name`. */
  reservation: string;
  reason: string;
  message: string;
  units: number;
  /**
   * The number of the Reservation's placeholder tasks that have been placed on nodes. A placeholder task only
   * holds capacity for the Reservation.
   */
  placed: number;
  /** The number of tasks that run in the reserved capacity. */
  tasks: number;
  /** The earliest time at which all of the Reservation's placeholder tasks would fit on nodes. */
  earliest: string | undefined;
}

export function explainReservation(object: Reservation): ReservationExplanation {
  const { placed, tasks, earliest, conditions } = object.status;
  const { reason = 'New', message = 'the controller has not processed this reservation yet' } =
    conditionOf(conditions, acceptedCondition) ?? {};
  const [reservation, units] = [keyOf(object), object.spec.count];
  return { type: 'Reservation', reservation, reason, message, units, placed, tasks, earliest };
}
