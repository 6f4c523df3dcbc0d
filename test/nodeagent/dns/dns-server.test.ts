// @module-tag ci
/** Tests the DNS server on loopback, with Node's resolver and with hand-built queries as clients. */
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:net';
import { decode, encode, type Packet, TRUNCATED_RESPONSE } from 'dns-packet';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { seededRandom } from '../../../lib/random.ts';
import { answerMessage } from '../../../nodeagent/dns/dns-message.ts';
import { DnsServer } from '../../../nodeagent/dns/dns-server.ts';
import { Forwarder, FrameReader, framed, type Transport } from '../../../nodeagent/dns/forwarder.ts';
import { ownAddresses } from '../../../nodeagent/network/node-network.ts';
import { patience } from '../../kit/eventually.ts';
import { namesOf, service, slice } from './names.ts';

const many = Array.from({ length: 90 }, (_, index) => ({ addresses: [`10.0.0.${index + 1}`] }));
const names = namesOf(
  [
    service('web', { clusterIP: '10.96.0.7' }),
    service('many', { clusterIP: 'None' }),
    service('far', { type: 'ExternalName', externalName: 'upstream.example' }),
  ],
  { many: [slice(many)] },
);
const zone = { names, zones: ['dev', 'cluster.local'], hasVirtualIps: () => true, random: seededRandom(1) };

const isOwn = ownAddresses(['127.0.0.1']);

let [upstream, server]: DnsServer[] = [];
let [port, upstreamPort] = [0, 0];

function serverOver(resolvers: number[]): DnsServer {
  const forwarder = new Forwarder({
    resolvers: () => resolvers.map((each) => ({ address: '127.0.0.1', port: each })),
    clock: systemClock,
    timeoutMs: 1_000,
  });
  return new DnsServer({ zone, forwarder, isOwn, logger: silentLogger });
}

beforeAll(async () => {
  const theirs = service('upstream', { clusterIP: '192.0.2.1' });
  const others = {
    ...namesOf([], {}),
    service: (_ns: string, name: string) => (name === 'up' ? theirs : undefined),
  };
  const far = { ...zone, zones: ['example'], names: others };
  upstream = new DnsServer({
    zone: far,
    forwarder: new Forwarder({ resolvers: () => [], clock: systemClock }),
    isOwn,
    logger: silentLogger,
  });
  upstreamPort = await upstream.listen('127.0.0.1', 0);
  // The first upstream resolver is down: nothing listens on the discard port.
  server = serverOver([9, upstreamPort]);
  port = await server.listen('127.0.0.1', 0);
});
afterAll(() => Promise.all([server?.close(), upstream?.close()]));

function resolver(): Resolver {
  const own = new Resolver({ timeout: 20_000, tries: 1 });
  own.setServers([`127.0.0.1:${port}`]);
  return own;
}

async function exchange(message: Buffer): Promise<Buffer> {
  const socket = createSocket('udp4');
  try {
    return await new Promise((resolve) => {
      socket.on('message', resolve);
      socket.send(message, port, '127.0.0.1');
    });
  } finally {
    socket.close();
  }
}

const queryOf = (name: string, more: Packet = {}): Buffer =>
  encode({ type: 'query', id: 7, flags: 0x0100, questions: [{ type: 'A', name, class: 'IN' }], ...more });

describe('a DNS client', () => {
  test('resolves services, and gets NXDOMAIN for unknown ones', async () => {
    expect(await resolver().resolve4('web.default.svc.dev')).toEqual(['10.96.0.7']);
    await expect(resolver().resolve4('nobody.default.svc.dev')).rejects.toMatchObject({ code: 'ENOTFOUND' });
    await expect(resolver().resolve6('web.default.svc.dev')).rejects.toMatchObject({ code: 'ENODATA' });
    expect(await resolver().resolveSrv('_http._tcp.web.default.svc.cluster.local')).toMatchObject([
      { port: 80, name: 'web.default.svc.cluster.local' },
    ]);
    expect(await resolver().reverse('10.96.0.7')).toEqual(['web.default.svc.cluster.local']);
  });

  test('gets a long response in full over TCP after it is truncated over UDP', async () => {
    expect(await resolver().resolve4('many.default.svc.dev')).toHaveLength(90);
  });

  test('gets a response from the next upstream resolver when the first is down', async () => {
    expect(await resolver().resolve4('up.any.svc.example')).toEqual(['192.0.2.1']);
  });
});

test('the forwarder tries the next resolver after a refusal, and returns the refusal if none is left', async () => {
  const refusing = createSocket('udp4');
  refusing.on('message', (query, from) => {
    const answer = Buffer.from(query);
    answer.writeUInt16BE(0x8185, 2);
    refusing.send(answer, from.port, from.address);
  });
  refusing.bind(0, '127.0.0.1');
  await once(refusing, 'listening');
  const codeOver = async (...ports: number[]): Promise<number | undefined> => {
    const resolvers = () => ports.map((each) => ({ address: '127.0.0.1', port: each }));
    const answer = await new Forwarder({ resolvers, clock: systemClock }).forward(
      queryOf('up.any.svc.example'),
      'udp',
    );
    return answer && answer[3]! & 0xf;
  };
  const refuses = refusing.address().port;
  expect(await codeOver(refuses, upstreamPort)).toBe(0);
  expect(await codeOver(refuses)).toBe(5);
  refusing.close();
});

describe('over UDP', () => {
  test('a response never exceeds the size that the client accepts', async () => {
    const plain = decode(await exchange(queryOf('many.default.svc.dev')));
    expect(plain).toMatchObject({ id: 7, flag_tc: true, answers: [] });
    const opt = { type: 'OPT', name: '.', udpPayloadSize: 4096, flags: 0, options: [] } as const;
    const answer = await exchange(queryOf('many.default.svc.dev', { additionals: [opt as never] }));
    expect(answer.length).toBeLessThanOrEqual(1232);
    expect(decode(answer).additionals).toMatchObject([{ type: 'OPT', udpPayloadSize: 1232 }]);
  });

  test('the forwarder skips an unroutable resolver immediately, without crashing', async () => {
    // Sending to the broadcast address fails on every machine. An unroutable address fails only on some.
    const resolvers = () => [{ address: '255.255.255.255', port: 53 }];
    const forwarder = new Forwarder({ resolvers, clock: new VirtualClock() });
    expect(await forwarder.forward(queryOf('example.org'), 'udp')).toBeUndefined();
  });

  test('the server logs a warning for a query from port 0 and keeps running', async () => {
    const warn = vi.fn();
    const forwarder = new Forwarder({ resolvers: () => [], clock: systemClock });
    const own = new DnsServer({ zone, forwarder, isOwn, logger: { ...silentLogger, warn } });
    const ownPort = await own.listen('127.0.0.1', 0);
    const script = `socket(my $s, PF_INET, SOCK_RAW, 17) or die $!; my $query = pack('H*', $ARGV[1]);
      send($s, pack('nnnn', 0, $ARGV[0], 8 + length $query, 0) . $query, 0, sockaddr_in(0, INADDR_LOOPBACK));`;
    const query = queryOf('web.default.svc.dev').toString('hex');
    await execa('perl', ['-MSocket', '-e', script, String(ownPort), query]);
    await expect.poll(() => warn.mock.calls.length, patience).toBe(1);
    await own.close();
  });

  test('the server keeps running when it fails to look up a client', async () => {
    const hasOwnResolvers = vi.fn().mockImplementationOnce(() => {
      throw new Error('the tasks are not known');
    });
    const forwarder = new Forwarder({ resolvers: () => [], clock: systemClock });
    const own = new DnsServer({ zone, forwarder, isOwn, hasOwnResolvers, logger: silentLogger });
    const client = new Resolver({ timeout: 100, tries: 10 });
    client.setServers([`127.0.0.1:${await own.listen('127.0.0.1', 0)}`]);
    expect(await client.resolve4('web.default.svc.dev')).not.toEqual([]);
    await own.close();
  });

  test('the server responds with SERVFAIL when no upstream resolver responds', async () => {
    const lonely = serverOver([9]);
    const lonelyPort = await lonely.listen('127.0.0.1', 0);
    const own = new Resolver({ timeout: 20_000, tries: 1 });
    own.setServers([`127.0.0.1:${lonelyPort}`]);
    await expect(own.resolve4('example.org')).rejects.toMatchObject({ code: 'ESERVFAIL' });
    await lonely.close();
  });
});

describe('an ExternalName service', () => {
  const alias = (name: string, externalName: string) => service(name, { type: 'ExternalName', externalName });
  const known = namesOf(
    [
      service('web', { clusterIP: '10.96.0.7' }),
      alias('near', 'second.default.svc.cluster.local'),
      alias('second', 'web.default.svc.cluster.local'),
      alias('circle', 'circle.default.svc.cluster.local'),
      alias('nobody', 'nobody-there.default.svc.cluster.local'),
      alias('far', 'far.example'),
    ],
    {},
  );
  /** Resolves `name` with a fake upstream resolver that returns the given UDP and TCP responses. */
  const answersOf = async (name: string, { udp, tcp }: Partial<Record<Transport, Packet>> = {}) => {
    const replies = { udp, tcp };
    const forwarder = {
      forward: async (query: Buffer, transport: Transport) => {
        const reply = replies[transport];
        return reply && encode({ ...reply, type: 'response', questions: decode(query).questions ?? [] });
      },
    } as unknown as Forwarder;
    const answering = { zone: { ...zone, names: known }, forwarder };
    const answer = await answerMessage(answering, queryOf(`${name}.default.svc.dev`), 'udp');
    const { answers = [] } = decode(answer!);
    return { code: answer![3]! & 0xf, answers: answers.map((each) => ('data' in each ? each.data : '')) };
  };
  const address = { type: 'A', name: 'far.example', ttl: 5, data: '192.0.2.5' } as const;

  test('resolves through a chain of CNAMEs to an address', async () => {
    expect(await answersOf('near')).toEqual({
      code: 0,
      answers: ['second.default.svc.cluster.local', 'web.default.svc.cluster.local', '10.96.0.7'],
    });
    expect(await answersOf('far', { udp: { answers: [address] } })).toEqual({
      code: 0,
      answers: ['far.example', '192.0.2.5'],
    });
  });

  test('is resolved over TCP when the UDP response is truncated', async () => {
    const cut = { flags: TRUNCATED_RESPONSE };
    expect((await answersOf('far', { udp: cut, tcp: { answers: [address] } })).answers).toContain(
      '192.0.2.5',
    );
    expect((await answersOf('far', { udp: cut })).code).toBe(2);
  });

  test('returns SERVFAIL for a failing or circular target, and NXDOMAIN for a missing one', async () => {
    expect((await answersOf('far', { udp: { flags: 2 } })).code).toBe(2);
    expect((await answersOf('far')).code).toBe(2);
    expect((await answersOf('circle')).code).toBe(2);
    expect((await answersOf('far', { udp: { flags: 3 } })).code).toBe(3);
    expect((await answersOf('nobody')).code).toBe(3);
  });
});

test('the server ignores clients outside the node and its task network', async () => {
  const isOurs = ownAddresses(['192.0.2.1'], () => ['10.88.1.0/24']);
  expect(['127.0.0.1', '192.0.2.1', '10.88.1.9'].map(isOurs)).toEqual([true, true, true]);
  expect(['192.0.2.2', '10.88.2.9', ''].map(isOurs)).toEqual([false, false, false]);
  expect(['2001:db8::1', '2001:db8::2'].map(ownAddresses(['2001:db8::1']))).toEqual([true, false]);
  const forwarder = new Forwarder({ resolvers: () => [], clock: systemClock });
  const strict = new DnsServer({ zone, forwarder, isOwn: () => false, logger: silentLogger });
  const strictPort = await strict.listen('127.0.0.1', 0);
  const own = new Resolver({ timeout: 300, tries: 1 });
  own.setServers([`127.0.0.1:${strictPort}`]);
  await expect(own.resolve4('web.default.svc.dev')).rejects.toMatchObject({ code: 'ETIMEOUT' });
  const connection = connect(strictPort, '127.0.0.1');
  await once(connection, 'close');
  await strict.close();
});

test('the server accepts fragmented and pipelined queries over TCP', async () => {
  const socket = connect(port, '127.0.0.1');
  const answers: Buffer[] = [];
  const frames = new FrameReader();
  socket.on('data', (chunk: Buffer) => answers.push(...frames.read(chunk)));
  const bytes = Buffer.concat([
    framed(queryOf('web.default.svc.dev')),
    framed(queryOf('many.default.svc.dev')),
  ]);
  for (const byte of bytes) socket.write(Buffer.from([byte]));
  await expect.poll(() => answers.length, patience).toBe(2);
  expect(answers.map((answer) => decode(answer).answers?.length)).toEqual([1, 90]);
  socket.destroy();
});

describe('a malformed message', () => {
  const answering = { zone, forwarder: new Forwarder({ resolvers: () => [], clock: systemClock }) };

  test('never makes the server throw, and gets an error code or no response', async () => {
    const random = seededRandom(7);
    const byte = (): number => Math.floor(random.next() * 256);
    for (let round = 0; round < 20_000; round++) {
      const base = round % 2 === 0 ? Buffer.from(queryOf('web.default.svc.dev')) : Buffer.alloc(byte());
      if (round % 2 === 1) for (let at = 0; at < base.length; at++) base[at] = byte();
      for (let hits = 0; hits < 4; hits++) base[Math.floor(random.next() * base.length)] = byte();
      const message = base.subarray(0, 1 + Math.floor(random.next() * base.length));
      const answer = await answerMessage(answering, message, round % 3 === 0 ? 'tcp' : 'udp');
      if (answer) {
        expect(answer.readUInt16BE(0)).toBe(message.readUInt16BE(0));
        expect(answer[2]! & 0x80).toBe(0x80);
      }
    }
  });

  test.each<[string, Buffer, number | undefined]>([
    ['an answer', encode({ type: 'response', id: 7, questions: [] }), undefined],
    ['half a header', Buffer.alloc(11), undefined],
    ['no question', encode({ type: 'query', id: 7, questions: [] }), 1],
    ['a question that ends early', queryOf('web.default.svc.dev').subarray(0, 20), 1],
    [
      'a name that points at itself',
      Buffer.from('00070100000100000000000 0c00c00010001'.replace(' ', ''), 'hex'),
      1,
    ],
    ['an update', Buffer.from('000728000001000000000000', 'hex'), 4],
  ])('is handled as the protocol specifies: %s', async (_name, message, code) => {
    const answer = await answerMessage(answering, message, 'udp');
    expect(answer && answer[3]! & 0xf).toBe(code);
  });
});

test('a client with its own nameservers is refused the names outside the cluster', async () => {
  const forwarder = new Forwarder({ resolvers: () => [], clock: systemClock });
  const codeFor = async (name: string): Promise<number> => {
    const query = encode({ type: 'query', id: 1, questions: [{ type: 'A', name }] });
    return (await answerMessage({ zone, forwarder, isRecursive: false }, query, 'udp'))![3]! & 0xf;
  };
  expect([await codeFor('web.default.svc.cluster.local'), await codeFor('example.com')]).toEqual([0, 5]);
});
