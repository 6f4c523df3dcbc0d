/**
 * Tracks when the cluster's certificates expire. It covers the API server's own certificates and the
 * certificates that clients present. The API server can learn about a certificate on another machine only
 * when that machine connects with it.
 */
import { isIP } from 'node:net';
import type { Clock } from '../../../lib/clock.ts';
import {
  describeExpiry,
  isExpiringSoon,
  readCertificate,
  type Validity,
  validityOf,
} from '../../meta/certificates/certificate.ts';

/**
 * The maximum number of client certificates to track. Beyond it, the least recently seen client is evicted.
 */
const maxClients = 10_000;

export class CertificateExpiryTracker {
  readonly #clock: Clock;
  readonly #own: () => Readonly<Record<string, string>>;
  /** The validity period of the certificate that each user presented most recently, keyed by user name. */
  readonly #clients = new Map<string, Validity>();

  /**
   * `own` is a callback that returns the API server's current certificates, as a map from file name to PEM
   * text.
   */
  constructor(clock: Clock, own: () => Readonly<Record<string, string>> = () => ({})) {
    this.#clock = clock;
    this.#own = own;
  }

  /**
   * Remembers in memory when a user's client certificate expires, so that the API server can report
   * certificates that are about to expire. Call this only for certificates that the cluster CA has signed.
   */
  note(user: string, validity: Validity): void {
    this.#clients.delete(user);
    this.#clients.set(user, validity);
    const [first] = this.#clients.keys();
    if (this.#clients.size > maxClients && first !== undefined) this.#clients.delete(first);
  }

  /**
   * Yields the name and validity period of every tracked certificate. For the API server's own certificates,
   * the name is the file name. For client certificates, it is the user name.
   */
  *all(): Generator<[name: string, validity: Validity]> {
    for (const [file, pem] of Object.entries(this.#own())) yield [file, validityOf(readCertificate(pem))];
    yield* this.#clients;
  }

  /** Returns whether the API server's serving certificate is valid for the host name or IP address. */
  isOwnHost(host: string): boolean {
    const pem = this.#own()['apiserver.crt'];
    if (pem === undefined) return false;
    const certificate = readCertificate(pem);
    return (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;
  }

  /** Returns the certificates that are due for renewal, each with a human-readable message. */
  ending(): { name: string; message: string }[] {
    const nowMs = this.#clock.now();
    return [...this.all()]
      .filter(([, validity]) => isExpiringSoon(validity, nowMs))
      .map(([name, validity]) => ({ name, message: `${name} ${describeExpiry(validity, nowMs)}` }));
  }
}
