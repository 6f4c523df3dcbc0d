/** Makes one connection of a probe, and records how far it gets. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import {
  checkServerIdentity,
  connect as connectTls,
  type DetailedPeerCertificate,
  type TLSSocket,
} from 'node:tls';
import type { PeerCertificateFacts, ProbeAttempt } from '../../api/meta/streams/network-probes.ts';
import type { Clock } from '../../lib/clock.ts';
import { familyOf } from '../../lib/ip-address.ts';
import { unlessAborted } from '../../lib/linked-abort.ts';
import { exchanges, type Target } from './exchanges.ts';

const maxNames = 8;

/** Never throws. */
export async function attempt(
  target: Target,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<ProbeAttempt> {
  const { address, port, isPadded, protocol = 'tcp', host, serverName = host } = target;
  const result: ProbeAttempt = { address, ...(isPadded && { isPadded }) };
  let step: NonNullable<ProbeAttempt['failure']>['step'] = 'Connect';
  let sinceMs = clock.monotonicMs();
  const lapMs = (): number => {
    const beforeMs = sinceMs;
    sinceMs = clock.monotonicMs();
    return Math.round(sinceMs - beforeMs);
  };
  const socket = connect({ host: address, port, noDelay: true }).on('error', () => {});
  const sockets: Socket[] = [socket];
  const startTls = async (): Promise<Socket> => {
    step = 'Tls';
    const name = serverName.replace(/\.$/, '');
    // The probe sends nothing secret, and must see a bad certificate in order to describe it.
    const secure = connectTls({
      socket,
      rejectUnauthorized: false,
      ...(!familyOf(name) && { servername: name }),
    });
    sockets.unshift(secure.on('error', () => {}));
    await once(secure, 'secureConnect');
    result.certificate = certificateOf(secure, name);
    step = 'Request';
    return secure;
  };
  const run = async (): Promise<Partial<ProbeAttempt>> => {
    await once(socket, 'connect');
    result.connectMs = lapMs();
    step = 'Request';
    const answer = await exchanges[protocol]({ socket, startTls, target, clock });
    return { ...answer, ...(protocol !== 'tcp' && { responseMs: lapMs() }) };
  };
  try {
    const answer = await unlessAborted(run(), signal);
    return { ...result, ...answer };
  } catch (error) {
    return { ...result, failure: { step, code: signal.aborted ? 'Timeout' : codeOf(error) } };
  } finally {
    for (const each of sockets) each.destroy();
  }
}

function codeOf(error: unknown): string {
  const { code = 'WrongProtocol' } = error as NodeJS.ErrnoException;
  if (/^HPE_|WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code)) return 'WrongProtocol';
  return code === 'ECONNRESET' || code === 'EPIPE' ? 'Closed' : code;
}

function certificateOf(socket: TLSSocket, name: string): PeerCertificateFacts | undefined {
  const certificate = socket.getPeerCertificate(true);
  if (!certificate?.raw) return undefined;
  const names = certificate.subjectaltname?.split(', ').map((each) => each.replace(/^[^:]*:/, ''));
  const issuers = new Set<DetailedPeerCertificate>();
  // A root is its own issuer.
  for (
    let each = certificate.issuerCertificate;
    each && each !== certificate && !issuers.has(each);
    each = each.issuerCertificate
  )
    issuers.add(each);
  const [issuerNotAfterMs] = [...issuers]
    .map(({ valid_to }) => Date.parse(valid_to))
    .sort((left, right) => left - right);
  const trustError = `${socket.authorizationError ?? ''}`;
  return {
    names: (names ?? [`${certificate.subject?.CN ?? ''}`])
      .slice(0, maxNames)
      .map((each) => each.slice(0, 253)),
    isForName: checkServerIdentity(name, certificate) === undefined,
    notBeforeMs: Date.parse(certificate.valid_from),
    notAfterMs: Date.parse(certificate.valid_to),
    issuerNotAfterMs,
    trustError: trustError === '' || trustError.includes('ALTNAME') ? undefined : trustError,
  };
}
