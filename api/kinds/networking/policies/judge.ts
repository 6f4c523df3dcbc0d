/** Whether a connection is allowed, and by which rule of which policy: what the kernel decides by the rules that agents make. Pure. */
import { isInRange } from '../../../../lib/ip-address.ts';
import { blockRanges } from './address-block.ts';
import type { Allowance, Isolation, Peer } from './isolation.ts';
import type { Protocol } from './network-policy.ts';
import type { PeerGroup } from './peer-groups.ts';

/** Seen from the task that is isolated. */
export interface Attempt {
  /** Of the other side. */
  address: string;
  protocol: Protocol;
  /** That is connected to, on whichever side it is. */
  port: number;
  /** Whether the element is one of the group's (peer-groups.ts). */
  isIn: (group: PeerGroup, element: string) => boolean;
}

/** The first rule that allows it. */
export function allowedBy({ allowances }: Isolation, attempt: Attempt): Allowance | undefined {
  return allowances.find(
    ({ peers, ports }) =>
      (peers?.some((peer) => isPeer(peer, attempt)) ?? true) &&
      (ports?.some(
        ({ protocol, first, last }) =>
          protocol === attempt.protocol && first <= attempt.port && attempt.port <= last,
      ) ??
        true),
  );
}

function isPeer(peer: Peer, { address, protocol, port, isIn }: Attempt): boolean {
  if ('block' in peer) return blockRanges(peer.block).some((range) => isInRange(range, address));
  const { group } = peer;
  if (!group.port) return isIn(group, address);
  return group.port.protocol === protocol && isIn(group, `${address} . ${port}`);
}
