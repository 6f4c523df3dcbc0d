/**
 * Loads the certificate and key from a TLS Secret for the proxies. Both are parsed and re-encoded, so that no
 * other content of the Secret reaches HAProxy. Pure functions.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import type { Secret } from '../../../api/kinds/resources.ts';
import { pemCertificate, validityOf } from '../../../api/meta/certificates/certificate.ts';

export interface CertificateChain {
  pem: string;
  certificate: X509Certificate;
  /** Clients reject the chain from then on, also if this is one of the issuers. */
  firstToExpire: X509Certificate;
}

export type ReadCertificate = CertificateChain | { problem: string };

const known = new WeakMap<Secret, ReadCertificate>();
/** OpenSSL clients accept a chain of at most 100 KiB, which is 136 KiB as PEM. */
const maxKibibytes = 160;

/**
 * Returns the Secret's certificate. The result is memoized, because parsing is slow. That is safe because
 * Secret objects from the informer cache are never modified.
 */
export function certificateIn(secret: Secret): ReadCertificate {
  const read = known.get(secret) ?? readCertificate(secret);
  known.set(secret, read);
  return read;
}

function readCertificate({ data = {} }: Secret): ReadCertificate {
  const [chain, key] = ['tls.crt', 'tls.key'].map((name) =>
    Buffer.from(data[name] ?? '', 'base64').toString(),
  );
  if (!chain || !key) return { problem: `has no ${chain ? 'tls.key' : 'tls.crt'}` };
  if (chain.length + key.length > maxKibibytes * 1024)
    return { problem: `has a certificate chain and key of more than ${maxKibibytes} KiB` };
  try {
    const certificates = (chain.match(pemCertificate) ?? []).map((text) => new X509Certificate(text));
    const [certificate] = certificates;
    if (!certificate) return { problem: 'has no certificate in tls.crt' };
    const [firstToExpire = certificate] = certificates.toSorted(
      (left, right) => validityOf(left).untilMs - validityOf(right).untilMs,
    );
    const privateKey = createPrivateKey(key);
    if (!certificate.checkPrivateKey(privateKey))
      return { problem: 'has a private key that does not match its certificate' };
    const pem = [...certificates.map(String), privateKey.export({ type: 'pkcs8', format: 'pem' })].join('\n');
    if (!isStrong(pem))
      return {
        problem:
          'has a key or signature that is too weak for OpenSSL security level 2, such as RSA below 2048 bits or SHA-1',
      };
    return { pem: `${pem.replace(/\n+/g, '\n').trim()}\n`, certificate, firstToExpire };
  } catch {
    // Do not include the parser's error message, which may contain parts of the private key.
    return { problem: 'has a certificate or key that cannot be parsed (expected PEM without a passphrase)' };
  }
}

/**
 * Returns whether the certificate meets Debian's OpenSSL security level. HAProxy fails to start if it rejects
 * even one certificate.
 */
function isStrong(pem: string): boolean {
  try {
    createSecureContext({ cert: pem, key: pem, ciphers: 'DEFAULT@SECLEVEL=2' });
    return true;
  } catch {
    return false;
  }
}

const knownNames = new WeakMap<X509Certificate, ReadonlySet<string>>();

function nameSetOf(certificate: X509Certificate): ReadonlySet<string> {
  const names =
    knownNames.get(certificate) ??
    new Set([...(certificate.subjectAltName ?? '').matchAll(/DNS:([^,\s"]+)/g)].map(([, name = '']) => name));
  knownNames.set(certificate, names);
  return names;
}

/** Returns the DNS names that the certificate is valid for. */
export function namesOf(certificate: X509Certificate): string[] {
  return [...nameSetOf(certificate)];
}

/**
 * Returns whether the certificate covers the host, which may be a wildcard. OpenSSL decodes all of the certificate's
 * names for each check, so it is asked only if the cached names have no match.
 */
export function isValidFor(certificate: X509Certificate, host: string): boolean {
  const names = nameSetOf(certificate);
  // Clients accept a wildcard only before at least two labels, so `*.com` covers nothing.
  const wildcard = /^[^.]+\.[^.]+\./.test(host) ? host.replace(/^[^.]+/, '*') : undefined;
  if ((!host.startsWith('*') && names.has(host)) || (wildcard !== undefined && names.has(wildcard)))
    return true;
  return certificate.checkHost(host.replace(/^\*/, 'any')) !== undefined;
}
