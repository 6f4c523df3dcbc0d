/** Decides whether to request a certificate now, later or not at all. Pure functions. */
import type { X509Certificate } from 'node:crypto';
import type { Secret } from '../../../api/kinds/resources.ts';
import { renewalMs, validityOf } from '../../../api/meta/certificates/certificate.ts';
import { certificateIn } from '../ingress/certificate.ts';
import type { Attempt } from './attempt.ts';

/**
 * Annotation on Secret, set by the certificate controller. The certificate's issuer. The controller never modifies
 * a Secret without it.
 */
export const issuerAnnotation = 'gantry.dev/issued-by';

/**
 * The prefix of the issuer ID that denotes the cluster's own ingress CA. An issuer ID is the value that
 * `issuerAnnotation` records on a Secret. For the cluster's CA, the ID is this prefix plus a hash of the CA
 * certificate. For an ACME server, the ID is the server's directory URL.
 */
export const ownIssuer = 'cluster ';

export type CertificateDecision =
  /**
   * A user manages the TLS Secret, so the controller leaves it alone. `untilMs` is the expiry time of the
   * Secret's certificate, if it has one.
   */
  | { type: 'theirs'; untilMs?: number }
  | { type: 'good'; untilMs: number; renewMs: number; signedBy: string }
  /**
   * A new certificate is needed, but the next attempt to obtain it is not due until `tryMs`. If an older
   * certificate exists, `untilMs` is its expiry, so that the status can show how long it remains valid.
   */
  | { type: 'wait'; tryMs: number; message: string; untilMs?: number }
  | { type: 'obtain'; untilMs?: number };

/** The time at which the CA wants the certificate with this SHA-256 fingerprint to be renewed. */
export interface SuggestedRenewal {
  fingerprint: string;
  renewMs: number;
}

export interface CertificateInput {
  hosts: readonly string[];
  issuer: string;
  secret: Secret | undefined;
  attempt: Attempt | undefined;
  suggested?: SuggestedRenewal | undefined;
  nowMs: number;
}

export function decideCertificate({
  hosts,
  issuer,
  secret,
  attempt,
  suggested,
  nowMs,
}: CertificateInput): CertificateDecision {
  const read = secret && certificateIn(secret);
  const certificate = read && 'certificate' in read ? read.certificate : undefined;
  const ends = certificate ? { untilMs: validityOf(certificate).untilMs } : {};
  const signedBy = secret?.metadata.annotations?.[issuerAnnotation];
  if (secret && (signedBy === undefined || secret.immutable)) return { type: 'theirs', ...ends };
  if (
    certificate &&
    signedBy !== undefined &&
    isIssuerAcceptable(signedBy, issuer) &&
    hosts.every((host) => isFor(certificate, host))
  ) {
    const usualMs = renewalOf(certificate);
    const isSuggested = suggested?.fingerprint === certificate.fingerprint256;
    const renewMs = isSuggested ? Math.min(usualMs, suggested.renewMs) : usualMs;
    if (nowMs < renewMs) return { type: 'good', untilMs: validityOf(certificate).untilMs, renewMs, signedBy };
  }
  if (!attempt || !isSameRequest(attempt, { hosts, issuer })) return { type: 'obtain', ...ends };
  const tryMs = attempt.triedMs + attempt.pauseMs;
  // Also retry now if the last attempt's timestamp is in the future. That means the clock was set back, and
  // waiting for the scheduled retry would take too long.
  if (nowMs >= tryMs || nowMs < attempt.triedMs) return { type: 'obtain', ...ends };
  return {
    type: 'wait',
    tryMs,
    message: attempt.message ?? 'the previous attempt to obtain the certificate was interrupted',
    ...ends,
  };
}

/**
 * Returns whether an existing certificate can be kept. `signedBy` is the certificate's issuer, and `issuer`
 * is the configured issuer. Normally the two must be equal. The exception is a switch from ACME to the
 * cluster's own CA. The ACME certificate is then kept until its renewal, because clients may not trust the
 * cluster's CA.
 */
function isIssuerAcceptable(signedBy: string, issuer: string): boolean {
  return signedBy === issuer || (issuer.startsWith(ownIssuer) && !signedBy.startsWith(ownIssuer));
}

/**
 * Returns whether an earlier attempt requested a certificate for the same hosts from the same issuer. If the
 * hosts or the issuer differ, the retry backoff from the earlier attempt does not apply.
 */
export function isSameRequest(
  attempt: Attempt,
  { hosts, issuer }: Pick<CertificateInput, 'hosts' | 'issuer'>,
): boolean {
  return attempt.issuer === issuer && [...attempt.hosts].sort().join() === [...hosts].sort().join();
}

function isFor(certificate: X509Certificate, host: string): boolean {
  const names = certificate.subjectAltName?.toLowerCase().split(', ') ?? [];
  return names.includes(`dns:${host}`);
}

/**
 * Returns when to renew the certificate: after two thirds of its lifetime, minus a jitter of up to 5% of the
 * lifetime. The jitter spreads the renewals of certificates that were issued together.
 */
export function renewalOf(certificate: X509Certificate): number {
  const validity = validityOf(certificate);
  return renewalMs(validity) - (jitterOf(certificate) * (validity.untilMs - validity.fromMs)) / 20;
}

/** Returns a number from 0 to 1 that looks random, but is always the same for one certificate. */
export function jitterOf({ fingerprint256 }: X509Certificate): number {
  return Number.parseInt(fingerprint256.replaceAll(':', '').slice(0, 8), 16) / 2 ** 32;
}
