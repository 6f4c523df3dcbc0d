/**
 * Finds stale conntrack entries. Conntrack keeps sending a flow to its first endpoint, even after that
 * endpoint has been removed from the Service. This breaks UDP flows, and TCP connection attempts that have
 * had no response yet. Pure functions that parse `conntrack` output such as:
 *
 *   udp 17 29 src=10.0.0.9 dst=10.96.0.7 sport=4711 dport=53 src=10.0.0.1 dst=10.0.0.9 sport=8080 dport=4711 …
 */
import type { ServicePortRule } from './virtual-ips.ts';

/** The current endpoints of each Service port, keyed by address and port (`10.96.0.7 53`). */
export type ServiceTargets = ReadonlyMap<string, readonly string[]>;

/**
 * The `conntrack` options that select which connections may be reset when their Service endpoint is removed:
 * all UDP flows, and TCP connections that are still waiting for their first response. An established TCP
 * connection is left alone, because it cannot move to another endpoint.
 */
export const conntrackFilters = { UDP: ['-p', 'udp'], TCP: ['-p', 'tcp', '--state', 'SYN_SENT'] } as const;

export function serviceTargets(
  rules: readonly ServicePortRule[],
  protocol: keyof typeof conntrackFilters,
): ServiceTargets {
  const own = rules.filter((rule) => rule.protocol === protocol);
  return new Map(own.map(({ address, port, targets }) => [`${address} ${port}`, targets]));
}

const entry = /dst=(\S+) sport=\d+ dport=(\d+) .*?src=(\S+) dst=\S+ sport=(\d+)/;

/**
 * Finds stale conntrack entries. An entry is stale if it sends the traffic for a Service port to an endpoint
 * that no longer belongs to that port. Returns one `conntrack` filter for each stale pair of Service port and
 * endpoint.
 */
export function staleConntrackEntries(listed: string, targets: ServiceTargets): Set<string> {
  const ways = listed.split('\n').flatMap((line) => {
    const [, address, port, to, toPort] = entry.exec(line) ?? [];
    const right = targets.get(`${address} ${port}`);
    if (!right || right.includes(`${to} . ${toPort}`)) return [];
    return [`--orig-dst ${address} --orig-port-dst ${port} --reply-src ${to} --reply-port-src ${toPort}`];
  });
  return new Set(ways);
}
