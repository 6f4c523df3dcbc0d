/**
 * Runs the production API server in this process, on an in-memory store and a virtual clock, without sockets
 * or TLS. Controllers, the scheduler and node agents under test use the same HttpClient as in production.
 *
 *   const cluster = await testCluster();
 *   await cluster.client.create(Job, draft);
 *   await cluster.until(() => runtime.idle);
 *   await cluster.stop();
 */

import { builtinKinds } from '../../api/kinds/registry.ts';
import { Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { NodeClient } from '../../api/server/agents/node-client.ts';
import { KeyRing } from '../../api/server/encryption/key-ring.ts';
import type { ApiRequest, ApiResponse } from '../../api/server/http/request.ts';
import { type ApiServer, createApiServer } from '../../api/server/server.ts';
import type { User } from '../../api/server/user.ts';
import { openMemoryStore } from '../../api/store/memory-store.ts';
import type { Store } from '../../api/store/store.ts';
import { HttpClient } from '../../client/http-client.ts';
import type {
  TestCluster as PublicTestCluster,
  TestClusterOptions as PublicTestClusterOptions,
} from '../../client/testing/test-cluster.ts';
import { settle, until } from '../../client/testing/until.ts';
import type {
  Transport,
  TransportAnswer,
  TransportRequest,
  TransportStream,
} from '../../client/transport/transport.ts';
import { sleep, systemClock, VirtualClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { poll } from '../../lib/poll.ts';
import { seededRandom } from '../../lib/random.ts';
import { readAll } from '../../lib/read-all.ts';
import { hasPendingFileOperations } from './file-operations.ts';

/** Extends the public TestCluster with the API server's internals, for Gantry's own tests. */
export interface TestCluster extends PublicTestCluster {
  store: Store;
  server: ApiServer;
}

export interface TestClusterOptions extends PublicTestClusterOptions {
  nodeClient?: NodeClient;
  /**
   * The store for the test cluster. Defaults to an in-memory store that uses the test cluster's clock. A
   * caller that passes its own store must close it.
   */
  store?: Store;
  secretKeys?: KeyRing;
}

const controllers: User = { name: 'system:gantry-controllers', groups: ['system:authenticated'] };
export const adminUser: User = { name: 'gantry-admin', groups: ['system:masters', 'system:authenticated'] };

export async function testCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { clock = new VirtualClock(), seed = 1, logger = silentLogger } = options;
  // Create Secret encryption keys only if this function also creates the store. A store that the caller
  // passes in may be shared with another API server.
  const secretKeys = options.secretKeys ?? (options.store ? undefined : new KeyRing({ clock }));
  const store = options.store ?? openMemoryStore({ clock, logger });
  const random = seededRandom(seed);
  const server = createApiServer({
    store,
    kinds: builtinKinds,
    authenticator: { authenticate: refuse },
    clock,
    random,
    logger,
    ...(secretKeys ? { secretKeys } : {}),
    ...(options.nodeClient ? { nodeClient: options.nodeClient } : {}),
  });
  await onClock(clock, server.start());
  const clientAs = (user: User): HttpClient =>
    new HttpClient({ transport: new InProcessTransport(server, user) });
  return {
    clock,
    random,
    store,
    server,
    client: clientAs(adminUser),
    clientAs,
    endTasks: async (...names) => {
      const client = clientAs(controllers);
      const all = async () => (await client.list(Task)).items.map(({ metadata }) => metadata.name);
      for (const name of names.length > 0 ? names : await all())
        await client.delete(Task, { namespace: 'default', name }, { gracePeriodSeconds: 0 });
    },
    until: (condition, untilOptions) => until(clock, condition, untilOptions),
    settle: (parts) => settle(clock, parts),
    stop: async () => {
      await onClock(clock, server.close());
      if (!options.store) await store.close();
    },
  };
}

/**
 * Advances the virtual clock until `work` settles, and returns its result. Fails after 120 s of virtual time.
 *
 * The clock stands still during file operations, unless they keep it waiting for 5 s. Otherwise the first 60 s pass
 * as fast as possible. After that, the clock slows to real speed, in case `work` is waiting for other I/O.
 */
export async function onClock<T>(clock: VirtualClock, work: Promise<T>): Promise<T> {
  let over = false;
  const ended = work.finally(() => {
    over = true;
  });
  ended.catch(() => {});
  const slowFromMs = clock.monotonicMs() + 60_000;
  const stepMs = 10;
  const mayAdvance = (): boolean => over || !hasPendingFileOperations();
  let awaitsFiles: boolean | undefined = true;
  const isOver = async (): Promise<boolean> => {
    if (awaitsFiles)
      awaitsFiles = await poll(mayAdvance, { clock: systemClock, intervalMs: 1, timeoutMs: 5000 });
    if (!over && clock.monotonicMs() > slowFromMs) await sleep(systemClock, stepMs);
    return over;
  };
  await until(clock, isOver, { limitMs: 120_000, stepMs });
  return ended;
}

/**
 * Rejects all authentication attempts. In-process requests already carry their user, so this should never be
 * called.
 */
function refuse(): never {
  throw new ApiError(
    'Unauthorized',
    "the test cluster's API server accepts no credentials; use one of the test cluster's own clients, which set the user directly",
  );
}

export class InProcessTransport implements Transport {
  readonly #server: ApiServer;
  readonly #user: User;

  constructor(server: ApiServer, user: User) {
    this.#server = server;
    this.#user = user;
  }

  async request(request: TransportRequest): Promise<TransportAnswer> {
    const { status, headers, body } = await this.#handle(request, new AbortController());
    return { status, headers, body: Buffer.isBuffer(body) ? body : await readAll(body) };
  }

  async stream(request: TransportRequest): Promise<TransportStream> {
    const gone = new AbortController();
    request.signal?.addEventListener('abort', () => gone.abort());
    const { status, headers, body } = await this.#handle(request, gone);
    return { status, headers, chunks: chunksOf(body, gone) };
  }

  close(): void {}

  #handle(request: TransportRequest, gone: AbortController): Promise<ApiResponse> {
    const { method, path, headers, body = '' } = request;
    const call: ApiRequest = {
      method,
      url: path,
      headers,
      body: Buffer.from(body),
      user: this.#user,
      signal: gone.signal,
    };
    return this.#server.handle(call);
  }
}

async function* chunksOf(body: ApiResponse['body'], gone: AbortController): AsyncGenerator<Buffer> {
  try {
    if (Buffer.isBuffer(body)) yield body;
    else yield* body;
  } finally {
    gone.abort();
  }
}
