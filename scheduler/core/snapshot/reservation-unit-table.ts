/**
 * Tracks the placeholder tasks of Reservations (called units in the code), each of which holds capacity on a
 * node, and the resources used by the tasks that run on that capacity. Part of the node table.
 *
 * Invariant: a node is charged either the placeholder's size or the total requests of the tasks that use it,
 * whichever is larger. If a task is seen before its placeholder or outlives it, the node is charged the
 * task's own requests.
 */
import {
  chooseUnit,
  requestsOutsideUnit,
  type UnitCapacity,
  unitOverflow,
} from '../../../api/kinds/reservations/reservation-units.ts';
import { addAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';

/**
 * Identifies a placeholder task of a Reservation. It is set both on the placeholder itself and on the tasks
 * that use its capacity.
 */
export interface UnitUse {
  /** The `namespace/name` of the Reservation's placeholder task. */
  unit: string;
  /**
   * The `namespace/name` of the Reservation. Set only on the placeholder task itself, not on the tasks that
   * use its capacity.
   */
  reservation?: string;
}

interface Unit extends UnitCapacity {
  /**
   * The Reservation that owns this placeholder task, or undefined if tasks refer to a placeholder that does
   * not exist.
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
   * Returns the Reservation's placeholder task on this node whose capacity a task with these requests would
   * use. The API server makes the same choice.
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
   * Returns the unused capacity of a Reservation's placeholder task, or undefined if the placeholder does not
   * exist.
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
