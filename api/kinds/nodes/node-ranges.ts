/**
 * Where tasks of each node have their addresses, and how to get there: a ConfigMap of the controllers' (controllers/node-ipam),
 * which every agent follows, as none may read the Nodes of others. An entry reads like a route:
 *
 *   n1: 10.64.0.0/24 via 10.0.0.11
 *   n2: 10.64.1.0/24 via 10.0.0.12 fd64:0:0:1::/64 via fd00::12
 */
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

/** Reason of the node condition TaskNetworks: the node wants a part of the cluster's addresses for its tasks. */
export const awaitsRange = 'AwaitsAddresses';

/** A node has one of each family that it has an address of. */
export interface NodeRange {
  node: string;
  /** Of its tasks: `10.64.0.0/24`. */
  range: string;
  /** The node's own, of the same family. */
  address: string;
}

/** What is no entry is left out. */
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

/** Undefined for what is no range of addresses. */
export function rangeOrNone(text: string | undefined): AddressRange | undefined {
  try {
    return parseRange(text ?? '');
  } catch {
    return undefined;
  }
}

export function internalAddress({ status }: Node, family: Family): string | undefined {
  return status.addresses?.find(({ type, address }) => type === 'InternalIP' && familyOf(address) === family)
    ?.address;
}
