/**
 * One harmless exchange for each protocol, which shows that the server's program works and not only its kernel.
 *
 * Invariant: an exchange sends no password, and returns no text of the server except the target of a redirect.
 */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import {
  type NetworkProbe,
  type ProbeAttempt,
  type ProbeProtocol,
  probeCommand,
  probeLimits,
  type Refusal,
} from '../../api/meta/streams/network-probes.ts';
import { type Clock, waitAtMost } from '../../lib/clock.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { hostAndPort, urlHost } from '../../lib/ip-address.ts';
import { acceptEarlyData } from '../../lib/outbound/early-data.ts';

export type Target = NetworkProbe & { address: string; port: number; isPadded: boolean };

interface Session {
  socket: Socket;
  startTls(): Promise<Socket>;
  target: Target;
  clock: Clock;
}

type Answer = Pick<ProbeAttempt, 'status' | 'location' | 'refusal' | 'role'>;

export const exchanges: Record<ProbeProtocol, (session: Session) => Promise<Answer>> = {
  tcp: unknownProtocol,
  tls: ({ startTls }) => startTls().then(() => ({})),
  http: ({ socket, target }) => httpGet(socket, target),
  https: async ({ startTls, target }) => httpGet(await startTls(), target),
  postgres,
  mysql: async ({ socket }) => mysql(socket, await receive(socket)),
  redis,
};

const padding = 'x'.repeat(probeLimits.paddingBytes);
const greetingMs = 400;
const maxReplyBytes = 16 * 1024;

const failure = (code: 'Closed' | 'WrongProtocol'): Error => Object.assign(new Error(code), { code });

/** Returns the next bytes, and goes on reading until `isComplete` accepts them. */
function receive(socket: Socket, isComplete: (bytes: Buffer) => boolean = () => true): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let bytes = Buffer.alloc(0);
    const onEnd = (): void => (bytes.length > 0 ? resolve(bytes) : reject(failure('Closed')));
    const onData = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk]);
      if (!isComplete(bytes) && bytes.length < maxReplyBytes) return;
      socket.off('data', onData).off('close', onEnd).pause();
      resolve(bytes);
    };
    if (socket.destroyed) onEnd();
    socket.on('data', onData).once('close', onEnd).resume();
  });
}

/** Sends nothing, but listens briefly, because MySQL on an unusual port must not be left in its handshake. */
async function unknownProtocol({ socket, clock }: Session): Promise<Answer> {
  let greeting: Buffer | undefined;
  await waitAtMost(
    clock,
    greetingMs,
    receive(socket).then((bytes) => (greeting = bytes)),
  );
  return greeting && isMysqlGreeting(greeting) ? mysql(socket, greeting) : {};
}

async function httpGet(socket: Socket, target: Target): Promise<Answer> {
  const { host, serverName = host, port, path = '/', isPadded } = target;
  const headers = {
    host: port === 80 || port === 443 ? urlHost(serverName) : hostAndPort(serverName, port),
    'user-agent': probeCommand,
    ...(isPadded && { 'x-padding': padding }),
  };
  const createConnection = (): Socket => acceptEarlyData(socket);
  const request = get({ createConnection, path, headers, maxHeaderSize: 128 * 1024 });
  request.on('error', () => {});
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  response.on('error', () => {}).resume();
  const { location } = response.headers;
  const base = `${target.protocol}://${headers.host}${path}`;
  const url = location === undefined ? undefined : tryOrUndefined(() => new URL(location, base));
  // The mark of a query stays, because a redirect that adds one is no loop.
  const shown = url && `${url.origin}${url.pathname.replace(/;.*/, '')}${url.search ? '?' : ''}`;
  return { status: response.statusCode, location: shown?.slice(0, 300) };
}

const sslRequest = Buffer.from('0000000804d2162f', 'hex');
const terminate = Buffer.from('5800000004', 'hex');

/** Does what pg_isready does. Without a user it stops earlier, because the server would log an unknown one. */
async function postgres({ socket, startTls, target }: Session): Promise<Answer> {
  const { user, database = user, isPadded } = target;
  socket.write(sslRequest);
  const first = await receive(socket);
  const type = first.toString('latin1', 0, 1);
  if (type === 'E') return { refusal: postgresRefusal(first) };
  if (first.length > 1 || !'SN'.includes(type)) throw failure('WrongProtocol');
  const stream = type === 'S' ? await startTls() : socket;
  if (user === undefined) {
    // The server would log an error if the connection ended before it has finished its half of the TLS handshake.
    await receive(stream.end()).catch(() => {});
    return {};
  }
  const name = `application_name\0${probeCommand}\0`;
  const names = name.repeat(isPadded ? Math.ceil(padding.length / name.length) : 1);
  const startup = Buffer.from(`\0\0\0\0\0\x03\0\0user\0${user}\0database\0${database}\0${names}\0`, 'latin1');
  startup.writeUInt32BE(startup.length);
  stream.write(startup);
  const reply = await receive(stream);
  if (reply.toString('latin1', 0, 1) === 'E') return { refusal: postgresRefusal(reply) };
  // A server that trusts the address has opened a session, and would log its sudden end.
  if (reply.length >= 9 && reply.readUInt32BE(5) === 0) {
    stream.write(terminate);
    const rest = await receive(stream, () => false).catch(() => Buffer.alloc(0));
    return { refusal: postgresRefusal(Buffer.concat([reply, rest])) };
  }
  return {};
}

function postgresRefusal(reply: Buffer): Refusal | undefined {
  const text = reply.toString('latin1');
  if (text.includes('\0C53300\0')) return 'TooManyConnections';
  if (text.includes('\0C57P03\0')) return 'NotAcceptingYet';
  return text.includes('\0C28000\0') && text.includes('pg_hba.conf') ? 'ClientNotAllowed' : undefined;
}

const mysqlRefusals = new Map<number, Refusal>([
  [1040, 'TooManyConnections'],
  [1129, 'ClientBlocked'],
  [1130, 'ClientNotAllowed'],
]);
const mysqlMarks = { greeting: 10, error: 0xff, ok: 0 };
/** The flags LONG_PASSWORD, PROTOCOL_41 and SECURE_CONNECTION, the largest packet, and the character set. */
const mysqlLoginStart = Buffer.concat([Buffer.from('018200000000000121', 'hex'), Buffer.alloc(23)]);

function isMysqlGreeting(bytes: Buffer): boolean {
  const isWhole = bytes.length > 6 && bytes.readUInt32LE() === bytes.length - 4;
  return isWhole && (bytes[4] === mysqlMarks.greeting || bytes[4] === mysqlMarks.error);
}

/**
 * Completes the handshake with a login that fails. The server counts abandoned handshakes against
 * max_connect_errors, and would in the end block the task's address. It does not count failed logins.
 */
async function mysql(socket: Socket, greeting: Buffer): Promise<Answer> {
  const refusalIn = (packet: Buffer): Answer => ({
    refusal: packet[4] === mysqlMarks.error ? mysqlRefusals.get(packet.readUInt16LE(5)) : undefined,
  });
  const send = (sequence: number, payload: Buffer): void =>
    void socket.write(Buffer.concat([Buffer.from([payload.length, 0, 0, sequence]), payload]));
  if (!isMysqlGreeting(greeting)) throw failure('WrongProtocol');
  if (greeting[4] === mysqlMarks.error) return refusalIn(greeting);
  send(1, Buffer.concat([mysqlLoginStart, Buffer.from(`${probeCommand}\0\0`)]));
  const reply = await receive(socket);
  // The server may have an anonymous account. This is COM_QUIT.
  if (reply[4] === mysqlMarks.ok) send(0, Buffer.from([1]));
  return refusalIn(reply);
}

const redisRefusals: [RegExp, Refusal][] = [
  [/^-ERR max number of clients/, 'TooManyConnections'],
  [/^-LOADING/, 'NotAcceptingYet'],
  [/^-DENIED/, 'ClientNotAllowed'],
  [/^-BUSY/, 'Busy'],
  [/^-MISCONF/, 'CannotPersist'],
  [/^-(MASTERDOWN|CLUSTERDOWN)/, 'NoPrimary'],
];

async function redis({ socket, target }: Session): Promise<Answer> {
  // The server echoes the padding, which tests large packets in both directions.
  socket.write(target.isPadded ? `PING ${padding}\r\n` : 'PING\r\n');
  const hasEnded = (bytes: Buffer): boolean => bytes[0] !== 0x24 || bytes.length > padding.length;
  const reply = (await receive(socket, hasEnded)).toString('latin1');
  if (!/^[-+$]/.test(reply)) throw failure('WrongProtocol');
  if (reply.startsWith('-NOAUTH')) return { role: 'protected' };
  if (reply.startsWith('-')) return { refusal: redisRefusals.find(([start]) => start.test(reply))?.[1] };
  if (target.isPadded) return {};
  socket.write('ROLE\r\n');
  const [, role] = /^\*\d+\r\n\$\d+\r\n(master|slave)/.exec(`${await receive(socket).catch(() => '')}`) ?? [];
  return role ? { role: role === 'master' ? 'primary' : 'replica' } : {};
}
