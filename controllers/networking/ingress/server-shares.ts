/** Converts the traffic shares of a backend's endpoints to those of its servers. Pure functions. */
import type { Endpoint } from '../../../api/kinds/services/endpoint-slice.ts';
import { splitTraffic, trafficShareOf } from '../../../api/kinds/services/traffic-share.ts';
import type { Server } from './routes.ts';

export interface NamedServer extends Pick<Endpoint, 'hints'> {
  name: string;
  server: Server;
}

/** Returns the servers that get requests, by name. The servers of a job's new version have a `share`. */
export function serversWithShares(candidates: readonly NamedServer[]): ReadonlyMap<string, Server> {
  const { limited, others } = splitTraffic(candidates);
  // Give the new version explicit shares even if an even split is within its traffic limit, because the failure of
  // a stable server would push an even split over the limit.
  const fixesEvenShare = limited.length === 0 && others.some((candidate) => !trafficShareOf(candidate));
  const servers = new Map<string, Server>();
  for (const { members, percent } of limited)
    for (const { name, server } of members)
      servers.set(name, { ...server, share: percent / 100 / members.length });
  for (const candidate of others) {
    const isLimited = fixesEvenShare && (trafficShareOf(candidate)?.percent ?? 100) < 100;
    const { name, server } = candidate;
    servers.set(name, isLimited ? { ...server, share: 1 / others.length } : server);
  }
  return servers;
}
