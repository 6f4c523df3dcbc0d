/**
 * Manages the CAs for user workloads: one for ingress TLS, and one for TLS between services. Both are
 * independent of the CA that authenticates cluster components. A user therefore gains no access to the API by
 * trusting a workload CA in a browser, or by holding that CA's key.
 */
import { webcrypto } from 'node:crypto';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { ConfigMap, Secret } from '../../../api/kinds/resources.ts';
import { ApiError, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import {
  backdateMs,
  certificatesIn,
  isExpiringSoon,
  readCertificate,
  validityOf,
} from '../../../api/meta/certificates/certificate.ts';
import {
  generateKeys,
  loadX509,
  privateKeyPem,
  serialNumber,
  signingAlgorithm,
} from '../../../api/meta/certificates/x509.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import type { CaKeyPair } from './signing.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock'>;

export interface CaLocation {
  /**
   * The ConfigMap that publishes the CA certificate. The CA's private key is in a Secret that has the same
   * name as this ConfigMap. That Secret is in kube-system, and only the controllers read it.
   */
  record: { namespace: string; name: string };
  /** The human-readable name in the CA certificate's subject. */
  title: string;
}

const dayMs = 86_400_000;
const rootDays = 3650;

/** Returns the CA. Creates it on first use, and replaces it before it expires. */
export async function ensureCa(place: CaLocation, { client, clock }: Context): Promise<CaKeyPair> {
  const key = { namespace: systemNamespace, name: place.record.name };
  const known = await client.get(Secret, key).catch(undefinedIfNotFound);
  const found = known && readCa(known);
  const isValid = found && !isExpiringSoon(validityOf(readCertificate(found.certificate)), clock.now());
  const authority = isValid ? found : await replaceCa({ ...place, known }, { client, clock });
  await publish(authority.certificate, place, { client, clock });
  return authority;
}

/** Reads the CA from its Secret. Throws ApiError Conflict if the Secret holds something else. */
function readCa({ type, metadata, data = {} }: Secret): CaKeyPair {
  const [certificate, key] = ['tls.crt', 'tls.key'].map((name) =>
    Buffer.from(data[name] ?? '', 'base64').toString(),
  );
  if (type === 'kubernetes.io/tls' && certificate && key) return { certificate, key };
  throw new ApiError(
    'Conflict',
    `Secret ${metadata.namespace}/${metadata.name} is reserved for a cluster CA, but does not contain a TLS certificate and key; delete it`,
  );
}

async function replaceCa(
  { record, title, known }: CaLocation & { known: Secret | undefined },
  { client, clock }: Context,
): Promise<CaKeyPair> {
  const made = await createRoot(title, clock.now());
  const data = tlsData(made);
  if (known) {
    await client.update(Secret, { ...known, data });
    return made;
  }
  await client.create(Secret, {
    metadata: { ...record, namespace: systemNamespace },
    type: 'kubernetes.io/tls',
    data,
  });
  return made;
}

export function tlsData({ certificate, key }: CaKeyPair): Record<string, string> {
  return {
    'tls.crt': Buffer.from(certificate).toString('base64'),
    'tls.key': Buffer.from(key).toString('base64'),
  };
}

async function createRoot(title: string, nowMs: number): Promise<CaKeyPair> {
  const x509 = await loadX509();
  const keys = await generateKeys();
  const serial = serialNumber();
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: serial,
      // Include part of the serial number in the CA's name, so that users can tell several Gantry CAs apart
      // in a trust store.
      name: [{ O: ['Gantry'] }, { CN: [`${title} ${serial.slice(0, 8)}`] }],
      notBefore: new Date(nowMs - backdateMs),
      notAfter: new Date(nowMs + rootDays * dayMs),
      keys,
      signingAlgorithm,
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey, false, webcrypto),
      ],
    },
    webcrypto,
  );
  return { certificate: `${certificate.toString('pem')}\n`, key: `${await privateKeyPem(x509, keys)}\n` };
}

/**
 * Publishes the CA certificate in its ConfigMap. Earlier CA certificates stay in the bundle until they
 * expire, because certificates that they signed are still in use.
 */
async function publish(
  certificate: string,
  { record }: CaLocation,
  { client, clock }: Context,
): Promise<void> {
  const known = await client.get(ConfigMap, record).catch(undefinedIfNotFound);
  const before = known?.data?.['ca.crt'] ?? '';
  if (before.startsWith(certificate)) return;
  const unexpired = certificatesIn(before).filter(
    (pem) => validityOf(readCertificate(pem)).untilMs > clock.now(),
  );
  const data = { 'ca.crt': [certificate, ...unexpired.map((pem) => `${pem}\n`)].join('') };
  if (known) return void (await client.update(ConfigMap, { ...known, data }));
  await client.create(ConfigMap, { metadata: record, data }).catch(undefinedIf('AlreadyExists'));
}
