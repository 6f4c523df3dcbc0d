/** What the TLS layer knows of a client's certificate: when it is valid, and why it was not accepted. */
import type { TLSSocket } from 'node:tls';
import { type Validity, validityOf } from '../../meta/certificates/certificate.ts';
import { timestamp } from '../../meta/object-meta.ts';

/** Of the certificate that the client has shown. */
export function peerValidity(socket: TLSSocket): Validity {
  const { valid_from: validFrom, valid_to: validTo } = socket.getPeerCertificate();
  return validityOf({ validFrom, validTo });
}

/** Why the certificate that the client has shown says nothing here; undefined when it does, or when there is none. */
export function problemOf(socket: TLSSocket): string | undefined {
  const { CN } = socket.authorized ? {} : (socket.getPeerCertificate().subject ?? {});
  if (CN === undefined) return undefined;
  const { fromMs, untilMs } = peerValidity(socket);
  const whose = `the certificate of ${CN}`;
  switch (String(socket.authorizationError)) {
    case 'CERT_HAS_EXPIRED':
      return `${whose} expired on ${timestamp(untilMs)}`;
    case 'CERT_NOT_YET_VALID':
      return `${whose} is good from ${timestamp(fromMs)} on: is a clock wrong?`;
    default:
      return `${whose} was not signed by this cluster's authority`;
  }
}
