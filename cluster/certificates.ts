/**
 * Creates the CA, the API server's certificates and the service account signing key of a cluster. Existing
 * files are kept unless they are about to expire or were issued for other addresses.
 */

import { createPrivateKey } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readCertificate, renewalMs, validityOf } from '../api/meta/certificates/certificate.ts';
import { isSignedBy } from '../api/meta/certificates/trust.ts';
import {
  type CertificateRequest,
  createCertificateAuthority,
  createTokenKey,
  issueCertificate,
  type KeyPair,
} from '../api/server/access/pki.ts';
import {
  defaultServiceCidr,
  kubernetesServiceHosts,
} from '../api/server/reconcilers/kubernetes-service-names.ts';
import { replaceFile } from '../client/access/shared-file.ts';
import { systemClock } from '../lib/clock.ts';
import { parseRanges } from '../lib/ip-address.ts';
import { readPolledFile } from '../lib/polled-file.ts';
import { kubernetesZone } from '../nodeagent/dns/zone.ts';
import { readJson, writeJson } from './host/json-file.ts';

/**
 * The validity period of certificates, in days. In practice, a local cluster's certificates are replaced long
 * before they expire. They are reissued whenever an address changes or the cluster is recreated.
 */
export const validityDays = 5 * 365;

/**
 * The user name and group of each control plane client, as the API server's authorization rules expect them.
 */
export const controlPlaneClients = [
  { file: 'admin', commonName: 'gantry-admin', organization: 'system:masters' },
  { file: 'controllers', commonName: 'system:gantry-controllers', organization: 'system:gantry' },
  { file: 'scheduler', commonName: 'system:gantry-scheduler', organization: 'system:gantry' },
] as const;

export interface ServerNames {
  /** The cluster name, which is the suffix of in-cluster DNS names. */
  cell: string;
  /** The host names and IP addresses at which clients reach the API server. */
  hosts: readonly string[];
  serviceRange?: string | undefined;
}

/**
 * Creates the API server's serving certificate, client certificate and token signing key in --pki-dir. Does
 * not create the CA.
 */
export async function ensureServerCertificates(
  pki: string,
  authority: KeyPair,
  { cell, hosts, serviceRange = defaultServiceCidr }: ServerNames,
): Promise<void> {
  const inCluster = kubernetesServiceHosts(parseRanges(serviceRange), [cell, kubernetesZone]);
  await ensureKeyPair(authority, join(pki, 'apiserver'), {
    commonName: 'gantry-apiserver',
    hosts: ['localhost', 'gantry', ...new Set(hosts), ...inCluster],
    usage: 'server',
    days: validityDays,
  });
  const organizations = ['system:gantry'];
  await ensureKeyPair(authority, join(pki, 'apiserver-client'), {
    commonName: 'system:gantry-apiserver',
    organizations,
    usage: 'client',
    days: validityDays,
  });
  await ensureTokenKey(join(pki, 'sa.key'));
}

/**
 * Creates the service account signing key if it is missing. The key is separate from the TLS key, so a leaked
 * TLS key cannot forge tokens and a new certificate does not invalidate tokens.
 */
async function ensureTokenKey(file: string): Promise<void> {
  if (!existsSync(file)) await writeFile(file, createTokenKey(), { mode: 0o600 });
}

export async function ensureCa(pki: string): Promise<KeyPair> {
  const base = join(pki, 'ca');
  if (existsSync(`${base}.crt`)) return readKeyPair(base);
  const authority = await createCertificateAuthority();
  await writeKeyPair(base, authority);
  return authority;
}

/**
 * Returns the certificate and key stored under the path prefix `base`. Issues a new pair if there is none, or
 * in any of these cases:
 * - The request differs from the one saved in `<base>.request.json`, for example because an address changed.
 * - The certificate is due for renewal.
 * - Another CA signed the certificate.
 * - The certificate does not match its key. A power loss between writing the two files can cause this.
 */
export async function ensureKeyPair(
  authority: KeyPair,
  base: string,
  request: CertificateRequest,
): Promise<KeyPair> {
  const made = await readJson<CertificateRequest>(`${base}.request.json`);
  if (existsSync(`${base}.crt`) && JSON.stringify(made) === JSON.stringify(request)) {
    const known = await readKeyPair(base);
    if (isReusable(known, authority)) return known;
  }
  const pair = await issueCertificate(authority, request);
  await mkdir(dirname(base), { recursive: true, mode: 0o700 });
  await writeKeyPair(base, pair);
  await writeJson(`${base}.request.json`, request);
  return pair;
}

function isReusable({ certPem, keyPem }: KeyPair, authority: KeyPair): boolean {
  const certificate = readCertificate(certPem);
  return (
    systemClock.now() < renewalMs(validityOf(certificate)) &&
    isSignedBy(certificate, readCertificate(authority.certPem)) &&
    certificate.checkPrivateKey(createPrivateKey(keyPem))
  );
}

export async function readKeyPair(base: string): Promise<KeyPair> {
  return { certPem: await readPolledFile(`${base}.crt`), keyPem: await readPolledFile(`${base}.key`) };
}

async function writeKeyPair(base: string, { certPem, keyPem }: KeyPair): Promise<void> {
  // Replace each file atomically, because running components may read it at any time.
  await replaceFile(`${base}.key`, keyPem, 0o600);
  await replaceFile(`${base}.crt`, certPem, 0o644);
}
