/**
 * The ConfigMap that holds the routes to each node's tasks. An entry lists the CIDRs of a node's tasks, each
 * with the node address to use as the next hop. controllers/networking/node-ipam writes the ConfigMap. All node agents
 * watch it, because an agent may not read other Node objects. For example:
 *
 *   n1: 10.64.0.0/24 via 10.0.0.11
 *   n2: 10.64.1.0/24 via 10.0.0.12 fd64:0:0:1::/64 via fd00::12
 */
import { tryOrUndefined } from '../../../lib/errors.ts';
import {
  type AddressRange,
  type Family,
  familyOf,
  parseRange,
  rangeFamily,
} from '../../../lib/ip-address.ts';
import { systemNamespace } from '../names.ts';
import type { Node } from './node.ts';

export const nodeRanges = { namespace: systemNamespace, name: 'gantry-node-ranges' } as const;

/** The `reason` of a node's TaskNetworks condition while the node has no CIDR for its tasks yet. */
export const awaitsRange = 'AwaitsAddresses';

/** A node's task CIDR. A node has one for each IP family in which it has an address. */
export interface NodeRange {
  node: string;
  /** The CIDR of the node's tasks, such as `10.64.0.0/24`. */
  range: string;
  /** The node's own address, in the same IP family as the task CIDR in `range`. */
  address: string;
}

/**
 * Parses the ConfigMap `gantry-node-ranges`, which lists the CIDRs of each node's tasks. Skips malformed
 * entries.
 */
export function readNodeRanges(data: Readonly<Record<string, string>> = {}): NodeRange[] {
  return Object.entries(data).flatMap(([node, entry]) =>
    [...entry.matchAll(/(\S+) via (\S+)/g)].flatMap(([, range = '', address = '']) => {
      const known = rangeOrNone(range);
      return known && familyOf(address) === rangeFamily(known) ? [{ node, range, address }] : [];
    }),
  );
}

export function nodeRangesData(ranges: readonly NodeRange[]): Record<string, string> {
  const data: Record<string, string> = {};
  for (const { node, range, address } of ranges)
    data[node] = [...(data[node] === undefined ? [] : [data[node]]), `${range} via ${address}`].join(' ');
  return data;
}

/** Parses a CIDR. Returns undefined if it is invalid. */
export function rangeOrNone(text: string | undefined): AddressRange | undefined {
  return tryOrUndefined(() => parseRange(text ?? ''));
}

export function internalAddress({ status }: Node, family: Family): string | undefined {
  return status.addresses?.find(({ type, address }) => type === 'InternalIP' && familyOf(address) === family)
    ?.address;
}
