/**
 * Generates the fallback certificate for hosts that have none. It is self-signed, so that clients immediately
 * see that it is not trusted.
 */
import { webcrypto } from 'node:crypto';
import {
  generateKeys,
  loadX509,
  privateKeyPem,
  serialNumber,
  signingAlgorithm,
} from '../../../../api/meta/certificates/x509.ts';

const dayMs = 86_400_000;

/** Returns a new self-signed certificate followed by its key, as PEM. */
export async function selfSigned(
  nowMs: number,
  commonName = 'no certificate for this host',
): Promise<string> {
  const x509 = await loadX509();
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: serialNumber(),
      name: [{ CN: [commonName] }],
      notBefore: new Date(nowMs - dayMs),
      notAfter: new Date(nowMs + 3650 * dayMs),
      keys,
      signingAlgorithm,
    },
    webcrypto,
  );
  return `${certificate.toString('pem')}\n${await privateKeyPem(x509, keys)}\n`;
}
