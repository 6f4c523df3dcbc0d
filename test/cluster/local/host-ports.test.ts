import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Service } from '../../../api/kinds/resources.ts';
import { hostPortsAnnotation } from '../../../api/kinds/services/host-ports.ts';
import { forwardDirectly } from '../../../cluster/local/host-ports/forwarder.ts';
import { OpenPorts } from '../../../cluster/local/host-ports/open-ports.ts';
import { Relay } from '../../../cluster/local/host-ports/relay.ts';
import { systemClock } from '../../../lib/clock.ts';

const service = (name: string, ports: string) =>
  ({
    metadata: { namespace: 'shop', name, annotations: { [hostPortsAnnotation]: ports } },
    spec: { clusterIP: '127.0.0.1' },
  }) as unknown as Service;

function startRelay(): Relay {
  const relay = new Relay([process.execPath, '--import', 'tsx', 'cluster/local/host-ports/relay-main.ts']);
  onTestFinished(() => relay.stop());
  return relay;
}

/** Starts a server that replies only when the client has finished sending. */
async function echoServer(): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const chunks: Buffer[] = [];
    socket.on('data', (chunk) => chunks.push(chunk)).on('end', () => socket.end(Buffer.concat(chunks)));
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
  function openPorts(): OpenPorts {
    const ports = new OpenPorts(forward());
    onTestFinished(async () => void (await ports.sync([])));
    return ports;
  }

  test('a port forwards half-closed connections, only on localhost, and closes with its Service', async () => {
    const ports = openPorts();
    const [{ port = 0 } = {}] = await ports.sync([service('web', `0:${await echoServer()}/tcp`)]);
    const message = 'x'.repeat(3_000_000);
    expect((await ask(port, message)).length).toBe(message.length);
    await expect(ask(port, '', '127.0.0.2')).rejects.toThrow('ECONNREFUSED');
    await ports.sync([]);
    await expect(ask(port, '')).rejects.toThrow('ECONNREFUSED');
  });

  test('a port in use names its holder, and opens once it is free', async () => {
    const [ports, target] = [openPorts(), await echoServer()];
    const first = service('first', `0:${target}/tcp`);
    const [{ port = 0 } = {}] = await ports.sync([first]);
    const second = service('second', `${port}:${target}/tcp,${target}:${target}/tcp`);
    expect((await ports.sync([second, first])).map(({ problem }) => problem)).toEqual([
      `port ${port}/tcp of localhost is in use by the Service first in namespace shop`,
      expect.stringContaining(`(process ${process.pid})`),
      undefined,
    ]);
    await ports.sync([second]);
    expect(await ask(port, 'hello')).toBe('hello');
  });

  test('each UDP client gets its own replies', async () => {
    const [server, ...clients] = [createSocket('udp4'), createSocket('udp4'), createSocket('udp4')];
    onTestFinished(() => {
      for (const socket of [server, ...clients]) socket.close();
    });
    server.on('message', (message, from) => server.send(`re: ${message}`, from.port, from.address));
    await once(server.bind(0, '127.0.0.1'), 'listening');
    const [{ port = 0 } = {}] = await openPorts().sync([service('dns', `0:${server.address().port}/udp`)]);
    const replies = clients.map(async (client, index) => {
      client.send(`${index}`, port, '127.0.0.1');
      return `${(await once(client, 'message'))[0]}`;
    });
    expect(await Promise.all(replies)).toEqual(['re: 0', 're: 1']);
  });
});
