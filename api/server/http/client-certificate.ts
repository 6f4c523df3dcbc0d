/** Reads a client certificate's validity period, and the reason it was rejected, from the TLS socket. */
import type { TLSSocket } from 'node:tls';
import { type Validity, validityOf } from '../../meta/certificates/certificate.ts';
import { timestamp } from '../../meta/object-meta.ts';

/** Returns the validity period of the client's certificate. */
export function peerValidity(socket: TLSSocket): Validity {
  const { valid_from: validFrom, valid_to: validTo } = socket.getPeerCertificate();
  return validityOf({ validFrom, validTo });
}

/**
 * Returns the reason why the client's certificate was rejected, or undefined if it was accepted or the client
 * sent none.
 */
export function clientCertificateProblem(socket: TLSSocket): string | undefined {
  // `getPeerCertificate` returns null once the connection has closed.
  const { CN } = socket.authorized ? {} : (socket.getPeerCertificate()?.subject ?? {});
  if (CN === undefined) return undefined;
  const { fromMs, untilMs } = peerValidity(socket);
  const subjectText = `the certificate of ${CN}`;
  switch (String(socket.authorizationError)) {
    case 'CERT_HAS_EXPIRED':
      return `${subjectText} expired on ${timestamp(untilMs)}`;
    case 'CERT_NOT_YET_VALID':
      return `${subjectText} is not valid until ${timestamp(fromMs)}; check the client and server clocks`;
    default:
      return `${subjectText} was not signed by this cluster's CA`;
  }
}
