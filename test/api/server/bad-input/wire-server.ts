/** An in-process API server with a real TLS listener, and the certificates to connect to it. */
import type https from 'node:https';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import type { KeyPair } from '../../../../api/server/access/pki.ts';
import type { ListenOptions } from '../../../../api/server/http/listener.ts';
import { adminAgent, send, testAuthority } from '../../../kit/test-authority.ts';
import { TestServer } from '../test-server.ts';
import { jobs, type TestRequest } from './rows/row.ts';

export interface WireResponse {
  status: number;
  reason: string | undefined;
  message: string;
}

export class WireServer {
  readonly inside: TestServer;
  readonly authority: KeyPair;
  readonly admin: KeyPair;
  readonly port: number;
  readonly #agent: https.Agent;

  private constructor(
    inside: TestServer,
    authority: KeyPair,
    { admin, port }: { admin: KeyPair; port: number },
  ) {
    this.inside = inside;
    this.authority = authority;
    this.admin = admin;
    this.port = port;
    this.#agent = adminAgent({ authority, admin });
  }

  static async start(options: Partial<ListenOptions> = {}): Promise<WireServer> {
    const { authority, serving, admin } = await testAuthority();
    const inside = await TestServer.start();
    const { port } = await inside.server.listen({
      addresses: ['127.0.0.1'],
      port: 0,
      tls: { cert: serving.certPem, key: serving.keyPem, clientCa: authority.certPem },
      ...options,
    });
    return new WireServer(inside, authority, { admin, port });
  }

  async close(): Promise<void> {
    this.#agent.destroy();
    await this.inside.close();
  }

  async send({ method = 'POST', path = jobs, body, headers, anonymous }: TestRequest): Promise<WireResponse> {
    const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) };
    const options = {
      port: this.port,
      method,
      path,
      headers: { 'content-type': 'application/json', ...length, ...headers },
      ...(anonymous ? { ca: this.authority.certPem, agent: false } : { agent: this.#agent }),
    };
    const response = await send(options, body);
    const content = await text(response);
    const json = content.startsWith('{') ? JSON.parse(content) : {};
    return { status: response.statusCode ?? 0, reason: json.reason, message: json.message ?? content };
  }

  /** Opens a raw TLS connection with the administrator's certificate, for sending arbitrary bytes. */
  connect(options: tls.ConnectionOptions = {}): tls.TLSSocket {
    const socket = tls.connect({
      host: '127.0.0.1',
      port: this.port,
      ca: this.authority.certPem,
      cert: this.admin.certPem,
      key: this.admin.keyPem,
      ...options,
    });
    // Tests expect the server to reset the connection.
    socket.on('error', () => {});
    return socket;
  }

  /** Sends the bytes and returns everything that the server writes until it closes the connection. */
  async answerTo(bytes: string): Promise<string> {
    const socket = this.connect();
    socket.write(bytes);
    // A server that has not read the whole request resets the connection after its answer.
    let answer = '';
    socket.on('data', (chunk) => (answer += chunk)).on('error', () => {});
    await new Promise((resolve) => socket.once('close', resolve));
    return answer;
  }
}
