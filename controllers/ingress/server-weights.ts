/** Converts the traffic shares of a backend's endpoints to HAProxy server weights. Pure functions. */
import type { Endpoint } from '../../api/kinds/services/endpoint-slice.ts';
import { splitTraffic, trafficShareOf } from '../../api/kinds/services/traffic-share.ts';
import type { Server } from './routes.ts';

export interface NamedServer extends Pick<Endpoint, 'hints'> {
  name: string;
  server: Server;
}

/** The highest server weight that HAProxy accepts. */
const maxWeight = 256;

/** Returns the servers that get requests, by name. The weights of each version add up to exactly its share. */
export function weightedServers(candidates: readonly NamedServer[]): ReadonlyMap<string, Server> {
  const { limited, others } = splitTraffic(candidates);
  if (limited.length === 0) {
    const hasStable = others.some((candidate) => !trafficShareOf(candidate));
    return new Map(
      others.map(({ name, server, ...hinted }): [string, Server] => [
        name,
        hasStable && trafficShareOf(hinted) ? { ...server, isLimited: true } : server,
      ]),
    );
  }
  const rest = { members: others, percent: limited.reduce((left, { percent }) => left - percent, 100) };
  const portions = [...limited, rest];
  const perPercent = Math.floor(
    Math.min(...portions.map(({ members, percent }) => (maxWeight * members.length) / percent)),
  );
  return new Map(
    portions.flatMap((portion) => {
      const { members, percent } = portion;
      const total = percent * perPercent;
      // Weights are integers, so the first servers get the remainder: 10 over 4 servers gives 3, 3, 2, 2.
      return members.map(({ name, server }, at): [string, Server] => {
        const weight = Math.floor(total / members.length) + (at < total % members.length ? 1 : 0);
        return [name, { ...server, weight, ...(portion === rest ? {} : { isLimited: true }) }];
      });
    }),
  );
}
