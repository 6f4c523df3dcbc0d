/** Verifies certificate chains against a bundle of root CAs, checking only signatures. */
import type { X509Certificate } from 'node:crypto';
import { certificatesIn, readCertificate } from './certificate.ts';

export function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.issuer === issuer.subject && certificate.verify(issuer.publicKey);
}

/**
 * Returns all trusted CAs. These are the root CAs in `bundle`, and every CA certificate in `candidates` that
 * chains to one of those roots.
 */
export function trustedIssuers(bundle: string, candidates: Iterable<X509Certificate>): X509Certificate[] {
  const issuers = certificatesIn(bundle).map((pem) => readCertificate(pem));
  const left = new Set([...candidates].filter(({ ca }) => ca));
  // The loop appends each trusted intermediate CA to `issuers`, and later visits it too. It therefore finds
  // chains of any length.
  for (const issuer of issuers)
    for (const candidate of left)
      if (isSignedBy(candidate, issuer)) {
        left.delete(candidate);
        issuers.push(candidate);
      }
  return issuers;
}

/** Reports whether a PEM certificate, followed by its intermediate CAs, chains to a root in `bundle`. */
export function isTrustedBy(chain: string, bundle: string): boolean {
  const [leaf, ...intermediates] = certificatesIn(chain).map((pem) => readCertificate(pem));
  return leaf !== undefined && trustedIssuers(bundle, intermediates).some((by) => isSignedBy(leaf, by));
}

export function hasAllRootsOf(bundle: string, other: string): boolean {
  const known = new Set(certificatesIn(bundle).map((pem) => readCertificate(pem).fingerprint256));
  return certificatesIn(other).every((pem) => known.has(readCertificate(pem).fingerprint256));
}
