/** Helpers that wait for real servers without fixed sleeps. */

import type { Revision, Store } from '../../../api/store/store.ts';
import { systemClock } from '../../../lib/clock.ts';

/** Resolves when the key exists. */
export function untilExists(from: Store, key: string): Promise<void> {
  return new Promise((resolve, reject) => {
    void from.list('').then(({ revision }) => {
      const watch = from.watch(key, revision, {
        onEvents: () => {
          watch.cancel();
          resolve();
        },
        onError: reject,
      });
    }, reject);
  });
}

/** Retries `attempt` every 20 ms until it succeeds. */
export async function eventually<T>(attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch {
      await new Promise((resolve) => systemClock.after(20, () => resolve(undefined)));
    }
  }
}

/** Wraps a store so that failed `get` calls are retried. This is safe because reads have no side effects. */
export function withReadRetries(inner: Store): Store {
  return new Proxy(inner, {
    get(target, name) {
      if (name === 'get') return (key: string) => eventually(() => target.get(key));
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/**
 * Returns the revisions that are missing or duplicated in `seen`, among the `count` revisions starting at
 * `first`.
 */
export function missingOrDuplicateRevisions(
  seen: readonly Revision[],
  first: Revision,
  count: number,
): Revision[] {
  const times = new Map<Revision, number>();
  for (const revision of seen) times.set(revision, (times.get(revision) ?? 0) + 1);
  return Array.from({ length: count }, (_, at) => first + at).filter((at) => times.get(at) !== 1);
}
