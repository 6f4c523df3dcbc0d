/** Which certificates a bundle of root CAs vouches for, judged by signatures alone. */
import type { X509Certificate } from 'node:crypto';
import { certificatesIn, readCertificate } from './certificate.ts';

export function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.issuer === issuer.subject && certificate.verify(issuer.publicKey);
}

/** The roots of `bundle`, and those of `candidates` that are CAs under them. */
export function trustedIssuers(bundle: string, candidates: Iterable<X509Certificate>): X509Certificate[] {
  const issuers = certificatesIn(bundle).map((pem) => readCertificate(pem));
  const left = new Set([...candidates].filter(({ ca }) => ca));
  // The loop also visits the issuers that it adds.
  for (const issuer of issuers)
    for (const candidate of left)
      if (isSignedBy(candidate, issuer)) {
        left.delete(candidate);
        issuers.push(candidate);
      }
  return issuers;
}

/** `chain`: PEM of a certificate, followed by its intermediate CAs. */
export function isTrustedBy(chain: string, bundle: string): boolean {
  const [leaf, ...intermediates] = certificatesIn(chain).map((pem) => readCertificate(pem));
  return leaf !== undefined && trustedIssuers(bundle, intermediates).some((by) => isSignedBy(leaf, by));
}

export function hasAllRootsOf(bundle: string, other: string): boolean {
  const known = new Set(certificatesIn(bundle).map((pem) => readCertificate(pem).fingerprint256));
  return certificatesIn(other).every((pem) => known.has(readCertificate(pem).fingerprint256));
}
