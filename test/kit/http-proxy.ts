/** An HTTP proxy that forwards every request to the same port on loopback, whatever host it names. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { onTestFinished, vi } from 'vitest';

export interface TestProxy {
  /** `127.0.0.1:<port>`. */
  address: string;
  /** The request lines that the proxy received, such as `CONNECT example.test:443`. */
  requests: string[];
}

/** Sets environment variables until the test finishes. */
export function setVariables(variables: Record<string, string>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** Starts the proxy and sets it as HTTPS_PROXY and HTTP_PROXY. With `login`, the proxy requires it. */
export async function useProxy({
  login,
  tls,
}: {
  login?: string;
  tls?: { cert: string; key: string };
} = {}): Promise<TestProxy> {
  const requests: string[] = [];
  const sockets: Socket[] = [];
  const admits = ({ method, url, headers }: IncomingMessage): boolean => {
    requests.push(`${method} ${url}`);
    return login === undefined || headers['proxy-authorization'] === `Basic ${btoa(login)}`;
  };
  const server = tls ? createHttpsServer(tls) : createServer();
  server.on('connection', (socket: Socket) => sockets.push(socket));
  server.on('request', (incoming: IncomingMessage, response) => {
    if (!admits(incoming)) return void response.writeHead(407).end();
    const { port, pathname, search } = new URL(incoming.url ?? '');
    const { 'proxy-authorization': _login, ...headers } = incoming.headers;
    const options = { host: '127.0.0.1', port, path: pathname + search, method: incoming.method, headers };
    const forwarded = request({ ...options, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    incoming.pipe(forwarded.on('error', () => response.writeHead(502).end()));
  });
  server.on('connect', (incoming: IncomingMessage, client: Socket) => {
    client.on('error', () => {});
    if (!admits(incoming)) return void client.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
    const upstream = connect(Number(incoming.url?.split(':').at(-1)), '127.0.0.1', () => {
      client.write('HTTP/1.1 200 Connection established\r\n\r\n');
      client.pipe(upstream).pipe(client);
    });
    sockets.push(upstream.on('error', () => client.end('HTTP/1.1 503 Service Unavailable\r\n\r\n')));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const userInfo = login === undefined ? '' : `${login.split(':').map(encodeURIComponent).join(':')}@`;
  const url = `${tls ? 'https' : 'http'}://${userInfo}${address}`;
  setVariables({ HTTPS_PROXY: url, HTTP_PROXY: url });
  return { address, requests };
}
