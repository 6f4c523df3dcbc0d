/**
 * Delivers an informer's changes to its handlers, except for quarantined objects. An object whose change made the
 * handlers hang or crash stays in the cache, but the handlers are not notified until it is released or deleted.
 *
 * Cluster-scoped objects, such as nodes, are never withheld. Their handlers examine the objects of all tenants, so
 * a tenant's object is the likelier cause of the failure.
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

  /** Calls `notify` with the version that the handlers saw last, unless the object is quarantined. */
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
   * Always calls `notify`, because the garbage collector must learn of every deletion. If updates of the object
   * were withheld, passes the version that the handlers saw last.
   */
  deliverDeletion(object: T, notify: (last: T) => void): void {
    const work = this.#workOf(object);
    const last = this.#withheld.get(work.key) ?? object;
    this.#withheld.delete(work.key);
    this.#guard.run(work, () => notify(last));
  }

  /**
   * Passes a cached object to a newly added handler, unless the object is quarantined. A standby process may have
   * cached the object before the leader recorded the failure. Once released, the object is delivered as an addition.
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
