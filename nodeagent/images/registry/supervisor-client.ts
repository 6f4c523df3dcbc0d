/**
 * Asks a local cluster's supervisor for what an agent cannot reach from its own namespaces: the user's registry logins,
 * the machine's name servers, and registries on its localhost. cluster/local/pull-socket.ts is the server.
 */
import { once } from 'node:events';
import { type IncomingMessage, type RequestOptions, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import type { Credential } from '../../../api/registry/credentials.ts';
import { hostAndPort } from '../../../lib/ip-address.ts';
import { connectOptions } from '../../../lib/outbound/connect-options.ts';
import type { Endpoint } from '../../../lib/outbound/route.ts';
import { readAll } from '../../../lib/read-all.ts';
import { shortSocketAddress } from '../../../lib/socket-path.ts';
import type { Transport } from '../../dns/forwarder.ts';

export interface UserLogins {
  logins: Credential[];
  /** Whether a file or a credential helper failed. Only the supervisor's log has the details. */
  isIncomplete: boolean;
}

const timeoutMs = 45_000;

/** Throws only if the signal aborts, because most images need no login. */
export async function userLoginsFor(
  socketPath: string,
  registries: readonly string[],
  signal: AbortSignal,
): Promise<UserLogins> {
  try {
    const query = new URLSearchParams(registries.map((registry): [string, string] => ['registry', registry]));
    return JSON.parse(String(await ask(socketPath, { path: `/logins?${query}`, signal })));
  } catch {
    signal.throwIfAborted();
    return { logins: [], isIncomplete: true };
  }
}

/** Sends a DNS query to the machine's name servers. Returns undefined if none responds. */
export async function queryMachine(
  socketPath: string,
  query: Buffer,
  transport: Transport,
): Promise<Buffer | undefined> {
  const answer = await ask(socketPath, { method: 'POST', path: `/dns/${transport}` }, query).catch(
    () => undefined,
  );
  return answer?.length ? answer : undefined;
}

/** Connects to the address that the machine resolves. If it finds none, the node's own lookup reports the error. */
export async function connectAsResolved(socketPath: string, { host, port }: Endpoint): Promise<Socket> {
  const address = await ask(socketPath, { path: `/dns/address?${new URLSearchParams({ host })}` }).catch(
    () => '',
  );
  return connectTcp({ host: String(address) || host, port });
}

async function ask(socketPath: string, options: RequestOptions, body?: Buffer): Promise<Buffer> {
  const socket = await connectTo(socketPath);
  const asking = request({ ...options, createConnection: () => socket });
  const [response] = await once(asking.on('error', () => {}).end(body), 'response');
  return readAll(response);
}

/** Connects to a loopback port of the machine, or to that of the node if the machine's is closed. */
export async function connectToLocalhost(socketPath: string, endpoint: Endpoint): Promise<Socket> {
  return (await openRelay(socketPath, endpoint).catch(() => undefined)) ?? connectTcp(endpoint);
}

export async function connectTcp(endpoint: Endpoint): Promise<Socket> {
  const socket = connect({ ...connectOptions, ...endpoint });
  await once(socket, 'connect');
  return socket;
}

async function openRelay(socketPath: string, { host, port }: Endpoint): Promise<Socket | undefined> {
  const socket = await connectTo(socketPath);
  const asking = request({
    method: 'CONNECT',
    path: hostAndPort(host, port),
    createConnection: () => socket,
  });
  const [{ statusCode }] = (await once(asking.end(), 'connect')) as [IncomingMessage];
  if (statusCode === 200) return socket.setTimeout(0).removeAllListeners('timeout');
  socket.destroy();
  return undefined;
}

async function connectTo(socketPath: string): Promise<Socket> {
  const { address, release } = await shortSocketAddress(socketPath);
  try {
    const socket = connect(address).on('error', () => {});
    await once(socket, 'connect');
    return socket.setTimeout(timeoutMs, () => socket.destroy());
  } finally {
    await release();
  }
}
