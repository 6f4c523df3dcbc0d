/** Parses the cluster CIDR flags, which define the ranges that node subnets are allocated from. */
import { ApiError } from '../../../api/meta/api-error.ts';
import { messageOf } from '../../../lib/errors.ts';
import { type AddressRange, parseRanges, rangeBits, rangeFamily } from '../../../lib/ip-address.ts';

/** The cluster CIDR of one IP family. */
export interface ClusterRange {
  /** The whole range that node subnets are allocated from. */
  range: AddressRange;
  /** The number of addresses in each node's subnet. */
  partSize: bigint;
}

/**
 * The defaults for the cluster CIDR and the size of each node's subnet. They allow 4096 nodes. The CIDR does
 * not overlap the default networks of Docker, Podman or common Kubernetes setups.
 */
export const defaultClusterRange = {
  clusterCidr: '10.64.0.0/12',
  nodeCidrMaskSize: '24',
  nodeCidrMaskSizeIpv6: '64',
};

/**
 * The command line flag and subnet size limits for each IP family. `longestMask` is the longest prefix length
 * allowed for a node's subnet. A subnet of that size just holds the node, one task and the reserved
 * addresses.
 */
const families = {
  4: { flag: 'node-cidr-mask-size', field: 'nodeCidrMaskSize', bits: 32, longestMask: 29 },
  6: { flag: 'node-cidr-mask-size-ipv6', field: 'nodeCidrMaskSizeIpv6', bits: 128, longestMask: 125 },
} as const;
const maxSubnets = 65_536n;

/**
 * Returns the cluster CIDRs, in the order in which they appear in a node's podCIDRs. Throws ApiError
 * BadRequest, naming the flag, if a value is invalid.
 */
export function readClusterRanges(flags: typeof defaultClusterRange): ClusterRange[] {
  let ranges: AddressRange[];
  try {
    ranges = parseRanges(flags.clusterCidr);
  } catch (error) {
    throw new ApiError('BadRequest', `--cluster-cidr: ${messageOf(error)}`);
  }
  return ranges.map((range) => ({ range, partSize: subnetSizeOf(range, flags) }));
}

function subnetSizeOf(range: AddressRange, flags: typeof defaultClusterRange): bigint {
  const { flag, field, bits: allBits, longestMask } = families[rangeFamily(range)];
  const given = flags[field];
  const refuse = (problem: string): never => {
    throw new ApiError('BadRequest', `--${flag}: ${problem}`);
  };
  const [bits, least] = [Number(given), rangeBits(range)];
  if (!/^\d{1,3}$/.test(given) || bits > longestMask || bits < least)
    return refuse(
      `must be an integer between ${least} (the prefix length of --cluster-cidr) and ${longestMask}, but is ${given}`,
    );
  const partSize = 1n << BigInt(allBits - bits);
  if (range.size / partSize > maxSubnets)
    return refuse(
      `would split ${flags.clusterCidr} into more than ${maxSubnets} node subnets; lower --${flag}, or use a smaller range for --cluster-cidr`,
    );
  return partSize;
}
