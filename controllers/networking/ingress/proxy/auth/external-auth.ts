/**
 * Asks the service at an Ingress's `auth-url` whether to admit a request, as ingress-nginx does. The service
 * gets the request's headers, but not its body. This module connects only to the addresses in the routes, and
 * follows no redirects.
 */
import { Agent, type IncomingMessage, type RequestOptions, request as requestHttp } from 'node:http';
import { Agent as HttpsAgent, request as requestHttps } from 'node:https';
import { createConnection, type Socket } from 'node:net';
import type { UrlVariable } from '../../../../../api/kinds/networking/nginx/value-formats.ts';
import { familyOf, urlHost } from '../../../../../lib/ip-address.ts';
import type { Authentication } from '../../policies.ts';
import {
  type AuthQuestion,
  type AuthVerdict,
  type HeaderLine,
  headerOf,
  hopsHeader,
} from './auth-protocol.ts';

type External = NonNullable<Authentication['external']>;

/** HAProxy keeps 16 KiB of a buffer free for the headers that are added to a request or a response. */
const maxAddedBytes = 14 * 1024;
const maxAttempts = 3;

export class ExternalAuthClient {
  readonly #subrequestSocket: string;
  readonly #http = new Agent({ keepAlive: true, timeout: 4_000 });
  readonly #https = new HttpsAgent({ keepAlive: true, timeout: 4_000 });
  #turn = 0;

  /** `subrequestSocket` is where HAProxy accepts the requests for an `auth-url` on one of its own hosts. */
  constructor(subrequestSocket: string) {
    this.#subrequestSocket = subrequestSocket;
  }

  /** Rejects if the service cannot be reached, or responds with a status other than 2xx, 401 or 403. */
  async ask(question: AuthQuestion, auth: External, signal: AbortSignal): Promise<AuthVerdict> {
    const { service } = auth;
    if (service !== 'ingress' && service.servers.length === 0) return { status: 503 };
    const first = this.#turn++;
    for (let attempt = 1; ; attempt++) {
      const response = await this.#send(question, auth, { signal, turn: first + attempt }).catch((error) => {
        if (attempt === maxAttempts || signal.aborted) throw error;
      });
      if (response) return verdictOf(response, question, auth);
    }
  }

  close(): void {
    this.#http.destroy();
    this.#https.destroy();
  }

  #send(
    question: AuthQuestion,
    auth: External,
    { signal, turn }: { signal: AbortSignal; turn: number },
  ): Promise<IncomingMessage> {
    const { url, method, service } = auth;
    const options: RequestOptions = {
      method,
      path: expanded(url.path, question),
      headers: subrequestHeaders(question, auth),
      maxHeaderSize: 64 * 1024,
      signal,
    };
    return new Promise((resolve, reject) => {
      const onResponse = (response: IncomingMessage): void => {
        // The body is not needed. Reuse the connection if the body has already arrived, and close it otherwise.
        setImmediate(() => (response.complete ? response.resume() : response.destroy()));
        resolve(response.on('error', () => {}));
      };
      if (service === 'ingress') {
        const createConnection = (): Socket => this.#connectToProxy(question, url.isHttps);
        requestHttp({ ...options, createConnection }, onResponse)
          .on('error', reject)
          .end();
        return;
      }
      const { address: host, port } = service.servers[turn % service.servers.length]!;
      const name = service.verifiedName ?? url.host ?? '';
      const tls = {
        servername: familyOf(name) ? '' : name,
        rejectUnauthorized: service.verifiedName !== undefined,
      };
      const request = url.isHttps
        ? requestHttps({ ...options, host, port, agent: this.#https, ...tls }, onResponse)
        : requestHttp({ ...options, host, port, agent: this.#http }, onResponse);
      request.on('error', reject).end();
    });
  }

  /** Connects to HAProxy. A PROXY protocol header passes the client's address, and the scheme as port 80 or 443. */
  #connectToProxy(question: AuthQuestion, isHttps: boolean): Socket {
    const client = headerOf(question, 'x-real-ip');
    const socket = createConnection({ path: this.#subrequestSocket });
    socket.write(`PROXY TCP${familyOf(client)} ${client} ${client} 1 ${isHttps ? 443 : 80}\r\n`);
    return socket;
  }
}

/** The headers that describe the client's body or connection, and those that only the proxy may set. */
const notForwarded =
  /^(?:content-length|transfer-encoding|te|trailer|expect|connection|keep-alive|upgrade|x[-_](?:original|forwarded|real|auth[-_]request)[-_].*)$/;

function subrequestHeaders(
  question: AuthQuestion,
  { url, requestRedirect }: External,
): Record<string, string> {
  const headers = new Map<string, string>();
  for (const [name, value] of question.headers) {
    if (notForwarded.test(name)) continue;
    const earlier = headers.get(name);
    headers.set(name, earlier === undefined ? value : `${earlier}${name === 'cookie' ? ';' : ','} ${value}`);
  }
  const host = headerOf(question, 'host');
  const scheme = headerOf(question, 'x-forwarded-proto');
  const client = headerOf(question, 'x-real-ip');
  const port = url.port === (url.isHttps ? 443 : 80) ? '' : `:${url.port}`;
  return {
    ...Object.fromEntries(headers),
    host: url.host === undefined ? host : `${urlHost(url.host)}${port}`,
    'x-original-url': `${scheme}://${host}${question.uri}`,
    'x-original-method': question.method,
    'x-auth-request-redirect': expanded(requestRedirect, question),
    'x-sent-from': 'nginx-ingress-controller',
    'x-real-ip': client,
    'x-forwarded-for': client,
    'x-forwarded-host': host,
    'x-forwarded-proto': scheme,
    'x-scheme': scheme,
    [hopsHeader]: question.hops,
  };
}

function verdictOf(response: IncomingMessage, question: AuthQuestion, auth: External): AuthVerdict {
  const { statusCode: status = 0, headersDistinct } = response;
  const lines = (name: string): HeaderLine[] => (headersDistinct[name] ?? []).map((value) => [name, value]);
  const cookies = lines('set-cookie');
  if (status >= 200 && status < 300) {
    const request = auth.responseHeaders.flatMap(lines).filter(([, value]) => value !== '');
    if ([request, cookies].some((added) => added.join().length > maxAddedBytes))
      throw new Error(`the headers of the response exceed ${maxAddedBytes} bytes`);
    return { status: 200, request, response: cookies };
  }
  if (status === 401 && auth.signIn !== undefined)
    return { status: 302, response: [['location', expanded(auth.signIn, question)], ...cookies] };
  if (status === 401 || status === 403)
    return { status, response: [...lines('www-authenticate'), ...cookies] };
  throw new Error(`the response has status ${status}; expected 2xx, 401 or 403`);
}

function expanded(template: string, question: AuthQuestion): string {
  const { uri, method } = question;
  const [scheme, host] = [headerOf(question, 'x-forwarded-proto'), headerOf(question, 'host')];
  const query = uri.includes('?') ? uri.slice(uri.indexOf('?') + 1) : '';
  const values: Record<UrlVariable, string> = {
    scheme,
    pass_access_scheme: scheme,
    host: host.replace(/:\d*$/, '').toLowerCase(),
    http_host: host,
    best_http_host: host,
    request_uri: uri,
    escaped_request_uri: encodeURIComponent(uri),
    request_method: method,
    is_args: query === '' ? '' : '?',
    args: query,
  };
  return template.replace(/\$\{(\w+)\}/g, (_, name: UrlVariable) => values[name]);
}
