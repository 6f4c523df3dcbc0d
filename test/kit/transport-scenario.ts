/**
 * Seeded traffic for an API server's listener: bodies of many sizes on reused connections, split at random points
 * into TLS records and again into TCP segments. Every response must carry exactly the text that was sent.
 */
import { once } from 'node:events';
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { expect } from 'vitest';
import { type Random, seededRandom } from '../../lib/random.ts';

/** A server on 127.0.0.1, and the PEM credentials of its administrator. */
export interface Endpoint {
  port: number;
  ca: string;
  cert: string;
  key: string;
}

interface Response {
  status: number;
  body: Buffer;
}

const configMaps = '/api/v1/namespaces/default/configmaps';
/** The sizes of a TLS record, of the stream buffers of Node.js, and of an HTTP/2 window, and the largest ConfigMap. */
const edges = [300, 16_384, 30_000, 65_536, 131_072, 1_000_000];

const below = (limit: number, random: Random): number => Math.floor(random.next() * limit);

/** Returns text in which no part repeats, with characters of every UTF-8 length. */
function randomText(random: Random): string {
  const bytes =
    random.next() < 0.5
      ? edges[below(edges.length, random)]! - below(300, random)
      : 2 ** (random.next() * 19);
  let text = '';
  for (let size = 0; size < bytes; size += 16)
    text += `${below(1e7, random)}`.padStart(7, '0').concat('é€😀');
  return text;
}

function split(bytes: Buffer, random: Random): Buffer[] {
  const cuts = Array.from({ length: below(6, random) }, () =>
    below(random.next() < 0.3 ? Math.min(200, bytes.length) : bytes.length, random),
  );
  const points = [...new Set([0, ...cuts, bytes.length])].sort((a, b) => a - b);
  return points.slice(1).map((end, at) => bytes.subarray(points[at], end));
}

/** Writes `bytes` in pieces, of which some arrive together. */
async function writeSplit(to: Duplex, bytes: Buffer, random: Random): Promise<void> {
  for (const piece of split(bytes, random)) {
    to.write(piece);
    if (random.next() < 0.3) await nextTurn();
  }
}

/** Opens a TLS connection. Every second one also splits its TLS records. */
function connect({ port, ...credentials }: Endpoint, protocol: string, seed: number): TLSSocket {
  const options = { host: '127.0.0.1', port, ...credentials, ALPNProtocols: [protocol] };
  if (seed % 2 === 0) return connectTls(options).setNoDelay();
  const random = seededRandom(seed);
  const tcp = connectTcp({ host: options.host, port, noDelay: true });
  const socket = new Duplex({
    read() {},
    write: (bytes, _encoding, done) => void writeSplit(tcp, bytes, random).then(() => done()),
    destroy: (error, done) => done(tcp.destroy() && error),
  });
  tcp.on('data', (bytes) => socket.push(bytes)).on('error', (error) => socket.destroy(error));
  tcp.on('end', () => socket.push(null));
  return connectTls({ ...options, socket });
}

async function* responsesOf(socket: TLSSocket): AsyncGenerator<Response, never> {
  let received = Buffer.alloc(0);
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk]);
    for (let end = received.indexOf('\r\n\r\n'); end >= 0; end = received.indexOf('\r\n\r\n')) {
      const head = received.toString('latin1', 0, end);
      const last = end + 4 + Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
      if (received.length < last) break;
      yield { status: Number(head.slice(9, 12)), body: received.subarray(end + 4, last) };
      received = received.subarray(last);
    }
  }
  throw new Error('the server closed the connection');
}

function getRequest(name: string): Buffer {
  return Buffer.from(`GET ${configMaps}/${name} HTTP/1.1\r\nhost: gantry\r\n\r\n`);
}

function createRequest(name: string, text: string, random: Random): Buffer {
  const body = Buffer.from(JSON.stringify({ metadata: { name }, data: { text } }));
  const head = `POST ${configMaps} HTTP/1.1\r\nhost: gantry\r\ncontent-type: application/json\r\n`;
  const chunks = split(body, random).flatMap((chunk) => [`${chunk.length.toString(16)}\r\n`, chunk, '\r\n']);
  const parts =
    random.next() < 0.7
      ? [head, `content-length: ${body.length}\r\n\r\n`, body]
      : [head, 'transfer-encoding: chunked\r\n\r\n', ...chunks, '0\r\n\r\n'];
  return Buffer.concat(parts.map((part) => Buffer.from(part)));
}

function expectText(
  { status, body }: Response,
  wanted: { status: number; text: string },
  name: string,
): void {
  expect(status, `${name}: ${body.toString('utf8', 0, 300)}`).toBe(wanted.status);
  expect(JSON.parse(body.toString()).data.text === wanted.text, `${name} has the text that was sent`).toBe(
    true,
  );
}

/**
 * Creates ConfigMaps over one HTTP/1.1 connection, and returns their texts by name. Each write follows reads of
 * the previous object, either at once as Helm's do, or before all of their responses have arrived (pipelining).
 */
async function writeOverHttp1(
  endpoint: Endpoint,
  seed: number,
  objects: number,
): Promise<Map<string, string>> {
  const random = seededRandom(seed);
  const socket = connect(endpoint, 'http/1.1', seed);
  const responses = responsesOf(socket);
  const texts = new Map<string, string>();
  const receive = async (name: string, status: number): Promise<void> =>
    expectText((await responses.next()).value, { status, text: texts.get(name)! }, name);
  try {
    for (let index = 0; index < objects; index++) {
      const [previous, name] = [`seed-${seed}-${index - 1}`, `seed-${seed}-${index}`];
      texts.set(name, randomText(random));
      const create = createRequest(name, texts.get(name)!, random);
      const reads = index === 0 ? 0 : 1 + below(3, random);
      const pipelined = below(reads, random);
      await writeSplit(socket, Buffer.concat(Array(reads).fill(getRequest(previous))), random);
      for (let read = pipelined; read < reads; read++) await receive(previous, 200);
      await writeSplit(socket, create, random);
      for (let read = 0; read < pipelined; read++) await receive(previous, 200);
      await receive(name, 201);
    }
    return texts;
  } finally {
    socket.destroy();
  }
}

async function overHttp2(session: ClientHttp2Session, path: string, body?: Buffer[]): Promise<Response> {
  const stream = session.request(
    { ':method': body ? 'PUT' : 'GET', ':path': path, 'content-type': 'application/json' },
    { endStream: !body },
  );
  for (const piece of body ?? []) stream.write(piece);
  const [[headers], received] = await Promise.all([
    once(stream.end(), 'response'),
    buffer(stream.iterator({ destroyOnReturn: false })),
  ]);
  stream.close();
  return { status: headers[':status'], body: received };
}

/** Reads all objects at once over one HTTP/2 connection, and first replaces some of them. */
async function readOverHttp2(endpoint: Endpoint, seed: number, texts: Map<string, string>): Promise<void> {
  const random = seededRandom(seed);
  const socket = connect(endpoint, 'h2', seed);
  const session = connectHttp2('https://127.0.0.1', {
    createConnection: () => socket,
    maxSessionMemory: 100,
  });
  try {
    await Promise.all(
      [...texts].map(async ([name, text]) => {
        const path = `${configMaps}/${name}`;
        if (random.next() < 0.5) {
          const body = split(Buffer.from(JSON.stringify({ metadata: { name }, data: { text } })), random);
          expectText(await overHttp2(session, path, body), { status: 200, text }, name);
        }
        expectText(await overHttp2(session, path), { status: 200, text }, name);
      }),
    );
  } finally {
    session.destroy();
  }
}

/** Runs four connections of each protocol at once. `GANTRY_PROPERTY_SEED` selects other traffic. */
export async function exerciseTransport(endpoint: Endpoint, objectsPerConnection: number): Promise<void> {
  const first = 4 * Number(process.env['GANTRY_PROPERTY_SEED'] ?? 1);
  await Promise.all(
    [first, first + 1, first + 2, first + 3].map(async (seed) =>
      readOverHttp2(endpoint, seed, await writeOverHttp1(endpoint, seed, objectsPerConnection)),
    ),
  );
}
