// @module-tag ci
/** Tests how a real HAProxy handles backend servers that are reported as ready but refuse connections. */
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Routes, Server } from '../../../../controllers/networking/ingress/routes.ts';
import { patience } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { TestProxy } from './proxy.ts';

let proxy: TestProxy;

function routesTo(ports: Record<string, number>): Routes {
  const servers = Object.entries(ports).map(([name, port]): [string, Server] => [
    name,
    { address: '127.0.0.1', port, protocol: 'http' },
  ]);
  return {
    plans: new Map(),
    exact: new Map(),
    certificates: new Map(),
    challenges: new Map(),
    hosts: new Map([['shop.example', 'shop.example']]),
    prefixes: new Map([['shop.example/', 'default:web:80']]),
    backends: new Map([['default:web:80', new Map(servers)]]),
  };
}

beforeAll(async () => {
  proxy = await TestProxy.start(routesTo({}));
});
afterAll(() => proxy?.stop());

async function ask(): Promise<string> {
  const [response] = await once(
    get({ port: proxy.ports.http, headers: { host: 'shop.example' }, agent: false }),
    'response',
  );
  return text(response);
}

async function listen(port: number, name: string): Promise<void> {
  const server = createServer((_, response) => response.end(name)).listen(port, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
}

async function untilDown(count: number): Promise<void> {
  const down = async () =>
    (await proxy.ask(proxy.paths.worker, 'show stat')).match(/^default:web:80,[a-z]+,.*,DOWN,/gm)?.length;
  await expect.poll(down, patience).toBe(count);
}

it('requests succeed while most servers are down, and a server is used again when it recovers', async () => {
  const [live = 0, back = 0, ...others] = await freePorts(6);
  await listen(live, 'live');
  await proxy.driver.apply(
    routesTo({ live, back, ...Object.fromEntries(others.map((port, at) => ['abcd'[at], port])) }),
  );
  await untilDown(5);
  expect(new Set(await Promise.all(Array.from({ length: 50 }, ask)))).toEqual(new Set(['live']));
  await listen(back, 'back');
  await expect.poll(ask, patience).toBe('back');
});

it("a backend's only server gets requests as soon as it listens", async () => {
  const [late = 0] = await freePorts(1);
  await proxy.driver.apply(routesTo({ late }));
  await untilDown(1);
  await listen(late, 'late');
  expect(await ask()).toBe('late');
});
