/**
 * The API of Mesos' agents for one executor, `POST /api/v1/executor` on a loopback address of its own, in plain HTTP:
 * calls come in, events go out on the answer to the latest SUBSCRIBE.
 *
 * Invariant: nobody but the executor's own processes is listened to.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { ExecutorCall, ExecutorEvent } from '../../client/mesos/messages.ts';
import { encodeRecord } from '../../client/mesos/record-io.ts';
import type { Coding } from '../../client/mesos/wire.ts';
import { messageOf } from '../../lib/errors.ts';
import { type Caller, callProblem } from './call-checks.ts';
import type { Endpoint } from './endpoint.ts';

export interface ExecutorServerOptions extends Endpoint {
  caller: Caller;
  /** Whether the other end belongs to the executor. */
  isExecutor: (socket: Socket) => Promise<boolean>;
  /** What cannot be kept is refused: the executor tries again. */
  onCall: (call: ExecutorCall) => void;
  /** The executor stopped listening. */
  onSilence: () => void;
}

const maxBodyBytes = 16 * 1024 * 1024;

class Refusal extends Error {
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
    // A client may use a connection again that is being closed, and lose what it says.
    this.#server.keepAliveTimeout = 0;
  }

  /** Throws when the address is taken. */
  async open(): Promise<void> {
    const { address, port } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(port, address, resolve);
    });
  }

  /** Who listens hears that it ends: some clients do not notice a connection that breaks. */
  async close(): Promise<void> {
    const stream = this.#stream;
    if (stream?.writableLength === 0) await new Promise<void>((resolve) => stream.end(resolve));
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  get isListening(): boolean {
    return this.#stream !== undefined;
  }

  /** Unheard where the executor does not listen. One write each: clients read an event from each piece that comes. */
  send(event: ExecutorEvent): void {
    this.#stream?.write(encodeRecord(this.#encode(event)));
  }

  /** In the order in which they came: what is said of a task after its end is passed over. */
  #take(request: IncomingMessage, response: ServerResponse): void {
    const reading = this.#identify(request).then(() => this.#callIn(request));
    reading.catch(() => {});
    this.#last = this.#last.then(() => this.#answer(reading, request, response));
  }

  /** Never rejects. */
  async #answer(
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
      const status = error instanceof Refusal ? error.status : 500;
      response.writeHead(status, { 'content-type': 'text/plain' }).end(messageOf(error));
    }
  }

  async #identify({ method, url = '', headers, socket }: IncomingMessage): Promise<void> {
    const { isExecutor, token } = this.#options;
    if (!this.#known.has(socket) && !(await isExecutor(socket)))
      throw new Refusal(403, 'only the executor itself may call its agent');
    this.#known.add(socket);
    const shown = headers.authorization;
    if (shown !== undefined && shown !== `Bearer ${token}`)
      throw new Refusal(401, 'this is not MESOS_EXECUTOR_AUTHENTICATION_TOKEN');
    // Mesos' own library puts the name of the agent's process first.
    if (!/^(\/[^/]+)?\/api\/v1\/executor$/.test(url)) throw new Refusal(404, 'an agent has /api/v1/executor');
    if (method !== 'POST') throw new Refusal(405, `Expecting 'POST', received '${method}'`);
  }

  async #callIn(request: IncomingMessage): Promise<ExecutorCall> {
    const { codings, decodeMessage } = await messages();
    const type = request.headers['content-type']?.split(';')[0]?.trim();
    const coding = codings.find((each) => each === type);
    if (!coding) throw new Refusal(415, `Expecting 'Content-Type' of ${codings.join(' or ')}`);
    const body = await bodyOf(request);
    let call: Partial<ExecutorCall>;
    try {
      call = decodeMessage('executor.Call', coding, body) as Partial<ExecutorCall>;
    } catch (error) {
      throw new Refusal(400, `Failed to parse the call: ${messageOf(error)}`);
    }
    const problem = callProblem(call, this.#options.caller);
    if (problem !== undefined) throw new Refusal(400, problem);
    return call as ExecutorCall;
  }

  /** Who subscribes again has given up the connection before. */
  async #subscribe({ headers }: IncomingMessage, response: ServerResponse): Promise<void> {
    const { codings, encodeMessage } = await messages();
    const wanted = headers.accept ?? '*/*';
    const coding = codings.find((type) => wanted.includes(type) || /(\*|application)\/\*/.test(wanted));
    if (!coding) throw new Refusal(406, `Expecting 'Accept' to allow ${codings.join(' or ')}`);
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
      this.#options.onSilence();
    });
    response.writeHead(200, { 'content-type': coding });
  }
}

/** Nodes without executors do without them. */
function messages(): Promise<typeof import('../../client/mesos/wire.ts')> {
  return import('../../client/mesos/wire.ts');
}

async function bodyOf(request: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > maxBodyBytes) throw new Refusal(413, `a call has at most ${maxBodyBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
