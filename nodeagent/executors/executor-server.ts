/**
 * Serves the Mesos executor API (`POST /api/v1/executor`) to one executor, over plain HTTP on a dedicated
 * loopback address. Events are streamed in the response to the latest SUBSCRIBE call.
 *
 * Invariant: only requests from the executor's own processes are accepted.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { ExecutorCall, ExecutorEvent } from '../../client/mesos/messages.ts';
import { encodeRecord } from '../../client/mesos/record-io.ts';
import type { Coding } from '../../client/mesos/wire.ts';
import { messageOf } from '../../lib/errors.ts';
import { writeAsChunk } from '../../lib/http-chunk.ts';
import { readBounded } from '../../lib/read-all.ts';
import { type Caller, callProblem } from './call-checks.ts';
import type { Endpoint } from './endpoint.ts';

export interface ExecutorServerOptions extends Endpoint {
  caller: Caller;
  /** Returns whether the socket's peer is one of the executor's processes. */
  isExecutor: (socket: Socket) => Promise<boolean>;
  /**
   * Handles an API call from the Mesos executor. The handler throws if it cannot store the call. The HTTP
   * request then fails, and the executor retries it.
   */
  onCall: (call: ExecutorCall) => void;
  /** Called when the executor's event stream closes. */
  onDisconnect: () => void;
}

const maxBodyBytes = 16 * 1024 * 1024;

class HttpError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export class ExecutorServer {
  readonly #options: ExecutorServerOptions;
  readonly #server: Server;
  readonly #known = new WeakSet<Socket>();
  #last: Promise<void> = Promise.resolve();
  #stream: ServerResponse | undefined;
  #encode: (event: ExecutorEvent) => Buffer = () => Buffer.alloc(0);

  constructor(options: ExecutorServerOptions) {
    this.#options = options;
    this.#server = createServer((request, response) => this.#take(request, response));
    // Never close idle connections. If a client reused a connection just as the server was closing it, the
    // client's request would be lost.
    this.#server.keepAliveTimeout = 0;
  }

  /** Starts listening. Throws if the address is already in use. */
  async open(): Promise<void> {
    const { address, port } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(port, address, resolve);
    });
  }

  /**
   * Closes the server. Ends the event stream cleanly first, because some clients do not notice a dropped
   * connection.
   */
  async close(): Promise<void> {
    const stream = this.#stream;
    if (stream?.writableLength === 0) await new Promise<void>((resolve) => stream.end(resolve));
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  get isListening(): boolean {
    return this.#stream !== undefined;
  }

  /**
   * Sends an event to the Mesos executor, or drops the event if the executor is not subscribed. Some
   * executors expect one event per HTTP chunk.
   */
  send(event: ExecutorEvent): void {
    if (this.#stream) writeAsChunk(this.#stream, encodeRecord(this.#encode(event)));
  }

  /**
   * Handles the executor's calls in the order in which they arrive. The order matters, because once a task
   * has a terminal status, further updates for it are ignored.
   */
  #take(request: IncomingMessage, response: ServerResponse): void {
    const reading = this.#identify(request).then(() => this.#callIn(request));
    reading.catch(() => {});
    this.#last = this.#last.then(() => this.#respond(reading, request, response));
  }

  /**
   * Processes an API call from a Mesos executor and writes the HTTP response. The returned promise never
   * rejects.
   */
  async #respond(
    reading: Promise<ExecutorCall>,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    try {
      const call = await reading;
      if (call.type === 'SUBSCRIBE') await this.#subscribe(request, response);
      this.#options.onCall(call);
      if (call.type !== 'SUBSCRIBE') response.writeHead(202).end();
    } catch (error) {
      if (response.headersSent) return void response.destroy();
      const status = error instanceof HttpError ? error.status : 500;
      response.writeHead(status, { 'content-type': 'text/plain' }).end(messageOf(error));
    }
  }

  async #identify({ method, url = '', headers, socket }: IncomingMessage): Promise<void> {
    const { isExecutor, token } = this.#options;
    if (!this.#known.has(socket) && !(await isExecutor(socket)))
      throw new HttpError(403, "only the executor's own processes may call this endpoint");
    this.#known.add(socket);
    const shown = headers.authorization;
    if (shown !== undefined && shown !== `Bearer ${token}`)
      throw new HttpError(401, 'the bearer token does not match MESOS_EXECUTOR_AUTHENTICATION_TOKEN');
    // Allow one extra segment at the start of the path, because the Mesos executor library puts the agent's
    // process name there.
    if (!/^(\/[^/]+)?\/api\/v1\/executor$/.test(url))
      throw new HttpError(404, 'unknown path; the executor API is at /api/v1/executor');
    if (method !== 'POST') throw new HttpError(405, `Expecting 'POST', received '${method}'`);
  }

  async #callIn(request: IncomingMessage): Promise<ExecutorCall> {
    const { codings, decodeMessage } = await messages();
    const type = request.headers['content-type']?.split(';')[0]?.trim();
    const coding = codings.find((each) => each === type);
    if (!coding) throw new HttpError(415, `Expecting 'Content-Type' of ${codings.join(' or ')}`);
    const body = await bodyOf(request);
    let call: Partial<ExecutorCall>;
    try {
      call = decodeMessage('executor.Call', coding, body) as Partial<ExecutorCall>;
    } catch (error) {
      throw new HttpError(400, `Failed to parse the call: ${messageOf(error)}`);
    }
    const problem = callProblem(call, this.#options.caller);
    if (problem !== undefined) throw new HttpError(400, problem);
    return call as ExecutorCall;
  }

  /**
   * Handles a Mesos executor's subscription: the HTTP response stays open and carries the executor's events.
   * A new subscription replaces the previous connection.
   */
  async #subscribe({ headers }: IncomingMessage, response: ServerResponse): Promise<void> {
    const { codings, encodeMessage } = await messages();
    const wanted = headers.accept ?? '*/*';
    const coding = codings.find((type) => wanted.includes(type) || /(\*|application)\/\*/.test(wanted));
    if (!coding) throw new HttpError(406, `Expecting 'Accept' to allow ${codings.join(' or ')}`);
    this.#encode = (event) => encodeMessage('executor.Event', coding, event);
    this.#listen(response, coding);
  }

  #listen(response: ServerResponse, coding: Coding): void {
    const before = this.#stream;
    this.#stream = response;
    before?.destroy();
    response.once('close', () => {
      if (this.#stream !== response) return;
      this.#stream = undefined;
      this.#options.onDisconnect();
    });
    response.writeHead(200, { 'content-type': coding });
  }
}

/** Loads the Mesos message codecs lazily, so that nodes without executors never load them. */
function messages(): Promise<typeof import('../../client/mesos/wire.ts')> {
  return import('../../client/mesos/wire.ts');
}

async function bodyOf(request: IncomingMessage): Promise<Buffer> {
  const message = `the request body exceeds the maximum size of ${maxBodyBytes} bytes`;
  return readBounded(request, maxBodyBytes, () => new HttpError(413, message));
}
