/** Tracks the total size of the objects in each namespace, using watch cache events. */
import { names } from '../../kinds/names.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId } from '../objects/keys.ts';
import type { KindCache } from './kind-cache.ts';

const eventKind = kindId(names.Event);

export class NamespaceSizes {
  readonly #objects = new Map<string, number>();
  readonly #events = new Map<string, number>();

  /** Returns the total size of a namespace's objects, excluding Events. */
  objectBytes(namespace: string): number {
    return this.#objects.get(namespace) ?? 0;
  }

  eventBytes(namespace: string): number {
    return this.#events.get(namespace) ?? 0;
  }

  /** Starts adding the sizes of a kind's objects to the namespace totals. Call it while the kind's cache is empty. */
  follow(id: string, cache: KindCache): void {
    const sizes = id === eventKind ? this.#events : this.#objects;
    cache.subscribe({
      onEvent: ({ type, object, previous }) =>
        add(sizes, object, (type === 'DELETED' ? 0 : object.bytes.length) - (previous?.bytes.length ?? 0)),
      onReset: () => {
        for (const object of cache.list()) add(sizes, object, object.bytes.length);
      },
    });
  }

  /** Resets all totals to zero. Call it before the watch cache is refilled, which counts every object again. */
  clear(): void {
    this.#objects.clear();
    this.#events.clear();
  }
}

function add(sizes: Map<string, number>, { key }: CachedObject, bytes: number): void {
  const slash = key.indexOf('/');
  if (slash < 0) return;
  const namespace = key.slice(0, slash);
  const total = (sizes.get(namespace) ?? 0) + bytes;
  if (total === 0) sizes.delete(namespace);
  else sizes.set(namespace, total);
}
