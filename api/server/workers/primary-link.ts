/**
 * A worker's connection to the primary process of its API server (design 0123).
 *
 * Invariant: a worker begins no request while the primary is silent, because its keys could be outdated and its audit
 * records would not be written.
 */
import { EventEmitter, once } from 'node:events';
import { systemClock } from '../../../lib/clock.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AuditLog } from '../access/audit.ts';
import type { Backend } from '../call.ts';
import { parseKeys } from '../encryption/key-file.ts';
import type { KeyRing } from '../encryption/key-ring.ts';
import type { Listener } from '../http/listener.ts';
import { Metrics } from '../metrics.ts';
import type { RouteRelay } from '../non-resource-routes.ts';
import { loadMeter } from './load.ts';
import { type ServiceCall, socketsVariable, type ToPrimary, type ToWorker } from './messages.ts';
import { adoptState, type PrimaryServices, type SharedState } from './primary-services.ts';

type Name = keyof PrimaryServices;
const maxSilenceMs = 5000;

/** Returns undefined if this process is not a worker. */
export function linkToPrimary(env: NodeJS.ProcessEnv): PrimaryLink | undefined {
  const sockets = env[socketsVariable];
  return sockets === undefined ? undefined : new PrimaryLink(sockets.split(',').map(Number));
}

export class PrimaryLink {
  readonly descriptors: readonly number[];
  servers: readonly string[] = [];
  readonly #messages = new EventEmitter().setMaxListeners(0);
  #calls: ServiceCall[] = [];
  #lastId = 0;
  #heardMs = 0;

  constructor(descriptors: readonly number[]) {
    this.descriptors = descriptors;
    process.once('disconnect', () => process.exit(1));
    process.on('message', (message: ToWorker) =>
      this.#messages.emit(message.type === 'reply' ? `reply ${message.id}` : message.type, message),
    );
  }

  /** Returns a function that calls one of the primary's services without waiting for it. */
  notifier<N extends Name>(name: N): (...args: Parameters<PrimaryServices[N]>) => void {
    return (...args) => this.#queue({ name, args });
  }

  async call<N extends Name>(
    name: N,
    ...args: Parameters<PrimaryServices[N]>
  ): Promise<Awaited<ReturnType<PrimaryServices[N]>>> {
    const id = ++this.#lastId;
    this.#queue({ name, args, id });
    const [{ result, error }] = await once(this.#messages, `reply ${id}`);
    if (error) throw ApiError.fromStatus(error, error.code);
    return result;
  }

  auditLog(): AuditLog {
    return { write: this.notifier('audit'), close: () => this.#flush() };
  }

  metrics(): Metrics {
    return Object.assign(new Metrics(), {
      request: this.notifier('request'),
      plan: this.notifier('plan'),
      rejected: this.notifier('rejected'),
      dropped: this.notifier('dropped'),
    });
  }

  readonly relay: RouteRelay = async ({ request, path, query, user }) => {
    if (user) await request.receiveBody?.();
    const { method, url, headers, certificate } = request;
    const head = { method, url, headers, ...(certificate && { certificate }), path, user };
    const response = await this.call('route', {
      ...head,
      query: `${query}`,
      body: request.body.toString('base64'),
    });
    return { ...response, body: Buffer.from(response.body, 'base64') };
  };

  /** Keeps the backend in line with the primary's. Resolves when it has the primary's keys. */
  async follow(backend: Backend, keys: KeyRing | undefined): Promise<void> {
    if (keys)
      keys.fetchFromPeers = async (ids) => parseKeys(await this.call('secretKeys', ids), 'the primary');
    backend.storage.onCharge = this.notifier('charge');
    backend.tokens.onIssue = this.notifier('tokenExpiry');
    this.#messages.on('state', async ({ state }: { state: SharedState }) => {
      this.servers = state.servers;
      await adoptState(backend, state);
      this.#heardMs = systemClock.monotonicMs();
      this.#messages.emit('adopted');
    });
    await once(this.#messages, 'adopted');
  }

  /** If the primary has been silent for too long, returns a promise that resolves when it is back. */
  silence(): Promise<unknown> | undefined {
    return systemClock.monotonicMs() - this.#heardMs > maxSilenceMs
      ? once(this.#messages, 'adopted')
      : undefined;
  }

  /** Begins to report this worker's load, and lets the primary move its clients to other processes. */
  offer(listener: Listener): void {
    const measure = loadMeter();
    this.#messages.on('state', () => void send({ type: 'load', load: measure() }));
    this.#messages.on('shed', () => listener.shed());
    this.#messages.once(
      'retire',
      () => void listener.retire().then(() => process.kill(process.pid, 'SIGTERM')),
    );
  }

  #queue(call: ServiceCall): void {
    if (this.#calls.push(call) === 1) setImmediate(() => void this.#flush());
  }

  #flush(): Promise<void> {
    return send({ type: 'calls', calls: this.#calls.splice(0) });
  }
}

function send(message: ToPrimary): Promise<void> {
  return new Promise((resolve) => process.send!(message, () => resolve()));
}
