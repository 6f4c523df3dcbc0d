/**
 * A low-overhead load generator, so that benchmarks measure the server and not the client. It sends
 * pre-serialized requests over persistent TLS connections and delimits responses without parsing
 * their bodies.
 */
import {
  type ConnectionOptions,
  connect,
  createSecureContext,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';

export interface RawRequest {
  path: string;
  /** The JSON body of a POST request. If unset, the request is a GET. */
  body?: object;
}

export interface RawLoad {
  /** The servers to send requests to. Connections are distributed evenly across them. */
  servers: readonly ClusterConfig[];
  request: (index: number) => RawRequest;
  count: number;
  /** The number of connections, each with one request in flight. */
  connections: number;
}

/** Returns the number of requests per second. Throws on any response other than 2xx and 429. */
export async function requestRate(load: RawLoad): Promise<number> {
  const send = await prepareLoad(load);
  return send();
}

/**
 * Serializes the requests and opens the connections, so that a measurement can exclude both. The returned
 * function sends the requests, and has the result of `requestRate`.
 */
export async function prepareLoad({
  servers,
  request,
  count,
  connections,
}: RawLoad): Promise<() => Promise<number>> {
  const { host } = new URL(servers[0]!.server);
  const messages = Array.from({ length: count }, (_, index) =>
    Buffer.from(messageOf(host, request(index))),
  ).values();
  const targets = servers.map(({ server, ca, clientCertificate: cert, clientKey: key }) => ({
    url: new URL(server),
    secureContext: createSecureContext({ ca, cert, key }),
  }));
  const sockets = await Promise.all(
    Array.from({ length: connections }, (_, at) => open(targets[at % targets.length]!)),
  );
  const refused: Buffer[] = [];
  return async () => {
    const startMs = performance.now();
    await Promise.all(
      sockets.map(async (_, at) => {
        while ((await drive(sockets[at]!, messages, refused)) === 'reconnect')
          sockets[at] = await open(targets[at % targets.length]!);
      }),
    );
    const rate = count / ((performance.now() - startMs) / 1000);
    for (const socket of sockets) socket.end();
    return rate;
  };
}

function messageOf(host: string, { path, body }: RawRequest): string {
  const head = `${body ? 'POST' : 'GET'} ${path} HTTP/1.1\r\nHost: ${host}\r\nAccept: application/json\r\n`;
  if (!body) return `${head}\r\n`;
  const text = JSON.stringify(body);
  const length = Buffer.byteLength(text);
  return `${head}Content-Type: application/json\r\nContent-Length: ${length}\r\n\r\n${text}`;
}

/** All sockets read into this buffer, which saves an allocation per response. */
const readBuffer = Buffer.alloc(64 * 1024);

/** Opens a socket that emits `bytes` events. A listener must copy the bytes that it keeps. */
function open({ url, secureContext }: { url: URL; secureContext: SecureContext }): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const callback = (length: number): boolean => socket.emit('bytes', readBuffer.subarray(0, length));
    const options = {
      host: url.hostname,
      port: Number(url.port),
      secureContext,
      onread: { buffer: readBuffer, callback },
    };
    const socket: TLSSocket = connect(options as ConnectionOptions, () => resolve(socket));
    socket.setNoDelay(true).once('error', reject);
  });
}

/** Sends requests one at a time on a socket, each after the previous response, until none remain. */
function drive(
  socket: TLSSocket,
  messages: Iterator<Buffer>,
  refused: Buffer[],
): Promise<'done' | 'reconnect'> {
  return new Promise((resolve, reject) => {
    let partial: Buffer | undefined;
    let sent: Buffer;
    const sendNext = (): void => {
      const value = refused.pop() ?? messages.next().value;
      if (!value) resolve('done');
      else socket.write((sent = value));
    };
    socket.on('bytes', (bytes: Buffer) => {
      const response = partial ? Buffer.concat([partial, bytes]) : bytes;
      partial = isComplete(response) ? undefined : Buffer.from(response);
      if (partial) return;
      const head = response.toString('latin1', 0, response.indexOf(endOfHead));
      // One of an API server's processes can have too many of the connections, so try another.
      if (head.startsWith(throttled)) {
        refused.push(sent);
        resolve('reconnect');
        socket.end();
      } else if (!head.startsWith(success)) reject(new Error(response.toString('utf8', 0, 800)));
      else if (head.includes('\r\nConnection: close')) resolve('reconnect');
      else sendNext();
    });
    socket.once('error', reject).once('close', () => reject(new Error('the server closed the connection')));
    sendNext();
  });
}

const throttled = 'HTTP/1.1 429';
const success = 'HTTP/1.1 2';
const endOfHead = Buffer.from('\r\n\r\n');
const lastChunk = Buffer.from('\r\n0\r\n\r\n');

function isComplete(response: Buffer): boolean {
  const head = response.indexOf(endOfHead);
  if (head < 0) return false;
  const length = /\r\ncontent-length: (\d+)/i.exec(response.toString('latin1', 0, head))?.[1];
  // kube-apiserver sends larger objects in chunks.
  if (length === undefined) return response.subarray(-lastChunk.length).equals(lastChunk);
  return response.length >= head + endOfHead.length + Number(length);
}
