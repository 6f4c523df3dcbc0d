/**
 * The address ranges of a cluster's tasks and Services. The first server chooses them, and publishes them in
 * the cluster-info ConfigMap for the machines that join. A range never changes, because tasks and Services
 * keep their addresses.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { defaultServiceCidr } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import { defaultClusterRange } from '../../controllers/networking/node-ipam/cluster-range.ts';
import { messageOf } from '../../lib/errors.ts';
import {
  type AddressRange,
  type Family,
  familyNames,
  overlap,
  parseRange,
  parseRanges,
  rangeBits,
  rangeFamily,
  rangeText,
} from '../../lib/ip-address.ts';
import { allAddresses, familySyntax } from '../../nodeagent/network/ip-family.ts';
import type { ClusterRanges } from '../plan.ts';
import type { RangeFlags } from './machine-flags.ts';
import type { MachineRecord } from './machine-home.ts';

export type RangeUse = keyof ClusterRanges;
type Place = Pick<MachineRecord, 'address' | 'secondAddress' | 'ranges'>;

export const rangeUses = ['tasks', 'services'] as const satisfies RangeUse[];
export const rangeFlags: Readonly<Record<RangeUse, string>> = {
  tasks: '--cluster-cidr',
  services: '--service-cidr',
};

const defaults = {
  4: { tasks: defaultClusterRange.clusterCidr, services: defaultServiceCidr },
  6: { tasks: 'fd67:616e:7472::/49', services: 'fd67:616e:7472:ffff::/112' },
} as const;

/** The shortest and longest prefix. A task range holds from 1 to 65,536 node subnets. */
const prefixLengths = {
  4: { tasks: [8, 24], services: [12, 28] },
  6: { tasks: [48, 64], services: [108, 124] },
} as const;

/** Unspecified, loopback, link-local and multicast addresses. */
const reserved = [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/4',
  '::/8',
  'fe80::/10',
  'ff00::/8',
];

/**
 * Returns the ranges that the machine uses: one for each of its IP families, in the order of its addresses. A
 * family without a saved range has the default.
 */
export function rangesOf(machine: Place): ClusterRanges {
  const listOf = (use: RangeUse): string =>
    familiesOf(machine)
      .map((family) => rangeIn(machine.ranges?.[use], family) ?? defaults[family][use])
      .join(',');
  return { tasks: listOf('tasks'), services: listOf('services') };
}

/**
 * Returns the ranges to save for a server at `place`, or undefined if it has the defaults. Throws ApiError
 * BadRequest for an invalid flag, and Conflict for one that would change a range of the `known` cluster.
 */
export function planRanges(
  known: MachineRecord | undefined,
  { clusterCidr, serviceCidr }: RangeFlags,
  place: Place,
): ClusterRanges | undefined {
  if (clusterCidr === undefined && serviceCidr === undefined) return known?.ranges;
  const given = { tasks: clusterCidr, services: serviceCidr };
  const merged = (use: RangeUse): string => {
    const wanted = given[use] === undefined ? [] : readRanges(given[use], use, place);
    for (const range of wanted) refuseChange(range, use, known);
    // List the flag's ranges before the saved ones, because `rangesOf` takes the first range of each IP family.
    return [...wanted.map(rangeText), ...(known?.ranges ? [known.ranges[use]] : [])].join(',');
  };
  const ranges = rangesOf({ ...place, ranges: { tasks: merged('tasks'), services: merged('services') } });
  for (const tasks of parseRanges(ranges.tasks))
    for (const services of parseRanges(ranges.services))
      if (overlap(tasks, services))
        throw new ApiError(
          'BadRequest',
          `the task range ${rangeText(tasks)} overlaps the Service range ${rangeText(services)}; choose separate ranges with --cluster-cidr and --service-cidr`,
        );
  return ranges;
}

/** Returns the entries of the cluster-info ConfigMap that hold the ranges. */
export function rangesData({ tasks, services }: ClusterRanges): Record<string, string> {
  return { clusterCidr: tasks, serviceCidr: services };
}

/**
 * Reads the ranges from the data of the cluster-info ConfigMap. Returns undefined if they are unknown, because
 * `gantry server` did not create the cluster.
 */
export function rangesInData(data: Readonly<Record<string, string>> = {}): ClusterRanges | undefined {
  if (data['cluster'] === undefined) return undefined;
  // Earlier versions publish no ranges, and always use the defaults.
  return {
    tasks: data['clusterCidr'] ?? `${defaults[4].tasks},${defaults[6].tasks}`,
    services: data['serviceCidr'] ?? `${defaults[4].services},${defaults[6].services}`,
  };
}

function readRanges(text: string, use: RangeUse, place: Place): AddressRange[] {
  const refuse = (problem: string): never => {
    throw new ApiError('BadRequest', `${rangeFlags[use]} ${problem}`);
  };
  let ranges: AddressRange[];
  try {
    ranges = parseRanges(text);
  } catch (error) {
    return refuse(messageOf(error));
  }
  for (const range of ranges) {
    const [cidr, family] = [rangeText(range), rangeFamily(range)];
    const [shortest, longest] = prefixLengths[family][use];
    if (!familiesOf(place).includes(family))
      refuse(`${cidr} needs an ${familyNames[family]} address of this machine in --address`);
    if (rangeBits(range) < shortest || rangeBits(range) > longest)
      refuse(`${cidr} must have a prefix length from ${shortest} to ${longest}`);
    const special = reserved.find((each) => overlap(parseRange(each), range));
    if (special) refuse(`${cidr} overlaps the reserved range ${special}; choose a private range`);
  }
  return ranges;
}

function refuseChange(range: AddressRange, use: RangeUse, known: MachineRecord | undefined): void {
  const current = known && rangeIn(rangesOf(known)[use], rangeFamily(range));
  if (current === undefined || current === rangeText(range)) return;
  throw new ApiError(
    'Conflict',
    `${rangeFlags[use]} ${rangeText(range)}: the cluster uses ${current}, and its ranges cannot change; omit the flag, or create a new cluster`,
  );
}

function familiesOf(place: Place): Family[] {
  return allAddresses(place).map((address) => familySyntax(address).family);
}

function rangeIn(list: string | undefined, family: Family): string | undefined {
  return list?.split(',').find((cidr) => cidr !== '' && familySyntax(cidr).family === family);
}
