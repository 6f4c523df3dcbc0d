// @module-tag ci
/** Tests the rules in the kernel, with loopback addresses in the test's own network namespace. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { EndpointSlice, Task } from '../../../../api/kinds/resources.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { ClosedRoutes, removeClosedRoutes } from '../../../../nodeagent/network/policies/closed-routes.ts';
import { needs, program, root } from '../../../kit/prerequisites.ts';

const [preview, other, production] = ['127.9.0.1', '127.9.0.2', '127.9.0.3'];
const tasks = Object.entries({ preview, other }).map(([namespace, address]) => ({
  address,
  task: { metadata: { namespace } } as Task,
}));

function routesClosing(address: string, ports: number[], logger = silentLogger): ClosedRoutes {
  const endpoints = [address, 'flush ruleset'].map((each) => ({ addresses: [each] }));
  const slice = { ports: ports.map((port) => ({ port })), endpoints } as EndpointSlice;
  return new ClosedRoutes((namespace) => (namespace === 'preview' ? [slice] : []), logger);
}

async function socketAt(address: string) {
  const socket = createSocket('udp4').bind(0, address).unref();
  await once(socket, 'listening');
  return socket;
}

describe('the rules for isolated previews', needs(root, program('nft')), () => {
  afterEach(removeClosedRoutes);

  // Public case 65
  test.each([
    ['its address', () => [], other],
    ['its port', (port: number) => [port], other],
    ['another port', (port: number) => [port - 1], preview],
  ])('decide who reaches a task of production when they close %s', async (_what, portsOf, first) => {
    const [server, ...clients] = await Promise.all([production, preview, other].map(socketAt));
    const { port } = server!.address();
    await routesClosing(production, portsOf(port)).sync(tasks);
    const received = once(server!, 'message');
    for (const client of clients) await new Promise((sent) => client.send('', port, production, sent));
    expect((await received)[1].address).toBe(first);
  });

  test('let a preview answer production', async () => {
    await routesClosing(production, []).sync(tasks);
    const [client, server] = await Promise.all([production, preview].map(socketAt));
    server!.on('message', (_text, { port, address }) => server!.send('answer', port, address));
    client!.send('', server!.address().port, preview);
    expect(String((await once(client!, 'message'))[0])).toBe('answer');
  });

  test('are reported once, and stop no task, if the node refuses them', async () => {
    const warn = vi.fn();
    const routes = routesClosing(production, [70_000], { ...silentLogger, warn });
    await routes.sync(tasks);
    routes.doubt();
    await routes.sync(tasks);
    expect(warn).toHaveBeenCalledTimes(1);
  });
});
