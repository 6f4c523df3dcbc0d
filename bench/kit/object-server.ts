/**
 * A child process that serves a single object over TLS, using either plain Node.js or a fastify route. The
 * parent sends an ObjectServing message and receives the port.
 */
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { httpServer, listenOn } from '../../client/transport/http-server.ts';

export interface ObjectServing {
  by: 'Node.js' | 'fastify';
  tls: { cert: string; key: string };
  path: string;
  body: string;
}

const host = '127.0.0.1';

async function serve({ by, tls, path, body }: ObjectServing): Promise<number> {
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
  if (by === 'fastify') {
    const server = httpServer({ tls });
    // Use a `:name` route parameter, as the API server does.
    server.get(path.replace(/[^/]+$/, ':name'), async (_request, reply) => reply.headers(headers).send(body));
    return listenOn(server, { host, port: 0 });
  }
  const server = createServer(tls, ({ url }, response) => {
    if (url === path) response.writeHead(200, headers).end(body);
    else response.writeHead(404).end();
  });
  server.listen(0, host);
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

process.once('message', async (serving: ObjectServing) => process.send?.(await serve(serving)));
