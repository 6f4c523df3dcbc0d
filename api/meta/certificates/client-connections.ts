/**
 * The open connections of a TLS server whose clients showed a valid certificate. TLS checks a certificate once, at the
 * handshake, so a server closes the connections of certificates that it stops accepting later.
 */
import type { Server, TLSSocket } from 'node:tls';

/** The subject and identity of a verified client certificate. */
export interface ClientCertificate {
  commonName: string;
  organizations: string[];
  serialNumber?: string;
  validFromMs?: number;
}

const cached = Symbol('client certificate');

type CachingSocket = TLSSocket & { [cached]?: ClientCertificate | null };

/** Read once per connection. Undefined unless a trusted CA signed it. */
export function certificateOf(socket: CachingSocket): ClientCertificate | undefined {
  if (socket[cached] === undefined) socket[cached] = socket.authorized ? readPeer(socket) : null;
  return socket[cached] ?? undefined;
}

function readPeer(socket: TLSSocket): ClientCertificate | null {
  const { subject: { CN, O } = {}, valid_from: validFrom, serialNumber } = socket.getPeerCertificate();
  if (typeof CN !== 'string') return null;
  const organizations = O === undefined ? [] : [O].flat();
  return { commonName: CN, organizations, serialNumber, validFromMs: Date.parse(validFrom) };
}

export class ClientConnections {
  readonly #open = new Map<TLSSocket, ClientCertificate>();

  /** Tracks the connections that the server accepts from now on. */
  track(server: Server): void {
    server.on('secureConnection', (socket) => {
      const certificate = certificateOf(socket);
      if (!certificate || socket.destroyed) return;
      this.#open.set(socket, certificate);
      socket.once('close', () => this.#open.delete(socket));
    });
  }

  closeWhere(isRefused: (certificate: ClientCertificate) => boolean): void {
    for (const [socket, certificate] of this.#open) if (isRefused(certificate)) socket.destroy();
  }
}
