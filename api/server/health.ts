/**
 * Serves /healthz, /livez and /readyz. Each named check is also served on its own subpath. `?verbose` lists
 * all checks, including warnings. A warning needs an administrator's attention, but does not make the server
 * unhealthy.
 */
import type { Backend } from './call.ts';
import { type ApiResponse, textResponse } from './http/request.ts';

export interface HealthCheck {
  name: string;
  /**
   * Whether the check affects only readiness and not liveness. Set it if restarting the server would not fix
   * a failure.
   */
  readinessOnly: boolean;
  /**
   * Whether a failure of this health check is only a warning. If so, the API server stays ready when the
   * check fails. Only authenticated clients see the reason.
   */
  isWarning?: boolean;
  /** Returns a description of the problem, or undefined if the check passes. Never rejects. */
  check: () => Promise<string | undefined>;
}

export async function healthResponse(
  checks: readonly HealthCheck[],
  path: string,
  { verbose, isKnown }: { verbose: boolean; isKnown: boolean },
): Promise<ApiResponse> {
  const [, root = '', only] = path.split('/');
  const wanted = checks.filter(
    ({ name, readinessOnly }) =>
      (only === undefined || name === only) && (root === 'readyz' || !readinessOnly),
  );
  if (only !== undefined && wanted.length === 0) return textResponse(404, `no such check: ${only}\n`);
  const results = await Promise.all(
    wanted.map(async ({ name, check, isWarning }) => ({ name, isWarning, problem: await check() })),
  );
  const failed = results.some(({ problem, isWarning }) => problem !== undefined && !isWarning);
  if (!failed && !verbose) return textResponse(200, 'ok');
  const lines = results.map(({ name, problem, isWarning }) => {
    if (problem === undefined) return `[+]${name} ok`;
    if (isWarning) return `[!]${name} warning: ${isKnown ? problem : 'reason withheld'}`;
    return `[-]${name} failed: ${problem}`;
  });
  const summary = failed ? `${root} check failed` : `${root} check passed`;
  return textResponse(failed ? 503 : 200, `${[...lines, summary].join('\n')}\n`);
}

/**
 * Returns the API server's health checks. Low disk space and expiring certificates only produce warnings. A
 * failed check would send traffic to another API server, which would not help with these problems.
 */
export function healthChecks(
  { cache, store, certificates }: Backend,
  isClosing: () => boolean,
): HealthCheck[] {
  return [
    { name: 'ping', readinessOnly: false, check: async () => undefined },
    {
      name: 'store',
      readinessOnly: true,
      check: () =>
        store.get('/registry/health').then(
          () => undefined,
          () => 'the storage backend is not responding',
        ),
    },
    {
      name: 'watch-cache',
      readinessOnly: true,
      check: async () => (cache.synced ? undefined : 'the watch cache has not synced yet'),
    },
    {
      name: 'store-space',
      readinessOnly: true,
      isWarning: true,
      check: () => store.shortage().catch(() => undefined),
    },
    {
      name: 'certificates',
      readinessOnly: true,
      isWarning: true,
      check: async () =>
        certificates
          .ending()
          .map(({ message }) => message)
          .join('; ') || undefined,
    },
    { name: 'shutdown', readinessOnly: true, check: async () => (isClosing() ? 'shutting down' : undefined) },
  ];
}
