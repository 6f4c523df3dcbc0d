/**
 * Tracks the writes of a runtime's controllers until their watch events reach the caches. A reconcile waits for the
 * writes that concern it, because it would otherwise repeat them or fail with a conflict (design 0089).
 *
 * Invariant: only watches change a cache, so this state affects only timing.
 */
import type { Resource } from '../api/kinds/resources.ts';
import { type KubeObject, keyOf } from '../api/meta/object-meta.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { deleteFromGroup, getOrCreate } from '../lib/maps.ts';
import type { Client, ObjectKey, Write } from './client.ts';
import type { Informer } from './informer.ts';

/** Limits every wait, because an event never arrives if the store has been restored from a backup. */
export const maxCacheWaitMs = 2000;

type Kind = Pick<KubeObject, 'apiVersion' | 'kind'>;

interface Target {
  resource: Resource<KubeObject>;
  key: Partial<ObjectKey> | undefined;
  isDeletion?: boolean;
}

interface Pending {
  informer: Informer<KubeObject>;
  key: string;
  /** Identifies the controller and the key whose reconcile sent the write. */
  writer: string;
  /** For a deletion, the UID of the object that was cached when the request was sent. */
  deletedUid: string | undefined;
  /** The highest resourceVersion of the object that the informer has shown, even if it is deleted by now. */
  seenVersion: number;
  /** Unset until the response arrives. A deletion has no version. */
  response?: { version: number };
  timer?: Timer;
}

const kindId = ({ apiVersion, kind }: Kind): string => `${apiVersion}/${kind}`;
const versionOf = (object: Partial<KubeObject> | undefined): number =>
  Number(object?.metadata?.resourceVersion) || 0;

export const objectTopic = (kind: Kind, key: string): string => `${kindId(kind)} ${key}`;

/** Lists each write under two topics: its writer, and the `objectTopic` of its object. */
export class PendingWrites {
  readonly #clock: Clock;
  readonly #informers = new Map<string, Informer<KubeObject>>();
  readonly #topics = new Map<string, Set<Pending>>();
  readonly #waiters = new Map<string, Set<() => void>>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Writes to a kind are tracked only if its informer has been added. */
  add(informer: Informer<KubeObject>): void {
    this.#informers.set(kindId(informer.resource), informer);
    informer.onChange(({ object }) => {
      if (this.#topics.size === 0) return;
      for (const pending of this.#topics.get(objectTopic(informer.resource, keyOf(object))) ?? []) {
        pending.seenVersion = Math.max(pending.seenVersion, versionOf(object));
        if (isCached(pending)) this.#remove(pending);
      }
    });
  }

  has(topic: string): boolean {
    return this.#topics.has(topic);
  }

  /** Calls `waiter` once, when the last write of the topic is no longer pending. */
  whenCached(topic: string, waiter: () => void): void {
    getOrCreate(this.#waiters, topic, () => new Set()).add(waiter);
  }

  /** Returns a client whose writes are tracked. `client` must be a plain object, as `interceptClient` returns. */
  tracking(client: Client, writer: string): Client {
    const track = <R>(
      sent: Promise<R>,
      targets: Target[],
      { dryRun }: { dryRun?: unknown } = {},
    ): Promise<R> => (dryRun ? sent : this.#track(sent, targets, writer));
    const whole = (resource: Resource<KubeObject>, object: unknown): Target[] => [
      { resource, key: (object as Partial<KubeObject>).metadata },
    ];
    return {
      ...client,
      create: (kind, draft, options) =>
        track(client.create(kind, draft, options), whole(kind, draft), options),
      update: (kind, object, options) =>
        track(client.update(kind, object, options), whole(kind, object), options),
      updateStatus: (kind, object, options) =>
        track(client.updateStatus(kind, object, options), whole(kind, object), options),
      patch: (resource, key, patch, options) =>
        track(client.patch(resource, key, patch, options), [{ resource, key }], options),
      delete: (resource, key, options) =>
        track(client.delete(resource, key, options), [{ resource, key, isDeletion: true }], options),
      transact: (writes, options) => track(client.transact(writes, options), writes.map(targetOf), options),
    };
  }

  stop(): void {
    this.#isStopped = true;
    for (const writes of this.#topics.values()) for (const pending of writes) this.#remove(pending);
  }

  async #track<R>(sent: Promise<R>, targets: readonly Target[], writer: string): Promise<R> {
    const writes = targets.map((target) => this.#insert(target, writer));
    try {
      const result = await sent;
      const objects = (Array.isArray(result) ? result : [result]) as (Partial<KubeObject> | undefined)[];
      for (const [at, target] of targets.entries()) {
        // If the server chose the name or the namespace, only the response has it.
        const pending = writes[at] ?? this.#insert({ ...target, key: objects[at]?.metadata }, writer);
        if (pending) this.#acknowledge(pending, target.isDeletion ? 0 : versionOf(objects[at]));
      }
      return result;
    } catch (error) {
      for (const pending of writes) if (pending) this.#remove(pending);
      throw error;
    }
  }

  #insert(
    { resource, key: { namespace, name } = {}, isDeletion }: Target,
    writer: string,
  ): Pending | undefined {
    const informer = this.#informers.get(kindId(resource));
    if (!informer?.hasSynced || !name || (resource.namespaced && !namespace)) return undefined;
    const key = resource.namespaced ? `${namespace}/${name}` : name;
    const cached = informer.cache.get(key);
    const deletedUid = isDeletion ? cached?.metadata.uid : undefined;
    const pending = { informer, key, writer, deletedUid, seenVersion: versionOf(cached) };
    for (const topic of topicsOf(pending)) getOrCreate(this.#topics, topic, () => new Set()).add(pending);
    return pending;
  }

  #acknowledge(pending: Pending, version: number): void {
    pending.response = { version };
    if (this.#isStopped || isCached(pending)) this.#remove(pending);
    else pending.timer = this.#clock.after(maxCacheWaitMs, () => this.#remove(pending));
  }

  #remove(pending: Pending): void {
    pending.timer?.cancel();
    for (const topic of topicsOf(pending)) {
      deleteFromGroup(this.#topics, topic, pending);
      if (this.#topics.has(topic)) continue;
      const waiters = this.#waiters.get(topic) ?? [];
      this.#waiters.delete(topic);
      for (const waiter of waiters) waiter();
    }
  }
}

function topicsOf({ writer, informer, key }: Pending): string[] {
  return [writer, objectTopic(informer.resource, key)];
}

function isCached({ informer, key, response, seenVersion, deletedUid }: Pending): boolean {
  if (!response) return false;
  // One revision can have several events, so only a later one proves that the watch has passed the write.
  if (deletedUid === undefined)
    return seenVersion >= response.version || Number(informer.resourceVersion) > response.version;
  const { uid, deletionTimestamp } = informer.cache.get(key)?.metadata ?? {};
  return uid !== deletedUid || deletionTimestamp !== undefined;
}

function targetOf(write: Write): Target {
  const { resource } = write;
  if (write.verb === 'create') return { resource, key: write.draft.metadata as Partial<ObjectKey> };
  if (write.verb === 'update') return { resource, key: write.object.metadata };
  return { resource, key: write.key, isDeletion: write.verb === 'delete' };
}
