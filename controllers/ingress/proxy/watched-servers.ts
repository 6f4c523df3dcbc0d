/**
 * The task of a lost node counts as ready for a while. So a server that takes three connections in a row no more gets none until it
 * takes one again, which is tried every second; those that do well are hardly ever asked. Pure.
 */
import type { Routes, Server } from '../routes.ts';

export const isWatched = ({ wakes, isStandby }: Server): boolean => !wakes && !isStandby;

export function watchOptions(server: Server): string {
  if (!isWatched(server)) return server.isStandby ? ' backup' : '';
  return ' check inter 24h fastinter 1s downinter 1s rise 1 observe layer4 error-limit 3 on-error mark-down';
}

/** Where none takes connections, one is tried all the same, for some seconds: tasks without a probe are ready before they listen. */
export function withStandbys(routes: Routes): Routes {
  const backends = [...routes.backends].map(([backend, servers]) => {
    const [name, last] = [...servers].at(-1) ?? [];
    if (!last || !isWatched(last)) return [backend, servers] as const;
    const { weight: _weight, ...standby } = last;
    return [backend, new Map(servers).set(`${name}:standby`, { ...standby, isStandby: true })] as const;
  });
  return { ...routes, backends: new Map(backends) };
}
