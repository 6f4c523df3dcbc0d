/** The store, as a service on its own host like etcd, and a direct view of its objects for the checks. */

import type { Resource } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { kindId, parseStoreKey, registryPrefix } from '../../../api/server/objects/keys.ts';
import { openMemoryStore } from '../../../api/store/memory-store.ts';
import type { Store, StoreEvent, Watch } from '../../../api/store/store.ts';
import { kernel, self } from '../kernel/kernel.ts';
import { Link } from '../kernel/link.ts';
import type { Network } from './network.ts';

const timeoutMs = 7000;

export interface Change<T = KubeObject> {
  before: T | undefined;
  after: T | undefined;
  revision: number;
}

export class StoreService {
  readonly store = openMemoryStore();
  readonly onCommit: ((changes: readonly Change[]) => void)[] = [];
  readonly #process = self();
  readonly #kinds = new Map<string, Map<string, KubeObject>>();

  constructor() {
    this.store.watch(registryPrefix, 1, {
      onEvents: (events) => {
        const changes = events.flatMap((event) => this.#apply(event) ?? []);
        for (const listener of this.onCommit) listener(changes);
      },
      onError: (error) => kernel.fail(error),
    });
  }

  get<T extends KubeObject>(resource: Resource<T>, key: string): T | undefined {
    return this.#kinds.get(kindId(resource))?.get(key) as T | undefined;
  }

  list<T extends KubeObject>(resource: Resource<T>): T[] {
    return [...(this.#kinds.get(kindId(resource))?.values() ?? [])] as T[];
  }

  all(): KubeObject[] {
    return [...this.#kinds.values()].flatMap((objects) => [...objects.values()]);
  }

  /** Calls `listener` for each change of one kind, once the whole transaction is visible. */
  onChange<T extends KubeObject>(resource: Resource<T>, listener: (change: Change<T>) => void): void {
    this.onCommit.push((changes) => {
      for (const change of changes) {
        const { kind, apiVersion } = (change.after ?? change.before)!;
        if (kind === resource.kind && apiVersion === resource.apiVersion) listener(change as Change<T>);
      }
    });
  }

  /** Returns the store as the calling API server reaches it over the network. */
  connect(network: Network): Store {
    const { store } = this;
    const client = self();
    const call = <T>(work: () => Promise<T>, isLost?: () => boolean): Promise<T> =>
      new Promise((resolve, reject) => {
        const up = new Link(client.host, this.#process);
        const deadline = client.after(timeoutMs, () => {
          up.clear();
          reject(new ApiError('Timeout', 'the store did not respond'));
        });
        const respond = (settle: () => void): void =>
          new Link(this.#process.host, client).send(() => {
            deadline.work = undefined;
            settle();
          });
        up.send(() =>
          work().then(
            (result) => isLost?.() || respond(() => resolve(result)),
            (error) => respond(() => reject(error)),
          ),
        );
      });
    return {
      get: (...args) => call(() => store.get(...args)),
      list: (...args) => call(() => store.list(...args)),
      transact: (transaction) =>
        call(
          () => store.transact(transaction),
          () => network.springsTrap(client, transaction.operations[0]?.key ?? ''),
        ),
      grantLease: (seconds) => call(() => store.grantLease(seconds)),
      keepLeaseAlive: (id) => call(() => store.keepLeaseAlive(id)),
      revokeLease: (id) => call(() => store.revokeLease(id)),
      compact: (revision) => call(() => store.compact(revision)),
      status: () => call(() => store.status()),
      shortage: async () => undefined,
      close: async () => {},
      watch: (prefix, revision, handler) => {
        const down = new Link(this.#process.host, client, () => network.isStalled(client, prefix));
        let watch: Watch | undefined;
        const opening = this.#process.after(1, () => {
          watch = store.watch(prefix, revision, {
            onEvents: (...args) => down.send(() => handler.onEvents(...args)),
            onProgress: (current) => down.send(() => handler.onProgress?.(current)),
            onError: (error) => down.send(() => handler.onError(error)),
          });
        });
        const cancel = (): void => {
          opening.work = undefined;
          watch?.cancel();
          down.clear();
        };
        client.onExit.add(cancel);
        return { cancel };
      },
    };
  }

  #apply(event: StoreEvent): Change | undefined {
    const { key, modRevision: revision } = event.type === 'put' ? event.kv : event;
    const place = parseStoreKey(key);
    if (place.type !== 'object') return undefined;
    const objects = this.#kinds.get(place.kindId) ?? new Map<string, KubeObject>();
    const before = objects.get(place.key);
    const after: KubeObject | undefined =
      event.type === 'put' ? JSON.parse(event.kv.value.toString()) : undefined;
    if (!after) objects.delete(place.key);
    else if (after.kind !== 'Event') this.#kinds.set(place.kindId, objects.set(place.key, after));
    return (before ?? after) && { before, after, revision };
  }
}
