/** The ranges that nodes get their parts of, as the flags of the controllers say them. */
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { type AddressRange, parseRanges, rangeBits, rangeFamily } from '../../lib/ip-address.ts';

/** Of one family. */
export interface ClusterRange {
  /** All addresses that can be allotted. */
  range: AddressRange;
  /** Addresses of a part. */
  partSize: bigint;
}

/** 4096 parts. Neither Docker, Podman nor the usual Kubernetes has its networks there. */
export const usualClusterRange = {
  clusterCidr: '10.64.0.0/12',
  nodeCidrMaskSize: '24',
  nodeCidrMaskSizeIpv6: '64',
};

/** Smaller parts have no room for the node, a task and what a network sets aside. */
const families = {
  4: { flag: 'node-cidr-mask-size', field: 'nodeCidrMaskSize', bits: 32, longestMask: 29 },
  6: { flag: 'node-cidr-mask-size-ipv6', field: 'nodeCidrMaskSizeIpv6', bits: 128, longestMask: 125 },
} as const;
const mostParts = 65_536n;

/** In the order in which nodes get them. Throws ApiError BadRequest naming the flag. */
export function readClusterRanges(flags: typeof usualClusterRange): ClusterRange[] {
  let ranges: AddressRange[];
  try {
    ranges = parseRanges(flags.clusterCidr);
  } catch (error) {
    throw new ApiError('BadRequest', `--cluster-cidr: ${messageOf(error)}`);
  }
  return ranges.map((range) => ({ range, partSize: partSizeOf(range, flags) }));
}

function partSizeOf(range: AddressRange, flags: typeof usualClusterRange): bigint {
  const { flag, field, bits: allBits, longestMask } = families[rangeFamily(range)];
  const given = flags[field];
  const refuse = (problem: string): never => {
    throw new ApiError('BadRequest', `--${flag}: ${problem}`);
  };
  const [bits, least] = [Number(given), rangeBits(range)];
  if (!/^\d{1,3}$/.test(given) || bits > longestMask || bits < least)
    return refuse(
      `must be a whole number from ${least}, as in --cluster-cidr, to ${longestMask}, not ${given}`,
    );
  const partSize = 1n << BigInt(allBits - bits);
  if (range.size / partSize > mostParts)
    return refuse(`would make more than ${mostParts} parts of ${flags.clusterCidr}`);
  return partSize;
}
