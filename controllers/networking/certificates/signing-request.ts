/** Generates private keys and certificate signing requests for ingress hosts. */
import { createPrivateKey, createPublicKey, webcrypto } from 'node:crypto';
import {
  generateKeys,
  keyAlgorithm,
  loadX509,
  privateKeyPem,
  signingAlgorithm,
} from '../../../api/meta/certificates/x509.ts';

/** Returns a new P-256 private key in PEM format. */
export async function newKey(): Promise<string> {
  return `${await privateKeyPem(await loadX509(), await generateKeys())}\n`;
}

/**
 * Returns a DER-encoded PKCS #10 certificate request. The hosts appear only as subject alternative names. The
 * common name is not used, because clients ignore that field and it is limited to 64 characters.
 */
export async function requestFor(hosts: readonly string[], keyPem: string): Promise<Buffer> {
  const x509 = await loadX509();
  const privateKey = createPrivateKey(keyPem);
  const importKey = (format: 'pkcs8' | 'spki', der: Buffer<ArrayBuffer>, use: 'sign' | 'verify') =>
    webcrypto.subtle.importKey(format, der, keyAlgorithm, true, [use]);
  const keys = {
    privateKey: await importKey('pkcs8', privateKey.export({ type: 'pkcs8', format: 'der' }), 'sign'),
    publicKey: await importKey(
      'spki',
      createPublicKey(privateKey).export({ type: 'spki', format: 'der' }),
      'verify',
    ),
  };
  const names = hosts.map((value) => ({ type: 'dns' as const, value }));
  const extensions = [new x509.SubjectAlternativeNameExtension(names)];
  const request = await x509.Pkcs10CertificateRequestGenerator.create(
    { keys, signingAlgorithm, extensions },
    webcrypto,
  );
  return Buffer.from(request.rawData);
}
