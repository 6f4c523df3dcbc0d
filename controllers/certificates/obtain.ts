/** Has an ACME authority sign for hosts: what can be seen to beforehand first, as authorities count what fails. */
import { challengeAnnotation } from '../../api/kinds/certificates/certificate-names.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Accounts } from './account.ts';
import { type Challenge, obtainByOrder, type Prover } from './acme/order.ts';
import { Refusal } from './acme/refusal.ts';
import { whyNotAnswering } from './answering-proxies.ts';
import { type Attempt, writeAttempt } from './attempt.ts';
import { changeRecord, dnsProgramProblem } from './dns-program.ts';
import type { AcmeSettings } from './settings.ts';
import { requestFor } from './signing-request.ts';
import type { Asker } from './wanted-certificate.ts';

export interface CertificateOptions {
  /** Directory of the programs that may set TXT records; absent: none are run. */
  dnsPrograms?: string | undefined;
  /** Where the proxies take HTTP; default 80. */
  httpPort?: number;
}

export interface AcmeWork extends CertificateOptions {
  /** `namespace/name` of the Secret that it is for. */
  secret: string;
  asker: Asker;
  settings: AcmeSettings;
  accounts: Accounts;
}

const isWildcard = (host: string): boolean => host.startsWith('*.');

/** What keeps the hosts from being proven, before anybody is asked; undefined: nothing that can be seen from here. */
export async function whyNotProvable(
  hosts: readonly string[],
  { settings, accounts, asker, dnsPrograms, httpPort = 80 }: AcmeWork,
  context: ReconcileContext,
): Promise<string | undefined> {
  const { challenge, dnsProgram } = settings;
  const byHttp = hosts.filter((host) => challenge === 'http-01' && !isWildcard(host));
  if (byHttp.length < hosts.length) {
    if (!dnsProgram)
      return `${hosts.find((host) => !byHttp.includes(host))} can be proven by DNS alone: name a program that sets records in dns-program of the ConfigMap`;
    const problem = await dnsProgramProblem({ directory: dnsPrograms, program: dnsProgram });
    if (problem) return problem;
  }
  if (byHttp.length === 0) return undefined;
  const thumbprint = await (await accounts.clientFor(settings, context)).thumbprint();
  await announce(thumbprint, asker, context);
  return whyNotAnswering({ hosts: byHttp, thumbprint, port: httpPort }, context);
}

/** To the proxies, which follow the object. */
async function announce(
  thumbprint: string,
  { resource, object }: Asker,
  { client }: ReconcileContext,
): Promise<void> {
  const { namespace, name, annotations } = object.metadata;
  if (annotations?.[challengeAnnotation] === thumbprint) return;
  const body = { metadata: { annotations: { [challengeAnnotation]: thumbprint } } };
  await client.patch(resource, { namespace, name }, { type: 'merge', body });
}

/** PEM. Throws Refusal, or ApiError. */
export async function obtainByAcme(
  attempt: Attempt,
  work: AcmeWork,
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
      onOrder: (order) => writeAttempt(client, secret, { ...attempt, order }),
      prover: proverFor(work, context),
      clock,
      signal,
    });
  } catch (error) {
    if (error instanceof Refusal && error.kind === 'accountDoesNotExist') await accounts.forget(context);
    throw error;
  }
}

function proverFor(
  { settings, dnsPrograms: directory }: AcmeWork,
  { logger, signal }: ReconcileContext,
): Prover {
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
          logger.warn({ host: record.host, error: messageOf(error) }, 'TXT record not removed'),
        );
    },
  };
}
