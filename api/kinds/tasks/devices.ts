/**
 * Allocation of shareable devices: a node's GPUs, each divided into 1000 milli-GPUs. The scheduler and the
 * API server both use this file when binding tasks, so they choose the same devices.
 *
 * A task requests `gantry.dev/gpu-milli`. Less than 1000 is a fraction of one shared GPU. A multiple of 1000
 * requests whole GPUs, used exclusively.
 */
import { type ResourceAmounts, resourceAmounts } from '../../meta/quantity.ts';
import type { NodeStatus } from '../nodes/node.ts';

/** The resource name for GPUs, in thousandths of a device. */
export const gpuMilli = 'gantry.dev/gpu-milli';
export const wholeDevice = 1000;

/** The milli-GPUs allocated on each device, keyed by device name. */
export type DeviceShares = Readonly<Record<string, number>>;

/**
 * Returns a node's allocatable resources from its status. `gantry.dev/gpu-milli` is not taken from
 * `status.allocatable`. It is computed as 1000 for each GPU in `status.devices`.
 */
export function allocatableOf({
  allocatable,
  devices = [],
}: Pick<NodeStatus, 'allocatable' | 'devices'>): ResourceAmounts {
  const amounts = resourceAmounts(allocatable);
  if (devices.length > 0) amounts[gpuMilli] = devices.length * wholeDevice;
  else delete amounts[gpuMilli];
  return amounts;
}

/**
 * Chooses the GPUs for a request of `milli` milli-GPUs, and returns their indexes in `free`. `free` holds the
 * free milli-GPUs of each device. A fractional request gets the fullest device on which it still fits. A
 * request for whole GPUs gets the first unused devices. Returns undefined if the request does not fit.
 */
export function chooseDevices(free: readonly number[], milli: number): number[] | undefined {
  if (milli < wholeDevice) {
    let best = -1;
    for (let at = 0; at < free.length; at++)
      if (free[at]! >= milli && (best < 0 || free[at]! < free[best]!)) best = at;
    return best < 0 ? undefined : [best];
  }
  const whole: number[] = [];
  for (let at = 0; at < free.length && whole.length * wholeDevice < milli; at++)
    if (free[at] === wholeDevice) whole.push(at);
  return whole.length * wholeDevice === milli ? whole : undefined;
}

/**
 * Returns how many milli-GPUs a task's GPU request uses on each of the devices that were chosen for the task.
 */
export function chosenDeviceShares(
  names: readonly string[],
  chosen: readonly number[],
  milli: number,
): DeviceShares {
  return Object.fromEntries(chosen.map((at) => [names[at] ?? '', Math.min(milli, wholeDevice)]));
}

/**
 * Returns the free milli-GPUs of each device in `names`, never less than zero. Allocations on devices that no
 * longer exist are ignored.
 */
export function freeDeviceCapacity(names: readonly string[], shares: Iterable<DeviceShares>): number[] {
  const used: Record<string, number> = {};
  for (const one of shares) for (const name in one) used[name] = (used[name] ?? 0) + one[name]!;
  return names.map((name) => Math.max(0, wholeDevice - (used[name] ?? 0)));
}
