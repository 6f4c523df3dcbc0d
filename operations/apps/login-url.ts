/** Creates the address that logs a user in to the program behind an Ingress (design 0122). */
import { loginAccountAnnotation } from '../../api/kinds/networking/login-account.ts';
import { type Ingress, ServiceAccount } from '../../api/kinds/resources.ts';
import { problemsOf, readyBackendsAnnotation } from '../../api/kinds/services/ingress-columns.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { dnsSubdomainError } from '../../api/meta/names.ts';
import type { Client } from '../../client/client.ts';
import { objectPath } from '../../client/resource-path.ts';

/** The shortest lifetime that a token can have. */
const expirationSeconds = 600;

/** Throws ApiError Forbidden unless the user may create tokens for the Ingress's login account. */
export async function loginUrl(client: Client, ingress: Ingress): Promise<string> {
  const { namespace, name, annotations = {} } = ingress.metadata;
  const account = annotations[loginAccountAnnotation] ?? '';
  const host = ingress.spec?.tls?.[0]?.hosts?.[0] ?? '';
  if (dnsSubdomainError(account) || dnsSubdomainError(host))
    throw new ApiError(
      'BadRequest',
      `ingress/${name} needs a service account in the annotation ${loginAccountAnnotation}, and a host in spec.tls`,
    );
  // If another namespace owns the host, the browser would take the token to that namespace's program.
  const problem = annotations[readyBackendsAnnotation]
    ? problemsOf(ingress).find((line) => line.startsWith('HostTaken'))
    : "Gantry's ingress controller does not serve it yet";
  if (problem) throw new ApiError('Conflict', `cannot open ingress/${name}: ${problem}`);

  const spec = { audiences: [`login:${host}`], expirationSeconds };
  const { status } = (await client.raw(objectPath(ServiceAccount, { namespace, name: account }, 'token'), {
    method: 'POST',
    body: { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec },
  })) as { status: { token: string } };
  return `https://${host}/login#ticket=${status.token}`;
}
