/**
 * Passive health checks for backend servers. They are needed because a task on a lost node stays Ready for a
 * while. HAProxy marks a server down after three consecutive connection failures, and then checks it every
 * second until it recovers. Healthy servers are checked only once a day. Pure functions.
 */
import type { Routes, Server } from '../routes.ts';

export const isHealthChecked = ({ wakes, isStandby }: Server): boolean => !wakes && !isStandby;

export function healthCheckOptions(server: Server): string {
  if (!isHealthChecked(server)) return server.isStandby ? ' backup' : '';
  return ' check inter 24h fastinter 1s downinter 1s rise 1 observe layer4 error-limit 3 on-error mark-down';
}

/**
 * Adds a backup server to each HAProxy backend that has health checks.
 *
 * A task without a readiness probe becomes Ready before it starts listening, so HAProxy may mark all regular
 * servers as down. The backup server is a copy of one of the regular servers. It makes HAProxy keep trying to
 * connect for a few seconds in that situation.
 */
export function withStandbys(routes: Routes): Routes {
  const backends = [...routes.backends].map(([backend, servers]) => {
    const [name, last] = [...servers].findLast(([, { share }]) => share === undefined) ?? [];
    if (!last || !isHealthChecked(last)) return [backend, servers] as const;
    return [backend, new Map(servers).set(`${name}:standby`, { ...last, isStandby: true })] as const;
  });
  return { ...routes, backends: new Map(backends) };
}
