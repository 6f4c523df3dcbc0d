/**
 * Implements two commands. `gantry certificate revoke` adds entries to the list of revoked client
 * certificates. `gantry certificate revoked` prints that list.
 */
import { readFile } from 'node:fs/promises';
import {
  type PresentedCertificate,
  type Revocation,
  Revocations,
  revocationKey,
} from '../../api/kinds/access/revocations.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import {
  certificatesIn,
  commonNameOf,
  readCertificate,
  validityOf,
} from '../../api/meta/certificates/certificate.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { readCredentialsRecord, writeCredentialsRecord } from '../../client/access/credentials-record.ts';
import { readKubeconfig } from '../../client/access/kubeconfig.ts';
import { readPem } from '../../client/access/kubeconfig-user.ts';
import type { Client } from '../../client/client.ts';
import { sleep } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { decodeLeniently } from '../../lib/text-encoding.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';

export interface RevokeOptions {
  user?: string[];
  force?: boolean;
}

const secondMs = 1000;
/** The prefix of the user names of the API server, the controllers and the scheduler. */
const componentPrefix = 'system:gantry-';
const adminName = 'gantry-admin';

export const revoke: CommandFunction<RevokeOptions> = async (context, files, { user: users = [], force }) => {
  if (files.length + users.length === 0)
    throw new UsageError('specify a kubeconfig or certificate file, or a user with --user');
  const certificates = await Promise.all(files.map(certificateIn));
  const { client, clientCertificate } = await context.session();
  const nowMs = await serverTimeMs(client);
  const added: Revocation[] = [
    ...certificates.map((pem) => revocationOf(pem, nowMs)),
    // Revoking a user invalidates the certificates issued to that user up to the revocation time. Certificate
    // timestamps have one-second resolution, so set that time one second in the future. This also covers
    // certificates that are issued while this command runs.
    ...users.map((user) => ({ user, revokedAt: timestamp(nowMs + secondMs) })),
  ];
  if (!force) refuseLockout(added, clientCertificate);
  const { entries } = new Revocations(await readCredentialsRecord(client));
  const expired = [...entries].filter(([, { expiresAt }]) => expiresAt && Date.parse(expiresAt) < nowMs);
  await writeCredentialsRecord(client, {
    ...Object.fromEntries(expired.map(([key]) => [key, null])),
    ...Object.fromEntries(added.map((revocation) => [revocationKey(revocation), revocation])),
  });
  // Revoking a user invalidates the certificates issued up to the time of the revocation. Wait briefly, so
  // that a certificate that is requested right after this command is not revoked too.
  if (users.length > 0) await sleep(context.clock, 2 * secondMs, context.signal);
  for (const revocation of added) context.io.out(`revoked ${describe(revocation)}\n`);
  if (added.some(({ user }) => user === adminName))
    context.io.err(
      "Run 'gantry certificate renew-admin' on each server whose admin.kubeconfig was revoked.\n",
    );
  return 0;
};

export const listRevoked: CommandFunction = async (context) => {
  const { client } = await context.session();
  const rows = [...new Revocations(await readCredentialsRecord(client)).entries]
    .sort(([, left], [, right]) => left.revokedAt.localeCompare(right.revokedAt))
    .map(([key, { user, serial = '<all>', revokedAt }]) => [user, serial, revokedAt, key]);
  if (rows.length === 0) context.io.err('No revoked certificates found.\n');
  else context.io.out(formatTable([['USER', 'SERIAL', 'REVOKED', 'KEY'], ...rows]));
  return 0;
};

function describe({ user, serial, revokedAt }: Revocation): string {
  return serial
    ? `certificate ${serial} of ${user}`
    : `all certificates of ${user} that were issued up to ${revokedAt}`;
}

/**
 * Returns the API server's current time, for use as the time of a certificate revocation. That time is later
 * compared with the issue times of certificates, which the control plane servers set. This machine's clock
 * may differ from theirs, so it cannot be used.
 */
async function serverTimeMs(client: Client): Promise<number> {
  const draft = { metadata: { namespace: systemNamespace, generateName: 'time-' } };
  const { metadata } = await client.create(ConfigMap, draft, { dryRun: true });
  return Date.parse(metadata.creationTimestamp ?? '');
}

function presented(pem: string): Required<PresentedCertificate> & { untilMs: number } {
  const certificate = readCertificate(pem);
  const { fromMs: validFromMs, untilMs } = validityOf(certificate);
  const { serialNumber } = certificate;
  return { commonName: commonNameOf(certificate), serialNumber, validFromMs, untilMs };
}

function revocationOf(pem: string, nowMs: number): Revocation {
  const { commonName: user, serialNumber: serial, untilMs } = presented(pem);
  return { user, serial, revokedAt: timestamp(nowMs), expiresAt: timestamp(untilMs) };
}

function refuseLockout(added: readonly Revocation[], ownCertificate: string | undefined): void {
  const own = ownCertificate === undefined ? undefined : presented(ownCertificate);
  for (const revocation of added) {
    const { user, serial } = revocation;
    if (user.startsWith(componentPrefix))
      throw new ApiError(
        'Conflict',
        `${user} is a cluster component and would stop working if its certificate were revoked; run 'gantry certificate rotate-ca' to replace the CA and all component certificates, or add --force to revoke it anyway`,
      );
    if (user === own?.commonName && (serial === undefined || serial === own.serialNumber))
      throw new ApiError(
        'Conflict',
        `this would revoke the certificate that this command uses (${user}); add --force if you can get another one, for example with 'gantry certificate renew-admin' on a server`,
      );
  }
}

/** Returns the PEM client certificate from a certificate file or a kubeconfig. */
async function certificateIn(file: string): Promise<string> {
  const text = await readFile(file).then(decodeLeniently, (error: unknown) => {
    throw new UsageError(`cannot read ${file}: ${messageOf(error)}`);
  });
  const [pem = await certificateOfKubeconfig(file)] = certificatesIn(text);
  if (readCertificate(pem).ca)
    throw new UsageError(
      `${file} is a CA certificate, which cannot be revoked; to replace the cluster's CA, run 'gantry certificate rotate-ca'`,
    );
  return pem;
}

async function certificateOfKubeconfig(file: string): Promise<string> {
  const { users } = await readKubeconfig([file]);
  const owners = users.filter(({ user }) => user['client-certificate-data'] ?? user['client-certificate']);
  if (owners.length > 1)
    throw new UsageError(
      `${file} has the certificates of several users (${owners.map(({ name }) => name).join(', ')}); extract one with 'kubectl config view --minify --flatten --context NAME'`,
    );
  const { user = {} } = owners[0] ?? {};
  const pem = readPem(user['client-certificate-data'], user['client-certificate']);
  if (pem !== undefined) return pem;
  throw new UsageError(
    `${file} has no client certificate; to revoke a token, see docs/security/credentials.md`,
  );
}
