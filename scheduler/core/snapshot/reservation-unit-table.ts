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
   * The Reservation that this entry belongs to. Each entry describes one placeholder task, which holds
   * capacity for a Reservation. Undefined if other tasks refer to the placeholder task, but the placeholder
   * itself does not exist.
   */
  reservation: string | undefined;
}

export class UnitTable {
  readonly #bySlot = new Map<number, Map<string, Unit>>();

  /**
   * Adds a task to the table if `times` is 1, or removes it if `times` is -1. The task is either a
   * placeholder that holds capacity for a Reservation, or a task that uses a placeholder's capacity. Returns
   * the resulting change in the resources charged to the node.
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
   * A Reservation holds capacity on nodes through placeholder tasks. Chooses the placeholder on this node
   * whose capacity a task with these requests would use, and returns its key. The API server makes the same
   * choice.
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
