/**
 * The fixture for controller tests: the real API server on the memory store, in this process, with clients
 * for any user. It opens no port unless `listen` is called.
 */
import { builtinKinds } from '../../api/kinds/registry.ts';
import { Lease, Node, Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { microTimestamp, timestamp } from '../../api/meta/object-meta.ts';
import { createAuthenticator } from '../../api/server/access/authenticate.ts';
import {
  type CertificateRequest,
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../api/server/access/pki.ts';
import type { ApiServerAddress } from '../../api/server/reconcilers/kubernetes-service.ts';
import { type ApiServer, type ApiServerOptions, createApiServer } from '../../api/server/server.ts';
import type { User } from '../../api/server/user.ts';
import { openMemoryStore } from '../../api/store/memory-store.ts';
import type { Store } from '../../api/store/store.ts';
import { kubeconfigOf, writeKubeconfig } from '../../client/access/kubeconfig-file.ts';
import type { Client } from '../../client/client.ts';
import { HttpClient } from '../../client/http-client.ts';
import type { Transport, TransportRequest } from '../../client/transport/transport.ts';
import { type RunOptions, runControllers } from '../../controllers/run-controllers.ts';
import { systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';

const authenticated = 'system:authenticated';
export const admin: User = { name: 'gantry-admin', groups: ['system:masters', authenticated] };
const controllers: User = { name: 'system:gantry-controllers', groups: ['system:gantry', authenticated] };

export class ControlPlane {
  readonly client: Client;
  #server: ApiServer | undefined;
  #store: Store;
  #term: { abort: AbortController; work: Promise<void> } | undefined;

  private constructor(server: ApiServer, store: Store) {
    this.#server = server;
    this.#store = store;
    this.client = this.clientAs(admin);
  }

  /** Starts the API server. If `nodeClient` is given, it responds in place of the node agents. */
  static async start(
    store: Store = openMemoryStore(),
    options: Pick<ApiServerOptions, 'nodeClient'> = {},
  ): Promise<ControlPlane> {
    return new ControlPlane(await serve(store, options), store);
  }

  /** Wraps a server that the caller starts and closes. Clean up with `stopControllers` instead of `stop`. */
  static around({ server, store }: { server: ApiServer; store: Store }): ControlPlane {
    return new ControlPlane(server, store);
  }

  /**
   * Closes the API server and its store, and starts a new server on the store that `reopen` returns. Existing
   * clients keep working.
   */
  async restartServer(reopen: () => Promise<Store>): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await server?.close();
    await this.#store.close();
    this.#store = await reopen();
    this.#server = await serve(this.#store);
  }

  /** Starts the controllers. `wrap` can wrap their client, for example to inject faults. */
  startControllers(
    wrap: (client: Client) => Client = (client) => client,
    more: Pick<
      RunOptions,
      | 'shared'
      | 'isChosen'
      | 'certificateAuthority'
      | 'certificates'
      | 'signing'
      | 'clock'
      | 'random'
      | 'machineProviders'
      | 'openStream'
    > = {},
  ): void {
    const abort = new AbortController();
    const client = wrap(this.controllersClient());
    const options = { client, component: 'gantry-controllers', logger: silentLogger, signal: abort.signal };
    this.#term = { abort, work: runControllers({ ...options, ...more }) };
  }

  clientOfNode(name: string): Client {
    return this.clientAs({ name: `system:node:${name}`, groups: ['system:nodes', authenticated] });
  }

  controllersClient(): Client {
    return this.clientAs(controllers);
  }

  async stopControllers(): Promise<void> {
    this.#term?.abort.abort();
    await this.#term?.work;
    this.#term = undefined;
  }

  async stop(): Promise<void> {
    await this.stopControllers();
    await this.#server?.close();
    await this.#store.close();
  }

  /**
   * Starts a TLS listener and writes a kubeconfig for `user`, which defaults to the controllers' identity.
   */
  async listen(kubeconfigFile: string, user = controllers): Promise<{ port: number; authority: KeyPair }> {
    const authority = await createCertificateAuthority();
    const issue = (request: Omit<CertificateRequest, 'days'>): Promise<KeyPair> =>
      issueCertificate(authority, { ...request, days: 1 });
    const serving = await issue({ commonName: 'server', hosts: ['127.0.0.1'], usage: 'server' });
    const client = await issue({
      commonName: user.name,
      organizations: user.groups.filter((group) => group !== authenticated),
      usage: 'client',
    });
    const tls = { cert: serving.certPem, key: serving.keyPem, clientCa: authority.certPem };
    const { port } = await this.#running.listen({ addresses: ['127.0.0.1'], port: 0, tls });
    const identity = { ca: authority.certPem, clientCertificate: client.certPem, clientKey: client.keyPem };
    const config = { server: `https://127.0.0.1:${port}`, namespace: 'default', ...identity };
    await writeKubeconfig(kubeconfigFile, kubeconfigOf('test', config));
    return { port, authority };
  }

  /** Publishes the server's address to nodes and anonymous clients. */
  advertise(own: ApiServerAddress, authority: string): void {
    this.#running.advertise(own, () => authority);
  }

  /** Creates a ready node with a freshly renewed Lease. */
  async addNode(name: string, { leaseDurationSeconds = 20 } = {}): Promise<void> {
    await this.client.create(Node, { metadata: { name } });
    const allocatable = { cpu: '8', memory: '16Gi', pods: '110' };
    const conditions = [{ type: 'Ready', status: 'True' as const }];
    const body = { status: { capacity: allocatable, allocatable, conditions } };
    await this.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
    const spec = { holderIdentity: name, leaseDurationSeconds, renewTime: microTimestamp(systemClock.now()) };
    await this.client.create(Lease, { metadata: { name, namespace: 'kube-node-lease' }, spec });
  }

  async renewLease(name: string): Promise<void> {
    const body = { spec: { renewTime: microTimestamp(systemClock.now()) } };
    await this.client.patch(Lease, { namespace: 'kube-node-lease', name }, { type: 'merge', body });
  }

  async tasks(namespace = 'default'): Promise<Task[]> {
    const { items } = await this.client.list(Task, { namespace });
    return items.sort((left, right) => (left.metadata.name < right.metadata.name ? -1 : 1));
  }

  async taskNames(namespace = 'default'): Promise<string[]> {
    return (await this.tasks(namespace)).map(({ metadata }) => metadata.name);
  }

  /** Binds tasks and reports their phase, as the scheduler and the node agent do. */
  async report(names: readonly string[], phase: Task['status']['phase'], node = 'n1'): Promise<void> {
    for (const name of names) {
      const task = await this.client.get(Task, { namespace: 'default', name });
      if (task.spec.nodeName === undefined)
        await this.client.commit({ mode: 'Incremental', binds: [{ namespace: 'default', name, node }] });
      const now = timestamp(systemClock.now());
      const ready = phase === 'Running' ? ('True' as const) : ('False' as const);
      const conditions = [{ type: 'Ready', status: ready, lastTransitionTime: now }];
      const finished = phase === 'Succeeded' || phase === 'Failed' ? { finishTime: now } : {};
      const body = { status: { phase, conditions, startTime: now, ...finished } };
      await this.client.patch(
        Task,
        { namespace: 'default', name },
        { type: 'merge', body },
        { subresource: 'status' },
      );
    }
  }

  /** Deletes tasks without a grace period, as the node agent does after it has stopped them. */
  async end(...names: string[]): Promise<void> {
    const client = this.clientAs(controllers);
    for (const name of names)
      await client.delete(Task, { namespace: 'default', name }, { gracePeriodSeconds: 0 });
  }

  get #running(): ApiServer {
    if (!this.#server) throw new ApiError('ServiceUnavailable', 'the API server is being restarted');
    return this.#server;
  }

  clientAs(user: User): HttpClient {
    return new HttpClient({ transport: new InProcessTransport(() => this.#running, user) });
  }
}

async function serve(store: Store, options: Pick<ApiServerOptions, 'nodeClient'> = {}): Promise<ApiServer> {
  const authenticator = createAuthenticator();
  const server = createApiServer({
    ...options,
    store,
    kinds: builtinKinds,
    authenticator,
    logger: silentLogger,
  });
  await server.start();
  return server;
}

class InProcessTransport implements Transport {
  readonly #server: () => ApiServer;
  readonly #user: User;

  constructor(server: () => ApiServer, user: User) {
    this.#server = server;
    this.#user = user;
  }

  async request(request: TransportRequest) {
    const { status, headers, chunks } = await this.stream(request);
    const parts: Buffer[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    return { status, headers, body: Buffer.concat(parts) };
  }

  async stream({ method, path, headers, body, signal = new AbortController().signal }: TransportRequest) {
    const answer = await this.#server().handle({
      method,
      url: path,
      headers: { ...headers, ...(body === undefined ? {} : { 'content-type': contentType(headers) }) },
      body: Buffer.from(body ?? ''),
      user: this.#user,
      signal,
    });
    const chunks = Buffer.isBuffer(answer.body) ? once(answer.body) : untilAborted(answer.body, signal);
    return { status: answer.status, headers: answer.headers, chunks };
  }

  close(): void {}
}

function contentType(headers: Record<string, string>): string {
  const [, type = 'application/json'] =
    Object.entries(headers).find(([name]) => name.toLowerCase() === 'content-type') ?? [];
  return type;
}

async function* once(body: Buffer): AsyncGenerator<Buffer> {
  yield body;
}

async function* untilAborted(chunks: AsyncIterable<Buffer>, signal: AbortSignal): AsyncGenerator<Buffer> {
  const source = chunks[Symbol.asyncIterator]();
  const aborted = new Promise<IteratorResult<Buffer>>((resolve) => {
    signal.addEventListener('abort', () => resolve({ done: true, value: undefined }), { once: true });
  });
  for (;;) {
    const step = await Promise.race([source.next(), aborted]);
    if (step.done) break;
    yield step.value;
  }
  source.return?.().catch(() => {});
}
