/**
 * Until when the certificates are good that hold the cluster together: this server's own, and those its clients show it,
 * which are the only word of them that somebody else gets.
 */
import { isIP } from 'node:net';
import type { Clock } from '../../../lib/clock.ts';
import {
  describeEnd,
  isEnding,
  readCertificate,
  type Validity,
  validityOf,
} from '../../meta/certificates/certificate.ts';

/** Clients remembered; of more, those that came first are forgotten. */
const maxClients = 10_000;

export class CertificateEnds {
  readonly #clock: Clock;
  readonly #own: () => Readonly<Record<string, string>>;
  /** By the user's name: of the certificate shown last. */
  readonly #clients = new Map<string, Validity>();

  /** `own`: PEM by name of the file, as it is used now. */
  constructor(clock: Clock, own: () => Readonly<Record<string, string>> = () => ({})) {
    this.#clock = clock;
    this.#own = own;
  }

  /** A client has shown a certificate that this cluster's authority signed. */
  note(user: string, validity: Validity): void {
    this.#clients.delete(user);
    this.#clients.set(user, validity);
    const [first] = this.#clients.keys();
    if (this.#clients.size > maxClients && first !== undefined) this.#clients.delete(first);
  }

  /** By the name of the file or the user. */
  *all(): Generator<[name: string, validity: Validity]> {
    for (const [file, pem] of Object.entries(this.#own())) yield [file, validityOf(readCertificate(pem))];
    yield* this.#clients;
  }

  /** Whether clients know this server by the name or address. */
  isOwnHost(host: string): boolean {
    const pem = this.#own()['apiserver.crt'];
    if (pem === undefined) return false;
    const certificate = readCertificate(pem);
    return (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;
  }

  /** In words, those that it is time to renew. */
  ending(): { name: string; message: string }[] {
    const nowMs = this.#clock.now();
    return [...this.all()]
      .filter(([, validity]) => isEnding(validity, nowMs))
      .map(([name, validity]) => ({ name, message: `${name} ${describeEnd(validity, nowMs)}` }));
  }
}
