/**
 * Obtains a certificate from an ACME server. Preconditions are checked locally first, because ACME servers
 * rate-limit failed validations.
 */
import { challengeAnnotation } from '../../../api/kinds/certificates/certificate-names.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { AcmeAccounts } from './account.ts';
import { AcmeError } from './acme/acme-error.ts';
import { type Challenge, type ChallengeSolver, obtainByOrder } from './acme/order.ts';
import { type Attempt, writeAttempt } from './attempt.ts';
import type { CertificateRequester } from './desired-certificate.ts';
import { changeRecord, dnsProgramProblem } from './dns-program.ts';
import { checkProxiesRespond } from './http01-self-check.ts';
import type { AcmeSettings } from './settings.ts';
import { requestFor } from './signing-request.ts';

export interface CertificateOptions {
  /**
   * The directory that holds the programs that are allowed to set TXT records for ACME DNS-01 challenges. If
   * unset, no such program is run.
   */
  dnsPrograms?: string | undefined;
  /** The HTTP port of the ingress proxies. Defaults to 80. */
  httpPort?: number;
}

export interface AcmeRequest extends CertificateOptions {
  /** The `namespace/name` of the Secret that will hold the certificate. */
  secret: string;
  requester: CertificateRequester;
  settings: AcmeSettings;
  accounts: AcmeAccounts;
  /** The ID of the certificate that is being renewed, if the same CA issued it. */
  replaces: string | undefined;
}

const isWildcard = (host: string): boolean => host.startsWith('*.');

/**
 * Checks whether the ACME challenges for these host names can succeed, without contacting the ACME server.
 * Returns a message that describes the problem, or undefined if none was found.
 */
export async function checkChallengePreconditions(
  hosts: readonly string[],
  { settings, accounts, requester, dnsPrograms, httpPort = 80 }: AcmeRequest,
  context: ReconcileContext,
): Promise<string | undefined> {
  const { challenge, dnsProgram } = settings;
  const byHttp = hosts.filter((host) => challenge === 'http-01' && !isWildcard(host));
  if (byHttp.length < hosts.length) {
    if (!dnsProgram)
      return `${hosts.find((host) => !byHttp.includes(host))} requires a DNS-01 challenge, but no DNS program is configured; set dns-program in ConfigMap kube-system/gantry-acme to the name of a program in the --dns-programs directory that creates TXT records`;
    const problem = await dnsProgramProblem({ directory: dnsPrograms, program: dnsProgram });
    if (problem) return problem;
  }
  if (byHttp.length === 0) return undefined;
  const thumbprint = await (await accounts.clientFor(settings, context)).thumbprint();
  await announce(thumbprint, requester, context);
  return checkProxiesRespond({ hosts: byHttp, thumbprint, port: httpPort }, context);
}

/**
 * Writes the thumbprint of the ACME account key to an annotation on the Ingress. The ingress proxies watch
 * that annotation, because they need the thumbprint to respond to HTTP-01 challenges.
 */
async function announce(
  thumbprint: string,
  { resource, object }: CertificateRequester,
  { client }: ReconcileContext,
): Promise<void> {
  const { namespace, name, annotations } = object.metadata;
  if (annotations?.[challengeAnnotation] === thumbprint) return;
  const body = { metadata: { annotations: { [challengeAnnotation]: thumbprint } } };
  await client.patch(resource, { namespace, name }, { type: 'merge', body });
}

/** Obtains a certificate from an ACME server, and returns it as PEM. Throws AcmeError or ApiError. */
export async function obtainByAcme(
  attempt: Attempt,
  work: AcmeRequest,
  context: ReconcileContext,
): Promise<string> {
  const { settings, accounts, secret } = work;
  const { client, clock, signal } = context;
  try {
    return await obtainByOrder({
      client: await accounts.registered(settings, context),
      hosts: attempt.hosts,
      request: await requestFor(attempt.hosts, attempt.key),
      known: attempt.order,
      replaces: work.replaces,
      onOrder: (order) => writeAttempt(client, secret, { ...attempt, order }),
      solver: challengeSolverFor(work, context),
      clock,
      signal,
    });
  } catch (error) {
    if (error instanceof AcmeError && error.kind === 'accountDoesNotExist') await accounts.forget(context);
    throw error;
  }
}

function challengeSolverFor(
  { settings, dnsPrograms: directory }: AcmeRequest,
  { logger, signal }: ReconcileContext,
): ChallengeSolver {
  const program = { directory, program: settings.dnsProgram ?? '', signal };
  const records = (challenges: readonly Challenge[]) => challenges.filter(({ type }) => type === 'dns-01');
  return {
    typeFor: ({ isWildcard }) => (isWildcard ? 'dns-01' : settings.challenge),
    prepare: async (challenges) => {
      for (const record of records(challenges)) await changeRecord('set', record, program);
    },
    remove: async (challenges) => {
      for (const record of records(challenges))
        await changeRecord('remove', record, program).catch((error: unknown) =>
          logger.warn(
            { host: record.host, error: messageOf(error) },
            'failed to remove the ACME challenge TXT record',
          ),
        );
    },
  };
}
