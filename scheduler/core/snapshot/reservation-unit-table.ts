/**
 * Tracks the capacity that Reservations hold on each node, and how much of that capacity is in use. A
 * Reservation holds capacity through placeholder tasks, which the code calls units. This module is part of
 * the scheduler's node table.
 *
 * Invariant: a placeholder and the tasks that use its capacity are not counted twice. The node's usage
 * includes the placeholder's size or the tasks' total requests, whichever is larger. The scheduler may see a
 * task before the task's placeholder, and a task may outlive its placeholder. While the placeholder is
 * missing, the task's own requests are counted.
 */
import {
  chooseUnit,
  requestsOutsideUnit,
  type UnitCapacity,
  unitOverflow,
} from '../../../api/kinds/reservations/reservation-units.ts';
import { addAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';

/**
 * Identifies the reserved capacity that a task belongs to. A Reservation holds capacity through placeholder
 * tasks, which run nothing. For a task that uses such capacity, this names the placeholder. For a
 * placeholder, it names the placeholder itself.
 */
export interface UnitUse {
  /** The `namespace/name` of the placeholder task that holds capacity for the Reservation. */
  unit: string;
  /**
   * The `namespace/name` of the Reservation. A Reservation holds capacity through placeholder tasks. This
   * field is set only for a placeholder task, and not for the tasks that use the held capacity.
   */
  reservation?: string;
}

interface Unit extends UnitCapacity {
  /**
   * The `namespace/name` of the Reservation for which this placeholder task holds capacity.
   *
   * Undefined while the scheduler knows only of tasks that run in the reserved capacity, and not of the
   * placeholder itself. That happens if their watch events arrive first, or if they outlive the placeholder.
   */
  reservation: string | undefined;
}

export class UnitTable {
  readonly #bySlot = new Map<number, Map<string, Unit>>();

  /**
   * Updates a node's reserved capacity when a task is added (`times` is 1) or removed (`times` is -1).
   * Returns the amounts to add to the node's used resources.
   *
   * A Reservation holds capacity through a placeholder task, and other tasks can run in that capacity without
   * being counted twice. For example, adding a placeholder for 4 CPUs uses 4 CPUs of the node. Adding a 1-CPU
   * task inside that capacity uses no further CPU.
   */
  change(
    slot: number,
    { use, requests }: { use: UnitUse; requests: ResourceAmounts },
    times: 1 | -1,
  ): ResourceAmounts {
    const units = this.#bySlot.get(slot) ?? new Map<string, Unit>();
    const { unit: key, reservation } = use;
    const unit = units.get(key) ?? { key, reservation: undefined, size: {}, inside: {} };
    const before = heldBy(unit);
    if (reservation === undefined) addAmounts(unit.inside, requests, times);
    else {
      unit.size = times === 1 ? requests : {};
      unit.reservation = times === 1 ? reservation : undefined;
    }
    const change = heldBy(unit);
    addAmounts(change, before, -1);
    const isInUse =
      unit.reservation !== undefined || Object.values(unit.inside).some((amount) => amount !== 0);
    if (isInUse) this.#bySlot.set(slot, units.set(key, unit));
    else if (units.delete(key) && units.size === 0) this.#bySlot.delete(slot);
    return change;
  }

  /**
   * Predicts which part of a Reservation a task with these requests would use on the given node. A
   * Reservation holds capacity through placeholder tasks, and a node can have several of them. This method
   * picks the same placeholder as the API server would, and returns its `namespace/name`.
   */
  choose(slot: number, reservation: string, requests: ResourceAmounts): string | undefined {
    const units = this.#bySlot.get(slot);
    if (!units) return undefined;
    return chooseUnit(
      [...units.values()].filter((unit) => unit.reservation === reservation),
      requests,
    )?.key;
  }

  /**
   * Returns the unused part of the capacity that a placeholder task holds for a Reservation. Returns
   * undefined if the placeholder does not exist.
   */
  left(slot: number, key: string): ResourceAmounts | undefined {
    const unit = this.#bySlot.get(slot)?.get(key);
    if (unit?.reservation === undefined) return undefined;
    const left = { ...unit.size };
    for (const name in left)
      left[name] = Math.max(0, left[name]! - (name === 'pods' ? 0 : (unit.inside[name] ?? 0)));
    return left;
  }
}

function heldBy(unit: Unit): ResourceAmounts {
  const held = { ...unit.size };
  addAmounts(held, unitOverflow(unit));
  addAmounts(held, requestsOutsideUnit(unit.inside));
  return held;
}
