/**
 * Converts between Mesos resources and Gantry's resource amounts. Mesos measures CPU in cores and memory and
 * disk in MiB; Gantry uses millicores and bytes. Ports are ranges and are handled separately.
 */
import { gpuMilli, wholeDevice } from '../../api/kinds/tasks/devices.ts';
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Range, Resource } from './messages.ts';

const mebibyte = 1024 ** 2;

/**
 * Maps each Mesos resource name to a pair: the Gantry resource name and a conversion factor. The factor is
 * the number of Gantry units in one Mesos unit.
 */
const units: Readonly<Record<string, readonly [string, number]>> = {
  cpus: ['cpu', 1000],
  mem: ['memory', mebibyte],
  disk: ['ephemeral-storage', mebibyte],
  gpus: [gpuMilli, wholeDevice],
};

/** Returns the Mesos name of a Gantry resource, and the number of Gantry units per Mesos unit. */
export function unitOf(resource: string): readonly [string, number] {
  const [theirs, [, unit]] = Object.entries(units).find(([, [here]]) => here === resource) ?? [
    resource,
    ['', 1],
  ];
  return [theirs, unit];
}

/**
 * Converts Mesos scalar resources to Gantry's resource names and units, and sums them by name. A resource
 * that is not listed in `units` keeps its Mesos name and is rounded up to a whole number.
 */
export function amountsOf(resources: readonly Resource[]): ResourceAmounts {
  const amounts: ResourceAmounts = {};
  for (const { name, scalar } of resources) {
    if (!scalar) continue;
    const [here, unit] = units[name] ?? [name, 1];
    // Convert to an integer amount, rounding up. The value is first rounded to three decimal places, which is
    // the precision of Mesos scalars.
    amounts[here] = (amounts[here] ?? 0) + Math.ceil(Math.round(scalar.value * 1000) * (unit / 1000));
  }
  return amounts;
}

/**
 * Converts resource amounts, such as CPU and memory, to Mesos scalar resources. Memory and disk are rounded
 * down to whole MiB. Zero amounts are omitted.
 */
export function scalarsOf(amounts: ResourceAmounts): Resource[] {
  return Object.entries(units).flatMap(([name, [here, unit]]) => {
    const amount = amounts[here] ?? 0;
    const value = name === 'cpus' ? amount / unit : Math.floor(amount / unit);
    return value > 0 ? [{ name, type: 'SCALAR' as const, scalar: { value } }] : [];
  });
}

/** Converts resource amounts (such as CPU and memory) and port ranges to a list of Mesos resources. */
export function resourcesOf(amounts: ResourceAmounts, ports: readonly Range[]): Resource[] {
  const ranges: Resource = { name: 'ports', type: 'RANGES', ranges: { range: [...ports] } };
  return [...scalarsOf(amounts), ...(ports.length > 0 ? [ranges] : [])];
}

/** Returns the ranges of the `ports` resources, in ascending order. */
export function portsOf(resources: readonly Resource[]): Range[] {
  return resources
    .filter(({ name }) => name === 'ports')
    .flatMap(({ ranges }) => ranges?.range ?? [])
    .sort((left, right) => left.begin - right.begin);
}
