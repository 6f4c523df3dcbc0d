/**
 * A low-overhead load generator, so that benchmarks measure the server and not the client. It sends
 * pre-serialized requests over persistent TLS connections and delimits responses by Content-Length without
 * parsing them.
 */
import { connect, type TLSSocket } from 'node:tls';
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

/** Returns the number of requests per second. Throws on any response other than 2xx. */
export async function requestRate({ servers, request, count, connections }: RawLoad): Promise<number> {
  const { host } = new URL(servers[0]!.server);
  const messages = Array.from({ length: count }, (_, index) => messageOf(host, request(index))).values();
  const sockets = await Promise.all(
    Array.from({ length: connections }, (_, at) => open(servers[at % servers.length]!)),
  );
  const startMs = performance.now();
  await Promise.all(sockets.map((socket) => drive(socket, messages)));
  return count / ((performance.now() - startMs) / 1000);
}

function messageOf(host: string, { path, body }: RawRequest): string {
  const head = `${body ? 'POST' : 'GET'} ${path} HTTP/1.1\r\nHost: ${host}\r\nAccept: application/json\r\n`;
  if (!body) return `${head}\r\n`;
  const text = JSON.stringify(body);
  const length = Buffer.byteLength(text);
  return `${head}Content-Type: application/json\r\nContent-Length: ${length}\r\n\r\n${text}`;
}

function open({ server, ca, clientCertificate: cert, clientKey: key }: ClusterConfig): Promise<TLSSocket> {
  const { hostname, port } = new URL(server);
  return new Promise((resolve, reject) => {
    const socket = connect({ host: hostname, port: Number(port), ca, cert, key }, () => resolve(socket));
    socket.setNoDelay(true).once('error', reject);
  });
}

/** Sends requests one at a time on a socket, each after the previous response, until none remain. */
function drive(socket: TLSSocket, messages: Iterator<string>): Promise<void> {
  return new Promise((resolve, reject) => {
    let answer: Buffer = Buffer.alloc(0);
    const ask = (): void => {
      const { done, value } = messages.next();
      if (done) socket.end(resolve);
      else socket.write(value);
    };
    socket.on('data', (bytes: Buffer) => {
      answer = answer.length === 0 ? bytes : Buffer.concat([answer, bytes]);
      const length = lengthOf(answer);
      if (length === undefined || answer.length < length) return;
      if (!answer.subarray(0, success.length).equals(success))
        return void reject(new Error(answer.toString('utf8', 0, 400)));
      answer = answer.subarray(length);
      ask();
    });
    socket.once('error', reject);
    ask();
  });
}

const success = Buffer.from('HTTP/1.1 2');
const endOfHead = Buffer.from('\r\n\r\n');

/** Returns the length of the whole response in bytes, or undefined if its headers are incomplete. */
function lengthOf(answer: Buffer): number | undefined {
  const head = answer.indexOf(endOfHead);
  if (head < 0) return undefined;
  const length = /\r\ncontent-length: (\d+)/i.exec(answer.toString('latin1', 0, head))?.[1];
  return head + endOfHead.length + Number(length);
}
