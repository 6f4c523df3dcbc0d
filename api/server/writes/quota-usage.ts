/**
 * Tracks the usage of each ResourceQuota incrementally from watch cache events, so that a write does not have
 * to recount the namespace. Tracking starts when a quota is first queried.
 */

import { names, systemNamespace } from '../../kinds/names.ts';
import { countNames, isMetered, usageIn } from '../../kinds/quotas/quota-usage.ts';
import type { ResourceQuota } from '../../kinds/quotas/resource-quota.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId } from '../objects/keys.ts';
import type { KindTable, ServedKind } from '../objects/kind-table.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

type Kind = ServedKind['kind'];

interface Counted {
  used: ResourceAmounts;
  end: () => void;
}

export class QuotaUsage {
  readonly #cache: WatchCache;
  readonly #kinds: KindTable;
  readonly #counted = new Map<string, Counted>();
  #isFollowing = false;
  /** Called when an object that a quota tracks is created, updated or deleted, or when tracking ends. */
  onChange: () => void = () => {};

  constructor(cache: WatchCache, kinds: KindTable) {
    this.#cache = cache;
    this.#kinds = kinds;
  }

  /** Returns a quota's usage at the cache's current revision. */
  of(quota: CachedObject): ResourceAmounts {
    this.#follow();
    const known = this.#counted.get(quota.key);
    if (known) return known.used;
    const counted = this.#count(quota);
    this.#counted.set(quota.key, counted);
    return counted.used;
  }

  #count(quota: CachedObject): Counted {
    const { namespace } = splitKey(quota.key);
    const parsed = quota.parse<ResourceQuota>();
    const used: ResourceAmounts = {};
    const ends = this.#kindsOf(parsed).map((kind) => {
      // This function computes how much of the quota one object uses. Define it once and reuse it for every
      // object and event. The watch cache memoizes results per function, so passing a new closure each time
      // would recompute them.
      const usage = (object: AnyObject): ResourceAmounts => usageIn(parsed, kind, object);
      // Also count Services in kube-system. The Service that exposes a Gateway is created there, but counts
      // against the quota of the Gateway's namespace.
      const namespaces = new Set([
        namespace,
        ...(kindId(kind) === kindId(names.Service) ? [systemNamespace] : []),
      ]);
      const objects = this.#cache.kind(kind);
      for (const each of namespaces)
        for (const object of objects.list({ namespace: each })) addAmounts(used, object.fact(usage));
      return objects.subscribe({
        onEvent: ({ type, object, previous }) => {
          if (!namespaces.has(splitKey(object.key).namespace)) return;
          if (previous) addAmounts(used, previous.fact(usage), -1);
          if (type !== 'DELETED') addAmounts(used, object.fact(usage));
          this.onChange();
        },
        onReset: () => this.#forget(quota.key),
      });
    });
    return {
      used,
      end: () => {
        for (const end of ends) end();
      },
    };
  }

  /**
   * Returns the kinds whose objects can count against the quota. Kinds that are only another view of a stored
   * kind, as Pod is of Task, are omitted.
   */
  #kindsOf({ spec }: ResourceQuota): Kind[] {
    const hard = Object.keys(spec?.hard ?? {});
    const stored = this.#kinds.all().flatMap(({ kind }) => (kind.namespaced && !kind.view ? [kind] : []));
    const counted = stored.filter(
      (kind) => isMetered(kind) || countNames(kind).some((name) => hard.includes(name)),
    );
    return [...new Map(counted.map((kind) => [kindId(kind), kind])).values()];
  }

  /** Discards a quota's tracked usage when its spec or the served kinds change, so that it is recounted. */
  #follow(): void {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    const forgetAll = (): void => {
      for (const key of [...this.#counted.keys()]) this.#forget(key);
    };
    this.#kinds.onChange(forgetAll);
    this.#cache.kind(names.ResourceQuota).subscribe({
      onEvent: ({ object, previous, type }) => {
        if (type === 'DELETED' || previous?.fact(generationOf) !== object.fact(generationOf))
          this.#forget(object.key);
      },
      onReset: forgetAll,
    });
  }

  #forget(key: string): void {
    this.#counted.get(key)?.end();
    // Nothing tracks the quota now, so ask for its status to be recounted.
    if (this.#counted.delete(key)) this.onChange();
  }
}

function generationOf({ metadata }: AnyObject): string {
  return `${metadata.uid} ${metadata.generation}`;
}
