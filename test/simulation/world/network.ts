/** The connections between clients and API servers. The real client runs above them, with its failover and retries. */
import { ApiError } from '../../../api/meta/api-error.ts';
import type { ApiResponse } from '../../../api/server/http/request.ts';
import type { ApiServer } from '../../../api/server/server.ts';
import type { User } from '../../../api/server/user.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { ResponseLost, ServerUnresponsive } from '../../../client/transport/https-exchange.ts';
import { defaultDeadlineMs } from '../../../client/transport/https-transport.ts';
import type {
  Transport,
  TransportHead,
  TransportRequest,
  TransportStream,
} from '../../../client/transport/transport.ts';
import { shuffled } from '../../../lib/random.ts';
import { readAll } from '../../../lib/read-all.ts';
import { type Host, kernel, type Process, self } from '../kernel/kernel.ts';
import { Link } from '../kernel/link.ts';
import { trace } from '../kernel/trace.ts';

export interface Endpoint {
  host: Host;
  listener?: { process: Process; server: ApiServer };
}

/** A fault that strikes at a later write of a process. */
interface Trap {
  process: string;
  writesLeft: number;
  effect: 'crash' | 'lose-response';
}

/** Holds back the watch events of a process, so that its cache is stale. */
interface Stall {
  process: string;
  /** A plural such as `tasks`, or `all`. */
  resource: string;
  untilMs: number;
}

export interface Served {
  user: User;
  request: TransportRequest;
  response: ApiResponse;
  receivedMs: number;
}

/** A fault names one process (`s1/api`) or all processes of a component (`api`). */
export const isNamed = ({ name }: Process, pattern: string): boolean =>
  name === pattern || name.endsWith(`/${pattern}`);

export class Network {
  readonly endpoints = new Map<string, Endpoint>();
  readonly onServed: ((served: Served) => void)[] = [];
  /** Called for each chunk of a watch. */
  readonly onStreamed: ((user: User, chunk: Buffer) => void)[] = [];
  traps: Trap[] = [];
  stalls: Stall[] = [];
  /** The probabilities that any write loses its response, and that any watch is held back for another second. */
  noise = { loss: 0, lag: 0 };
  /** How much longer than a response a watch event takes. */
  watchLagMs = 0;

  /** Returns a client for the calling process. */
  client(user: User): HttpClient {
    const servers = shuffled([...this.endpoints.keys()], kernel.random);
    return connect(
      { server: servers[0]!, servers, namespace: 'default' },
      { openTransport: ({ server = '' }) => this.#transport(this.endpoints.get(server)!, user) },
    );
  }

  isStalled(process: Process, path: string): boolean {
    if (!isNamed(process, 'api') && kernel.random.next() < this.noise.lag) return true;
    return this.stalls.some(
      ({ resource, untilMs, process: pattern }) =>
        untilMs > kernel.nowMs &&
        isNamed(process, pattern) &&
        (resource === 'all' || path.includes(`/${resource}?`)),
    );
  }

  /** Counts a write that has taken effect, and returns whether a fault keeps the response from the writer. */
  springsTrap(writer: Process, path: string): boolean {
    if (/\/(leases|events|journal|measurements|progress)\b/.test(path)) return false;
    const [trap] = this.traps.filter((one) => isNamed(writer, one.process) && --one.writesLeft === 0);
    if (!trap) {
      const isLost = !/\/(api|command)$/.test(writer.name) && kernel.random.next() < this.noise.loss;
      if (isLost) trace.add(() => `${writer.name} loses the response to ${path}`);
      return isLost;
    }
    trace.add(() => `${trap.effect} of ${writer.name} after its write to ${path}`);
    trace.count(`fault ${trap.effect} at a write`);
    if (trap.effect === 'crash') writer.kill();
    return true;
  }

  #transport(endpoint: Endpoint, user: User): Transport {
    const send = (request: TransportRequest) => new Exchange(this, { endpoint, user, request });
    return {
      async request(request) {
        const exchange = send(request);
        const { body, ...head } = await exchange.head;
        return { ...head, body: body ?? (await readAll(exchange.chunks())) };
      },
      async stream(request): Promise<TransportStream> {
        const exchange = send(request);
        const { status, headers } = await exchange.head;
        return { status, headers, chunks: exchange.chunks() };
      },
      close() {},
    };
  }
}

interface Call {
  endpoint: Endpoint;
  user: User;
  request: TransportRequest;
}

/** One request and its response. It fails with the same errors as a request over HTTPS. */
class Exchange {
  readonly head: Promise<TransportHead & { body?: Buffer }>;
  readonly #network: Network;
  readonly #call: Call;
  readonly #client = self();
  readonly #down: Link;
  readonly #chunks: Buffer[] = [];
  readonly #cleanups: (() => unknown)[] = [];
  #onHead: (head: Awaited<Exchange['head']>) => void = () => {};
  #onError: (error: Error) => void = () => {};
  #onChunk = (): void => {};
  #end: { error?: Error | undefined } | undefined;

  constructor(network: Network, call: Call) {
    const { endpoint, request } = call;
    const { signal, path, deadlineMs = defaultDeadlineMs } = request;
    this.#network = network;
    this.#call = call;
    let isOpen = false;
    const isStalled = () => isOpen && path.includes('watch=true') && network.isStalled(this.#client, path);
    this.#down = new Link(endpoint.host, this.#client, isStalled);
    if (path.includes('watch=true')) this.#down.extraMs = network.watchLagMs;
    const deadline = this.#client.after(deadlineMs, () =>
      this.#close(new ApiError('Timeout', 'no response in time')),
    );
    this.head = new Promise((resolve, reject) => {
      this.#onError = reject;
      this.#onHead = (head) => {
        isOpen = true;
        deadline.work = undefined;
        resolve(head);
      };
    });
    const onAbort = () =>
      this.#close(
        signal?.reason instanceof ServerUnresponsive
          ? this.#lost()
          : new ApiError('Timeout', 'the request was canceled'),
      );
    signal?.addEventListener('abort', onAbort);
    this.#cleanups.push(() => signal?.removeEventListener('abort', onAbort));
    if (signal?.aborted) onAbort();
    else if (endpoint.listener?.process.isAlive) this.#send(endpoint.listener);
    else this.#down.send(() => this.#close(new ApiError('ServiceUnavailable', 'connection refused')));
  }

  async *chunks(): AsyncGenerator<Buffer> {
    try {
      while (this.#chunks.length > 0 || !this.#end)
        if (this.#chunks.length > 0) yield this.#chunks.shift()!;
        else await new Promise<void>((resolve) => (this.#onChunk = resolve));
      if (this.#end.error) throw this.#end.error;
    } finally {
      this.#close();
    }
  }

  #send({ process, server }: NonNullable<Endpoint['listener']>): void {
    const gone = new AbortController();
    const up = new Link(this.#client.host, process);
    const reset = () => this.#down.send(() => this.#close(this.#lost()));
    let isServed = false;
    const hangUp = () => {
      if (!this.#client.host.reaches(process.host)) up.clear();
      if (!isServed) process.after(1, () => gone.abort('the client has gone'));
    };
    process.onExit.add(reset);
    this.#client.onExit.add(hangUp);
    this.#cleanups.push(
      hangUp,
      () => process.onExit.delete(reset),
      () => this.#client.onExit.delete(hangUp),
    );
    up.send(async () => {
      const { request, user } = this.#call;
      const { method, path: url, headers, body = '' } = request;
      const receivedMs = kernel.nowMs;
      const response = await server.handle({
        method,
        url,
        headers,
        body: Buffer.from(body),
        user,
        signal: gone.signal,
      });
      for (const listener of this.#network.onServed) listener({ user, request, response, receivedMs });
      if (method !== 'GET' && this.#network.springsTrap(this.#client, url)) reset();
      else await this.#respond(response).catch(reset);
      isServed = true;
    });
  }

  async #respond({ status, headers, body }: ApiResponse): Promise<void> {
    const isWhole = Buffer.isBuffer(body);
    const sendChunk = (chunk: Buffer) =>
      this.#down.send(() => {
        if (!this.#end) this.#chunks.push(chunk);
        this.#onChunk();
      });
    this.#down.send(() => this.#onHead(isWhole ? { status, headers, body } : { status, headers }));
    if (isWhole) sendChunk(body);
    else
      for await (const chunk of body) {
        for (const listener of this.#network.onStreamed) listener(this.#call.user, chunk);
        sendChunk(chunk);
      }
    this.#down.send(() => this.#close());
  }

  #lost(): Error {
    return this.#call.request.method === 'GET'
      ? new ApiError('ServiceUnavailable', 'the connection was lost')
      : new ResponseLost('Timeout', 'the connection was lost; the request may have taken effect');
  }

  #close(error?: Error): void {
    if (this.#end) return;
    this.#end = { error };
    this.#down.clear();
    for (const cleanup of this.#cleanups) cleanup();
    if (error) this.#onError(error);
    this.#onChunk();
  }
}
