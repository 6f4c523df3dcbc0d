/**
 * Delivers an informer's changes under the quarantine. An object whose change made the handlers hang or crash stays
 * in the cache, but the handlers hear of it only once it is released or deleted.
 *
 * Objects outside of namespaces, such as nodes, are never withheld. Their handlers examine the objects of all
 * tenants, and one of those is the likely cause.
 */
import type { Resource } from '../../api/kinds/resources.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Work, WorkGuard } from './work-guard.ts';

const worker = 'watch handlers';

export class GuardedDelivery<T extends KubeObject> {
  readonly #guard: WorkGuard;
  readonly #resource: Resource<T>;
  readonly #redeliver: (key: string) => void;
  /** The keys of the withheld objects, and the version of each that the handlers saw last, if any. */
  readonly #withheld = new Map<string, T | undefined>();

  /** `redeliver` must call `deliver` again for the cached object with that key. */
  constructor(guard: WorkGuard, resource: Resource<T>, redeliver: (key: string) => void) {
    this.#guard = guard;
    this.#resource = resource;
    this.#redeliver = redeliver;
  }

  /** Calls `notify` with the version that the handlers saw last, unless the object is held. */
  deliver(object: T, old: T | undefined, notify: (old: T | undefined) => void): void {
    const work = this.#workOf(object);
    const { key } = work;
    const seen = this.#withheld.has(key) ? this.#withheld.get(key) : old;
    if (this.#isHeld(work)) {
      this.#withheld.set(key, seen);
      return;
    }
    this.#withheld.delete(key);
    this.#guard.run(work, () => notify(seen));
  }

  /**
   * Always calls `notify`, because the garbage collector must learn of every deletion. If a later version was
   * withheld, passes the one that the handlers saw last.
   */
  deliverDeletion(object: T, notify: (last: T) => void): void {
    const work = this.#workOf(object);
    const last = this.#withheld.get(work.key) ?? object;
    this.#withheld.delete(work.key);
    this.#guard.run(work, () => notify(last));
  }

  /**
   * Calls `notify` for a new handler, unless the object is held. A standby process can have cached the object before
   * the leader recorded its failure. A held object is delivered as a new one when it is released.
   */
  replay(object: T, notify: () => void): void {
    const work = this.#workOf(object);
    if (this.#withheld.has(work.key) || this.#isHeld(work)) this.#withheld.set(work.key, undefined);
    else this.#guard.run(work, notify);
  }

  #isHeld(work: Work): boolean {
    return this.#guard.holds(work, () => {
      if (this.#withheld.has(work.key)) this.#redeliver(work.key);
    });
  }

  #workOf(object: T): Work {
    return { worker, resource: this.#resource, key: keyOf(object), object };
  }
}
