/** Resolves the Secret and the service that the authentication annotations of an Ingress name. Pure functions. */
import { deniedMessage, type IngressSettings } from '../../../../api/kinds/networking/ingress-settings.ts';
import type { ExternalAuth } from '../../../../api/kinds/networking/nginx/access-settings.ts';
import type { Secret } from '../../../../api/kinds/resources.ts';
import { type DestinationLookup, destinationOf, resolveDestination } from '../destinations/destination.ts';
import type { Authentication, AuthService } from '../policies.ts';
import type { Problem } from '../routes.ts';
import { passwordsIn } from './htpasswd.ts';

interface Context {
  namespace: string;
  cluster: DestinationLookup & { secret(key: string): Secret | undefined };
  /** Returns whether the namespace owns the host and has an Ingress rule for it. */
  ownsHost(host: string): boolean;
}

export interface ResolvedAuthentication {
  /** Unset if no client could be authenticated, in which case the Ingress must not be served. */
  authentication?: Authentication;
  problems: Problem[];
}

export function resolveAuthentication(settings: IngressSettings, context: Context): ResolvedAuthentication {
  const { basicAuth, externalAuth, satisfiesAny = false } = settings;
  const { namespace, cluster } = context;
  const authentication: Authentication = { namespace, satisfiesAny };
  const problems: Problem[] = [];
  if (basicAuth) {
    const { users, problem } = passwordsIn(
      cluster.secret(`${namespace}/${basicAuth.secret}`),
      basicAuth.isMap,
    );
    const message = `its auth-secret ${basicAuth.secret} ${problem}`;
    if (users.size === 0) return { problems: [{ reason: 'BadAuthSecret', message: deniedMessage(message) }] };
    if (problem) problems.push({ reason: 'BadAuthSecret', message: `Secret ${basicAuth.secret} ${problem}` });
    authentication.basic = { users, realm: basicAuth.realm };
  }
  if (externalAuth) {
    const { service, problem } = authServiceOf(externalAuth, context);
    if (!service) {
      const message = deniedMessage(`its auth-url cannot be used: ${problem}`);
      return { problems: [{ reason: 'BadAuthUrl', message }] };
    }
    if (problem) problems.push({ reason: 'BadAuthUrl', message: `auth-url: ${problem}: requests get 503` });
    authentication.external = { ...externalAuth, service };
  }
  return { authentication, problems };
}

function authServiceOf(
  { url: { host, port, isHttps } }: ExternalAuth,
  { namespace, cluster, ownsHost }: Context,
): { service?: AuthService; problem?: string | undefined } {
  // Send the auth request through this proxy's routes only if the namespace owns the host. Otherwise another
  // namespace could claim the host and receive the auth requests.
  if (host === undefined || (ownsHost(host) && port === (isHttps ? 443 : 80))) return { service: 'ingress' };
  const destination = destinationOf({ host, port, namespace }, cluster);
  const found = resolveDestination(destination, namespace, cluster);
  if (found.isIngress) return { service: 'ingress' };
  const problem = found.problem?.message;
  if (found.port === undefined) return { problem };
  const verifiedName = 'host' in destination ? destination.host : undefined;
  return { service: { servers: [...found.servers.values()], verifiedName }, problem };
}
