/**
 * Tracks the capacity that Reservations hold on each node, and how much of it tasks use. A Reservation holds
 * capacity through placeholder tasks, which the code calls units. Part of the node table.
 *
 * Invariant: a placeholder and the tasks that use its capacity are not counted twice. The node's usage
 * includes the placeholder's size or the tasks' total requests, whichever is larger. A task can be seen
 * before its placeholder, or outlive it. The task's own requests are then counted.
 */
import {
  chooseUnit,
  requestsOutsideUnit,
  type UnitCapacity,
  unitOverflow,
} from '../../../api/kinds/reservations/reservation-units.ts';
import { addAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';

/**
 * Identifies a placeholder task, which only holds capacity for a Reservation. This reference is set on the
 * placeholder itself, and on each task that uses the placeholder's capacity.
 */
export interface UnitUse {
  /** The `namespace/name` of the placeholder task that holds capacity for the Reservation. */
  unit: string;
  /**
   * The `namespace/name` of the Reservation. Set only on the placeholder task itself, not on the tasks that
   * use its capacity.
   */
  reservation?: string;
}

interface Unit extends UnitCapacity {
  /**
   * The Reservation for which this placeholder task holds capacity. Undefined if the placeholder does not
   * exist but other tasks still refer to it.
   */
  reservation: string | undefined;
}

export class UnitTable {
  readonly #bySlot = new Map<number, Map<string, Unit>>();

  /**
   * Adds (1) or removes (-1) a Reservation's placeholder task, or a task that uses its capacity. Returns the
   * resulting change in the resources charged to the node.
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
   * Chooses the reserved capacity that a task with these requests would use on this node. Returns the key of
   * the placeholder task that holds this capacity for the Reservation. The API server makes the same choice.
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
