/**
 * Limits the network configuration of a namespace. Controllers, proxies and node agents compute it for all
 * namespaces together, and it grows with the product of several lists, so a limit on each object or on stored
 * bytes would not bound that work (docs/security/tenant-limits.md).
 *
 * Invariant: a write that does not raise an object's count is admitted.
 */

import type { Clock } from '../../../lib/clock.ts';
import { RecentMap } from '../../../lib/recent-map.ts';
import { type KindNames, kindsWith, names } from '../../kinds/names.ts';
import type { HTTPRoute, Ingress, NetworkPolicy, Service } from '../../kinds/resources.ts';
import { isRoute } from '../../kinds/traits.ts';
import { type AnyObject, keyOf } from '../../meta/object-meta.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

interface Total {
  kinds: readonly KindNames[];
  /** The field that an error names. */
  field: string;
  what: string;
  max: number;
  countOf: (object: AnyObject) => number;
}

const totals: readonly Total[] = [
  {
    kinds: [names.Ingress],
    field: 'spec.rules',
    what: 'Ingress entries',
    max: 20_000,
    countOf: ingressEntries,
  },
  {
    kinds: kindsWith(isRoute),
    field: 'spec.rules',
    what: 'route entries (parents × host names × matches, plus backends)',
    max: 20_000,
    countOf: routeEntries,
  },
  { kinds: [names.Gateway], field: 'spec.listeners', what: 'listeners', max: 1000, countOf: listeners },
  {
    kinds: [names.NetworkPolicy],
    field: 'spec',
    what: 'network policy rules and peer selectors',
    max: 5000,
    countOf: policyRules,
  },
  {
    kinds: [names.NetworkPolicy],
    field: 'spec',
    what: 'address ranges and ports in network policies',
    max: 50_000,
    countOf: policyRanges,
  },
  { kinds: [names.Service], field: 'spec.ports', what: 'Service ports', max: 10_000, countOf: servicePorts },
];

/** How long an admitted write is counted toward the limit while it has not reached the cache. */
const pendingMs = 5000;

/** The counts of a namespace's cached objects, by kind and key. */
interface Tally {
  /** The change counter of each kind's cache that the counts reflect. */
  changes: number[];
  counts: Map<string, number>;
  sum: number;
}

export class NamespaceTotals {
  readonly #tallies = new RecentMap<string, Tally>(100);
  readonly #cache: Pick<WatchCache, 'kind'>;
  readonly #clock: Clock;
  /** The counts of recently admitted objects, so that concurrent writes cannot exceed a limit together. */
  #pending: { total: Total; namespace: string; id: string; count: number; untilMs: number }[] = [];

  constructor(cache: Pick<WatchCache, 'kind'>, clock: Clock) {
    this.#cache = cache;
    this.#clock = clock;
  }

  /** Throws ApiError Forbidden if the write would take the object's namespace over a limit. */
  admit(kind: KindNames, write: { object: AnyObject; old: AnyObject | undefined; dryRun: boolean }): void {
    const { object, old, dryRun } = write;
    const { namespace = '', name } = object.metadata;
    const raised = totals
      .filter(({ kinds }) => kinds.some((each) => kindId(each) === kindId(kind)))
      .map((total) => ({
        total,
        namespace,
        id: `${kind.kind}/${keyOf(object)}`,
        count: total.countOf(object),
      }))
      .filter(({ total, count }) => count > (old ? total.countOf(old) : 0));
    for (const { total, id, count } of raised) {
      const stored = this.#storedIn(total, namespace);
      const admitted = this.#pendingIn(total, namespace, stored).set(id, count);
      const all = stored.sum + sum([...admitted], ([each, to]) => to - (stored.counts.get(each) ?? 0));
      if (all <= total.max) continue;
      const why = `${total.field}: this object has ${count} ${total.what}, which brings the namespace to ${all}; the limit is ${total.max}. Remove some, or use another namespace`;
      throw forbiddenWrite(kind, name, { why });
    }
    const untilMs = this.#clock.monotonicMs() + pendingMs;
    if (!dryRun) this.#pending.push(...raised.map((each) => ({ ...each, untilMs })));
  }

  /** Counts only the objects that have changed since the last call, if the cache still knows them. */
  #storedIn(total: Total, namespace: string): Tally {
    const caches = total.kinds.map((kind) => this.#cache.kind(kind));
    const known = this.#tallies.get(`${namespace}/${total.what}`);
    const changed = known?.changes.map((changes, at) => caches[at]!.keysChangedAfter(changes));
    const tally: Tally =
      known && changed?.every(Boolean) ? known : { changes: [], counts: new Map(), sum: 0 };
    for (const [at, cache] of caches.entries()) {
      const keys = (tally === known && changed?.[at]) || [...cache.list({ namespace })].map(({ key }) => key);
      for (const key of keys) {
        if (!key.startsWith(`${namespace}/`)) continue;
        const [id, count] = [`${total.kinds[at]!.kind}/${key}`, cache.get(key)?.fact(total.countOf) ?? 0];
        tally.sum += count - (tally.counts.get(id) ?? 0);
        if (count > 0) tally.counts.set(id, count);
        else tally.counts.delete(id);
      }
      tally.changes[at] = cache.changes;
    }
    this.#tallies.set(`${namespace}/${total.what}`, tally);
    return tally;
  }

  /** Returns the admitted counts that are higher than the stored ones. */
  #pendingIn(total: Total, namespace: string, stored: Tally): Map<string, number> {
    const counts = new Map<string, number>();
    const nowMs = this.#clock.monotonicMs();
    this.#pending = this.#pending.filter((pending) => {
      if (pending.untilMs <= nowMs) return false;
      if (pending.total !== total || pending.namespace !== namespace) return true;
      if ((counts.get(pending.id) ?? stored.counts.get(pending.id) ?? 0) >= pending.count) return false;
      counts.set(pending.id, pending.count);
      return true;
    });
    return counts;
  }
}

function sum<T>(items: readonly T[] | undefined, countOf: (item: T) => number): number {
  return (items ?? []).reduce((all, item) => all + countOf(item), 0);
}

/** A long path counts as several entries. So does a regex with a repeat count, which may need 1,000 instructions. */
function pathEntries(path = ''): number {
  return 1 + Math.floor(path.length / 100) + (/\{\d/.test(path) ? 50 : 0);
}

function ingressEntries(object: AnyObject): number {
  const { rules, tls } = (object as Ingress).spec ?? {};
  const ofRules = sum(rules, ({ http }) => 1 + sum(http?.paths, ({ path }) => pathEntries(path)));
  // A TLS entry without hosts applies to the hosts of all rules.
  return Math.max(1, ofRules + sum(tls, ({ hosts }) => hosts?.length || (rules?.length ?? 1)));
}

function routeEntries(object: AnyObject): number {
  const { parentRefs, hostnames, rules } = (object as HTTPRoute).spec;
  const matches = sum(rules, (rule) => sum(rule.matches, ({ path }) => pathEntries(path?.value)) || 1);
  const backends = sum(rules, ({ backendRefs }) => backendRefs?.length ?? 0);
  return (parentRefs?.length || 1) * (hostnames?.length || 1) * (matches || 1) + backends;
}

function listeners({ spec }: AnyObject): number {
  return (spec?.['listeners'] as unknown[] | undefined)?.length ?? 0;
}

interface PolicyRule {
  ports: readonly { port?: unknown }[];
  peers: readonly { ipBlock?: { except?: readonly string[] } }[];
  isEgress: boolean;
}

function rulesOf(object: AnyObject): PolicyRule[] {
  const { ingress = [], egress = [] } = (object as NetworkPolicy).spec ?? {};
  return [
    ...ingress.map(({ ports = [], from = [] }) => ({ ports, peers: from, isEgress: false })),
    ...egress.map(({ ports = [], to = [] }) => ({ ports, peers: to, isEgress: true })),
  ];
}

/** In an egress rule, each named port needs its own group of addresses for each selector. */
function policyRules(object: AnyObject): number {
  const count = sum(rulesOf(object), ({ ports, peers, isEgress }) => {
    const named = isEgress ? ports.filter(({ port }) => typeof port === 'string').length : 0;
    return Math.max(1, peers.filter(({ ipBlock }) => !ipBlock).length) * (1 + named);
  });
  return Math.max(1, count);
}

/** A node agent writes a rule's ports once for each of its selectors. */
function policyRanges(object: AnyObject): number {
  return sum(rulesOf(object), ({ ports, peers }) => {
    const ranges = sum(peers, ({ ipBlock }) => (ipBlock ? 1 + (ipBlock.except?.length ?? 0) : 0));
    return ranges + ports.length * Math.max(1, peers.filter(({ ipBlock }) => !ipBlock).length);
  });
}

function servicePorts(object: AnyObject): number {
  return (object as Service).spec?.ports?.length || 1;
}
