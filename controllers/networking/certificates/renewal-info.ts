/**
 * Polls an ACME server's renewal information (ARI, RFC 9773), so that a certificate is replaced early if the
 * CA is going to revoke it. The results are only cached: a restarted controller requests them again.
 */
import type { X509Certificate } from 'node:crypto';
import type { Secret } from '../../../api/kinds/resources.ts';
import { loadX509 } from '../../../api/meta/certificates/x509.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { certificateIn } from '../ingress/certificate.ts';
import type { AcmeClient } from './acme/acme-client.ts';
import { issuerAnnotation, jitterOf, type SuggestedRenewal } from './decide.ts';

const hourMs = 3_600_000;
const defaultPollMs = 6 * hourMs;

/** Returns the Secret's certificate if `issuer` issued it. */
export function certificateFrom(issuer: string, secret: Secret | undefined): X509Certificate | undefined {
  const read =
    secret?.metadata.annotations?.[issuerAnnotation] === issuer ? certificateIn(secret) : undefined;
  return read && 'certificate' in read ? read.certificate : undefined;
}

/** Returns the ID by which the CA knows the certificate, or undefined if it has no authority key identifier. */
export async function certificateId({ raw, serialNumber }: X509Certificate): Promise<string | undefined> {
  const x509 = await loadX509();
  let keyId: string | undefined;
  try {
    keyId = new x509.X509Certificate(new Uint8Array(raw)).getExtension(
      x509.AuthorityKeyIdentifierExtension,
    )?.keyId;
  } catch {
    // Users can edit the Secret, so the certificate may have malformed extensions.
  }
  if (!keyId) return undefined;
  // DER puts a zero byte before a positive integer whose first bit is set.
  const serial = /^[89a-f]/i.test(serialNumber) ? `00${serialNumber}` : serialNumber;
  return [keyId, serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
}

export class RenewalInfo {
  /** Keyed by Secret, so that replacing its certificate causes no extra request. `pollMs` is on the monotonic clock. */
  readonly #known = new Map<string, { pollMs: number; suggested?: SuggestedRenewal | undefined }>();

  suggestionFor(key: string): SuggestedRenewal | undefined {
    return this.#known.get(key)?.suggested;
  }

  /** Requests the certificate's renewal window if a poll is due. If the request fails, keeps the last suggestion. */
  async poll(
    key: string,
    { certificate, connect }: { certificate: X509Certificate; connect: () => Promise<AcmeClient> },
    { clock, logger }: Pick<ReconcileContext, 'clock' | 'logger'>,
  ): Promise<void> {
    const nowMs = clock.monotonicMs();
    const known = this.#known.get(key);
    if (known && nowMs < known.pollMs) return;
    this.#known.set(key, { ...known, pollMs: nowMs + defaultPollMs });
    try {
      const id = await certificateId(certificate);
      const window = id === undefined ? undefined : await (await connect()).renewalWindow(id);
      if (!window) return;
      const { startMs, endMs, retryAfterMs = defaultPollMs } = window;
      const renewMs = startMs + jitterOf(certificate) * (endMs - startMs);
      this.#known.set(key, {
        pollMs: nowMs + Math.min(24 * hourMs, Math.max(hourMs, retryAfterMs)),
        suggested: { fingerprint: certificate.fingerprint256, renewMs },
      });
    } catch (error) {
      logger.warn(
        { secret: key, error: messageOf(error) },
        'failed to get the renewal window from the ACME server',
      );
    }
  }

  /** Delays the next poll, so that a CA that asks to renew every new certificate cannot cause a loop of orders. */
  issued(key: string, { clock }: Pick<ReconcileContext, 'clock'>): void {
    this.#known.set(key, { pollMs: clock.monotonicMs() + hourMs });
  }

  forget(key: string): void {
    this.#known.delete(key);
  }
}
