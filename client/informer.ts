/**
 * An informer maintains a local cache of one collection and notifies handlers of every change. A reflector
 * feeds it, and its handlers typically add keys to a work queue.
 *
 *   const tasks = new Informer({ client, resource: Task });
 *   tasks.onChange(({ object }) => queue.add(keyOf(object)));
 *   tasks.start(); await tasks.whenSynced(); tasks.cache.get('default/web-0-0');
 *
 * Invariant: the cache is updated before handlers are notified, and replaying a handler's notifications in
 * order reproduces the cache. An object that is deleted and recreated with the same name is reported as a
 * deletion and an addition, never as an update. A handler that throws does not affect other handlers.
 */
import type { Resource } from '../api/kinds/resources.ts';
import { type KubeObject, keyOf } from '../api/meta/object-meta.ts';
import type { Logger } from '../lib/logger.ts';
import { stderrLogger } from '../lib/stderr-logger.ts';
import { type IndexFunction, ObjectCache, type ObjectReader } from './object-cache.ts';
import { GuardedDelivery } from './quarantine/guarded-delivery.ts';
import type { WorkGuard } from './quarantine/work-guard.ts';
import { type ObjectEvent, Reflector, type ReflectorOptions, type ReflectorState } from './reflector.ts';

/** A change to one object. The objects are shared with the cache and must be treated as read-only. */
export type Change<T extends KubeObject> =
  | { type: 'added'; object: T }
  | { type: 'updated'; object: T; old: T }
  /**
   * For a deletion, `object` is the object's final state. If the watch missed the deletion, it is the last
   * cached state.
   */
  | { type: 'deleted'; object: T };

export type ChangeHandler<T extends KubeObject> = (change: Change<T>) => void;

export interface InformerOptions<T extends KubeObject> extends Omit<ReflectorOptions<T>, 'sink'> {
  /**
   * Transforms each object before it is cached, for example to drop unused fields or to freeze it in tests.
   */
  transform?: (object: T) => T;
  /** Decides which objects to withhold from the handlers because they made a process hang or crash. */
  guard?: WorkGuard | undefined;
}

export class Informer<T extends KubeObject> {
  readonly resource: Resource<T>;
  /** Metrics: `changes` counts delivered changes, and `handlerErrors` counts exceptions from handlers. */
  changes = 0;
  handlerErrors = 0;
  readonly #cache = new ObjectCache<T>();
  readonly #handlers = new Set<ChangeHandler<T>>();
  readonly #listHandlers = new Set<(isRestored: boolean) => void>();
  readonly #transform: ((object: T) => T) | undefined;
  readonly #logger: Logger;
  readonly #reflector: Reflector<T>;
  readonly #guarded: GuardedDelivery<T> | undefined;
  #hasSynced = false;
  readonly #awaitingSync: (() => void)[] = [];

  constructor({ transform, guard, ...options }: InformerOptions<T>) {
    this.resource = options.resource;
    this.#transform = transform;
    const redeliver = (key: string): void =>
      this.#deliver([{ type: 'added', object: this.#cache.get(key)! }]);
    if (guard && options.resource.namespaced)
      this.#guarded = new GuardedDelivery(guard, options.resource, redeliver);
    this.#logger = options.logger ?? stderrLogger;
    this.#reflector = new Reflector({
      ...options,
      sink: { replace: (...list) => this.#replace(...list), apply: (event) => this.#apply(event) },
    });
  }

  get cache(): ObjectReader<T> {
    return this.#cache;
  }

  /** Whether the initial list has been cached and delivered to the handlers. Once true, it stays true. */
  get hasSynced(): boolean {
    return this.#hasSynced;
  }

  get state(): ReflectorState {
    return this.#reflector.state;
  }

  /** The resourceVersion that the cache is synced to. */
  get resourceVersion(): string | undefined {
    return this.#reflector.resourceVersion;
  }

  whenSynced(): Promise<void> {
    return this.#hasSynced ? Promise.resolve() : new Promise((resolve) => this.#awaitingSync.push(resolve));
  }

  addIndex(name: string, valuesOf: IndexFunction<T>): void {
    this.#cache.addIndex(name, valuesOf);
  }

  /**
   * Calls `handler` with an `added` change for each cached object, and then for every later change. Returns a
   * function that removes the handler.
   */
  onChange(handler: ChangeHandler<T>): () => void {
    this.#handlers.add(handler);
    for (const object of this.#cache.list()) {
      const notify = (): void => this.#notify(handler, { type: 'added', object });
      if (this.#guarded) this.#guarded.replay(object, notify);
      else notify();
    }
    return () => this.#handlers.delete(handler);
  }

  /**
   * Registers a handler that is called after each list or relist. The call is synchronous, and happens before
   * the changes from that list are delivered. Returns a function that removes the handler.
   *
   * A relist may happen because the cluster was restored from a backup, so deleted objects can reappear.
   * `isRestored` is true if the informer knows for certain that a restore took place.
   */
  onList(handler: (isRestored: boolean) => void): () => void {
    this.#listHandlers.add(handler);
    return () => this.#listHandlers.delete(handler);
  }

  start(): this {
    this.#reflector.start();
    return this;
  }

  stop(): Promise<void> {
    return this.#reflector.stop();
  }

  #replace(objects: T[], isRestored: boolean): void {
    const changes: Change<T>[] = [];
    const gone = new Set(this.#cache.keys());
    for (const object of objects) {
      gone.delete(keyOf(object));
      this.#store(object, changes, isRestored);
    }
    for (const key of gone) changes.push({ type: 'deleted', object: this.#cache.remove(key)! });
    for (const handler of this.#listHandlers) handler(isRestored);
    this.#deliver(changes);
    this.#hasSynced = true;
    for (const resolve of this.#awaitingSync.splice(0)) resolve();
  }

  #apply({ type, object }: ObjectEvent<T>): void {
    const changes: Change<T>[] = [];
    if (type === 'DELETED') this.#drop(object, changes);
    else this.#store(object, changes);
    this.#deliver(changes);
  }

  #store(arrived: T, changes: Change<T>[], isRestored = false): void {
    const known = this.#cache.get(keyOf(arrived));
    if (known && !isRestored && sameVersion(known, arrived)) return;
    const object = this.#transform ? this.#transform(arrived) : arrived;
    this.#cache.set(object);
    if (known && known.metadata.uid === object.metadata.uid) {
      changes.push({ type: 'updated', object, old: known });
    } else {
      if (known) changes.push({ type: 'deleted', object: known });
      changes.push({ type: 'added', object });
    }
  }

  #drop(arrived: T, changes: Change<T>[]): void {
    const known = this.#cache.get(keyOf(arrived));
    // Ignore the deletion event if the cached object has a different UID. The event is then about an earlier
    // object with the same name.
    if (!known || known.metadata.uid !== arrived.metadata.uid) return;
    this.#cache.remove(keyOf(arrived));
    changes.push({ type: 'deleted', object: this.#transform ? this.#transform(arrived) : arrived });
  }

  #deliver(changes: readonly Change<T>[]): void {
    this.changes += changes.length;
    // Iterate over a copy of the handler list, to skip handlers that are registered during this delivery.
    // Such a handler already sees these changes in its initial `added` notifications.
    const handlers = [...this.#handlers];
    const notifyAll = (change: Change<T>): void => {
      for (const handler of handlers) this.#notify(handler, change);
    };
    for (const change of changes) {
      const { object } = change;
      if (!this.#guarded) notifyAll(change);
      else if (change.type === 'deleted')
        this.#guarded.deliverDeletion(object, (last) => notifyAll({ type: 'deleted', object: last }));
      else
        this.#guarded.deliver(object, change.type === 'updated' ? change.old : undefined, (old) =>
          notifyAll(old ? { type: 'updated', object, old } : { type: 'added', object }),
        );
    }
  }

  #notify(handler: ChangeHandler<T>, change: Change<T>): void {
    try {
      const result: unknown = handler(change);
      // A handler may be async. Catch its rejection, which would otherwise crash the process.
      if (result instanceof Promise) result.catch((error: unknown) => this.#report(error, change));
    } catch (error) {
      this.#report(error, change);
    }
  }

  #report(error: unknown, { object }: Change<T>): void {
    this.handlerErrors++;
    const fields = { err: error, resource: this.resource.plural, key: keyOf(object) };
    this.#logger.error(fields, 'an informer event handler threw an error');
  }
}

/** A `transform` for a large cache. An update that lacks `managedFields` leaves the stored ones as they are. */
export function withoutManagedFields<T extends KubeObject>(object: T): T {
  if (!object.metadata.managedFields) return object;
  const { managedFields: _fields, ...metadata } = object.metadata;
  return { ...object, metadata };
}

function sameVersion(left: KubeObject, right: KubeObject): boolean {
  return (
    left.metadata.uid === right.metadata.uid &&
    left.metadata.resourceVersion !== undefined &&
    left.metadata.resourceVersion === right.metadata.resourceVersion
  );
}
