/** Starts small HTTP servers on free local ports. They close when the test finishes. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/** Starts a server and returns `<address>:<port>`. Serves HTTPS if `tls` is given. */
export async function listening(
  listener: RequestListener,
  tls?: { cert: string; key: string },
  address = '127.0.0.1',
): Promise<string> {
  const server = tls ? createHttpsServer(tls, listener) : createServer(listener);
  await once(server.listen(0, address), 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return `${address}:${(server.address() as AddressInfo).port}`;
}
