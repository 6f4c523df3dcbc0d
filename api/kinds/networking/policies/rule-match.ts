/**
 * Finds the network policy rule that allows a connection, mirroring the kernel rules that node agents
 * install. Pure functions.
 */
import { isInRange } from '../../../../lib/ip-address.ts';
import { blockRanges } from './address-block.ts';
import type { Allowance, Isolation, Peer } from './isolation.ts';
import type { Protocol } from './network-policy.ts';
import type { PeerGroup } from './peer-groups.ts';

/** A connection attempt, from the point of view of the task that a network policy applies to. */
export interface ConnectionAttempt {
  /**
   * The IP address at the other end of the connection, as seen from the task that the network policy applies
   * to.
   */
  address: string;
  protocol: Protocol;
  /**
   * The destination port of the connection. The destination port is used regardless of whether the task that
   * the network policy applies to is the client or the server.
   */
  port: number;
  /**
   * Checks whether the other end of the connection is one of the pods that a network policy rule selects.
   * `group` describes the selected pods (see peer-groups.ts). `element` is the IP address to look for, such
   * as `10.0.0.5`.
   *
   * If an egress rule uses a named port, the port number can differ between pods, so it must match too.
   * `element` is then an address and a port, joined by a dot as in an nftables set: `10.0.0.5 . 8080`.
   */
  isIn: (group: PeerGroup, element: string) => boolean;
}

/** Returns the first rule that allows the connection, if any. */
export function allowedBy({ allowances }: Isolation, attempt: ConnectionAttempt): Allowance | undefined {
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

function isPeer(peer: Peer, { address, protocol, port, isIn }: ConnectionAttempt): boolean {
  if ('block' in peer) return blockRanges(peer.block).some((range) => isInRange(range, address));
  const { group } = peer;
  if (!group.port) return isIn(group, address);
  return group.port.protocol === protocol && isIn(group, `${address} . ${port}`);
}
