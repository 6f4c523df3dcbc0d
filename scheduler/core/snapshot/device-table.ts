/** Tracks each node's GPUs and how much of each GPU its tasks use. Part of the node table. */
import { type DeviceShares, freeDeviceCapacity } from '../../../api/kinds/tasks/devices.ts';

interface SlotDevices {
  names: readonly string[];
  /** For each GPU task on the node, how much of each GPU the task uses. */
  shares: readonly DeviceShares[];
  free: readonly number[];
}

const none: SlotDevices = { names: [], shares: [], free: [] };

export class DeviceTable {
  readonly #bySlot: (SlotDevices | undefined)[] = [];

  names(slot: number): readonly string[] {
    return (this.#bySlot[slot] ?? none).names;
  }

  /**
   * Returns the free capacity of each GPU on the node, in thousandths of a GPU. The GPU allocations listed in
   * `returned` are treated as already released.
   */
  free(slot: number, returned?: ReadonlySet<DeviceShares>): readonly number[] {
    const { names, shares, free } = this.#bySlot[slot] ?? none;
    if (!returned || returned.size === 0) return free;
    return freeDeviceCapacity(
      names,
      shares.filter((one) => !returned.has(one)),
    );
  }

  setNames(slot: number, names: readonly string[]): void {
    if (names.length > 0 || this.#bySlot[slot]) this.#put(slot, { ...(this.#bySlot[slot] ?? none), names });
  }

  charge(slot: number, shares: DeviceShares): void {
    const before = this.#bySlot[slot] ?? none;
    this.#put(slot, { ...before, shares: [...before.shares, shares] });
  }

  discharge(slot: number, shares: DeviceShares): void {
    const before = this.#bySlot[slot] ?? none;
    this.#put(slot, { ...before, shares: before.shares.filter((one) => one !== shares) });
  }

  #put(slot: number, { names, shares }: SlotDevices): void {
    this.#bySlot[slot] = { names, shares, free: freeDeviceCapacity(names, shares) };
  }
}
