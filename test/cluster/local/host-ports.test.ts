import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { withLocalPort } from '../../../api/kinds/networking/localhost.ts';
import type { Ingress, Service } from '../../../api/kinds/resources.ts';
import { hostPortsAnnotation } from '../../../api/kinds/services/host-ports.ts';
import { addressAllocatedCondition } from '../../../api/kinds/services/load-balancer.ts';
import type { ClusterRecord } from '../../../cluster/local/cluster-home.ts';
import { decidePorts, type PortRequest } from '../../../cluster/local/host-ports/decide-ports.ts';
import { forwardDirectly } from '../../../cluster/local/host-ports/forwarder.ts';
import { OpenPorts } from '../../../cluster/local/host-ports/open-ports.ts';
import type { PortState } from '../../../cluster/local/host-ports/port-states.ts';
import { Relay } from '../../../cluster/local/host-ports/relay.ts';
import { systemClock } from '../../../lib/clock.ts';
import { freePorts } from '../../kit/free-port.ts';

const record = {
  apiPort: 7443,
  etcd: [],
  bridge: { subnet: '10.200.1' },
  nodes: [{ address: '10.200.1.11' }, { address: '10.200.1.12' }],
} as unknown as ClusterRecord;

const requestsOf = (...services: object[]): PortRequest[] =>
  decidePorts({ services: services as Service[], ingresses: [] }, record);

const service = (name: string, ports: string): PortRequest[] =>
  requestsOf({
    metadata: { namespace: 'shop', name, annotations: { [hostPortsAnnotation]: ports } },
    spec: { clusterIP: '127.0.0.1' },
  });

const balancer = (ports: number[], { namespace = 'shop', ip = '10.200.1.200' } = {}) => ({
  metadata: { namespace, name: 'web' },
  spec: { type: 'LoadBalancer', ports: ports.map((port) => ({ port, protocol: 'TCP' })) },
  status: { conditions: [{ type: addressAllocatedCondition }], loadBalancer: { ingress: [{ ip }] } },
});

function startRelay(): Relay {
  const relay = new Relay([process.execPath, 'cluster/local/host-ports/relay-main.ts']);
  onTestFinished(() => relay.stop());
  return relay;
}

/** Starts a server that replies only when the client has finished sending. */
async function echoServer(): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const chunks: Buffer[] = [];
    socket
      .on('data', (chunk: Buffer) => chunks.push(chunk))
      .on('end', () => socket.end(Buffer.concat(chunks)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const ask = (port: number, message: string, host = '127.0.0.1') => text(connect({ host, port }).end(message));

describe.each([
  ['directly', () => forwardDirectly(systemClock)],
  ['through the relay', () => startRelay().forward],
])('%s', (_, forward) => {
  function openPorts(earlier?: PortState[]): OpenPorts {
    const ports = new OpenPorts(forward(), earlier);
    onTestFinished(async () => void (await ports.sync([])));
    return ports;
  }

  test('a port forwards half-closed connections, only on localhost, and closes with its Service', async () => {
    const ports = openPorts();
    const [{ port = 0 } = {}] = await ports.sync(service('web', `0:${await echoServer()}/tcp`));
    const message = 'x'.repeat(3_000_000);
    expect((await ask(port, message)).length).toBe(message.length);
    await expect(ask(port, '', '127.0.0.2')).rejects.toThrow('ECONNREFUSED');
    await ports.sync([]);
    await expect(ask(port, '')).rejects.toThrow('ECONNREFUSED');
  });

  test('a port in use names its holder, and opens once it is free', async () => {
    const [ports, target] = [openPorts(), await echoServer()];
    const first = service('first', `0:${target}/tcp`);
    const [{ port = 0 } = {}] = await ports.sync(first);
    const second = service('second', `${port}:${target}/tcp,${target}:${target}/tcp`);
    expect((await ports.sync([...second, ...first])).map(({ problem }) => problem)).toEqual([
      `port ${port}/tcp of localhost is in use by the Service first in namespace shop`,
      expect.stringContaining(`(process ${process.pid})`),
      undefined,
    ]);
    await ports.sync(second);
    expect(await ask(port, 'hello')).toBe('hello');
  });

  test('each UDP client gets its own replies', async () => {
    const [server, ...clients] = [createSocket('udp4'), createSocket('udp4'), createSocket('udp4')];
    onTestFinished(() => {
      for (const socket of [server, ...clients]) socket.close();
    });
    server.on('message', (message, from) => server.send(`re: ${message}`, from.port, from.address));
    await once(server.bind(0, '127.0.0.1'), 'listening');
    const [{ port = 0 } = {}] = await openPorts().sync(service('dns', `0:${server.address().port}/udp`));
    const replies = clients.map(async (client, index) => {
      client.send(`${index}`, port, '127.0.0.1');
      return `${(await once(client, 'message'))[0]}`;
    });
    expect(await Promise.all(replies)).toEqual(['re: 0', 're: 1']);
  });

  test('a connection waits for an address, and goes to one that accepts it', async () => {
    const ports = openPorts();
    const [request] = service('web', `0:${await echoServer()}/tcp`) as [PortRequest];
    const [{ port = 0 } = {}] = await ports.sync([{ ...request, hosts: [] }]);
    const client = connect({ host: '127.0.0.1', port });
    await once(client, 'connect');
    await ports.sync([{ ...request, hosts: ['127.0.0.2', '127.0.0.1'] }]);
    expect(await text(client.end('hello'))).toBe('hello');
  });

  test('a load balancer yields its port to an annotation, and keeps the substitute, also after a restart', async () => {
    const [ports, target] = [openPorts(), await echoServer()];
    const [port = 0, substitute = 0] = await freePorts(2);
    const named = service('compose', `${port}:${target}/tcp`);
    const balanced: PortRequest = {
      ...named[0]!,
      service: 'web',
      automatic: 'LoadBalancer',
      offsets: [0, substitute - port],
    };
    expect(await ports.sync([balanced])).toMatchObject([{ port }]);
    expect(await ports.sync([...named, balanced])).toMatchObject([{ port }, { port: substitute }]);
    expect(await ask(substitute, 'hello')).toBe('hello');
    const states = await ports.sync([balanced]);
    await ports.sync([]);
    expect(await openPorts(states).sync([balanced])).toMatchObject([{ port: substitute }]);
  });
});

test.each([
  [80, 80],
  [5432, 5432],
  [53, 20_053],
  [22, 20_022],
  [5353, 25_353],
  [7443, 27_443],
])('port %i of a load balancer is first tried on port %i of localhost', (port, expected) => {
  const [{ ports, offsets }] = requestsOf(balancer([port])) as [PortRequest];
  expect([ports[0]!.ip, port + offsets[0]!]).toEqual([undefined, expected]);
});

test('a port in an annotation has substitutes only if it needs root, which the cluster lacks', () => {
  const metadata = { name: 'web', annotations: { [hostPortsAnnotation]: '80:80/tcp,8080:80/tcp' } };
  const services = [{ metadata, spec: { clusterIP: '10.112.0.9' } }] as unknown as Service[];
  const substitutes = (cluster: ClusterRecord) =>
    decidePorts({ services, ingresses: [] }, cluster).map(({ offsets }) => offsets[1]);
  expect(substitutes({ ...record, rootless: true })).toEqual([20_000, undefined]);
  expect(substitutes(record)).toEqual([undefined, undefined]);
});

test('a forged status leads no port to an address outside the cluster, nor the ingress to a load balancer', () => {
  expect(requestsOf(balancer([8080]))).toMatchObject([{ hosts: ['10.200.1.200'] }]);
  expect(requestsOf(balancer([8080], { ip: '10.200.1.1' }))).toMatchObject([{ hosts: [] }]);
  const ingress = ['127.0.0.1', '10.200.1.200', '10.200.1.12'].map((ip) => ({ ip }));
  const ingresses = [{ status: { loadBalancer: { ingress } } }] as Ingress[];
  expect(decidePorts({ services: [], ingresses }, record)).toMatchObject([{ hosts: ['10.200.1.12'] }]);
});

test('a namespace with too many ports does not affect another', () => {
  const many = balancer(Array.from({ length: 101 }, (_, index) => 3000 + index));
  expect(requestsOf(many, balancer([3000], { namespace: 'web' })).map(({ problem }) => problem)).toEqual([
    expect.stringContaining('namespace shop may have at most 100 ports'),
    undefined,
  ]);
});

test.each([
  ['http://a.localhost', 'http://a.localhost:20080'],
  ['https://b.localhost/login#ticket=1', 'https://b.localhost:20443/login#ticket=1'],
  ['http://b.localhost', 'https://b.localhost:20443'],
  ['https://a.localhost', 'https://a.localhost'],
  ['http://a.local', 'http://a.local'],
])('%s is shown as %s', (url, shown) => {
  expect(withLocalPort(url, ['http://a.localhost:20080', 'https://b.localhost:20443'])).toBe(shown);
});
