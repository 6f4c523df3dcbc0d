/** Chooses the resources of a builder and the size of the cache, so that they fit a namespace. Pure functions. */
import type { LimitRange, ResourceQuota } from '../../../api/kinds/resources.ts';
import {
  milliCpu,
  type ResourceAmounts,
  type ResourceList,
  resourceAmounts,
  resourceList,
} from '../../../api/meta/quantity.ts';

export interface NamespaceLimits {
  quotas: readonly ResourceQuota[];
  ranges: readonly LimitRange[];
}

const wantedRequests = resourceAmounts({ cpu: '100m', memory: '256Mi' });
/** The limits for a namespace that demands some. In other namespaces, a builder has none. */
const wantedLimits = resourceAmounts({ cpu: '2', memory: '4Gi' });
export const minCacheBytes = 512 * 1024 ** 2;
const wantedCacheBytes = 100 * 1024 ** 3;

export function builderResources({
  quotas,
  ranges,
}: NamespaceLimits): Record<'requests' | 'limits', ResourceList> {
  const items = ranges
    .flatMap(({ spec }) => spec?.limits ?? [])
    .filter(({ type }) => type === 'Container' || type === 'Pod');
  const [requests, limits]: [ResourceAmounts, ResourceAmounts] = [{}, {}];
  for (const name of ['cpu', 'memory']) {
    const amounts = (field: 'min' | 'max' | 'default'): number[] =>
      items.flatMap((item) => resourceAmounts(item[field])[name] ?? []);
    const ratios = items.flatMap(({ maxLimitRequestRatio }) => maxLimitRequestRatio?.[name] ?? []);
    const ratio = Math.min(...ratios.map(milliCpu)) / 1000;
    const least = Math.max(wantedRequests[name]!, ...amounts('min'));
    const room = roomFor(quotas, `limits.${name}`);
    const most = Math.min(Math.max(room, least), ...amounts('max'));
    if (Math.min(most, ratio, ...amounts('default')) === Infinity) {
      requests[name] = least;
      continue;
    }
    const limit = Math.min(most, Math.max(wantedLimits[name]!, least, ...amounts('default')));
    limits[name] = limit;
    requests[name] = Math.min(limit, Math.max(least, Math.ceil(limit / ratio)));
  }
  return { requests: resourceList(requests), limits: resourceList(limits) };
}

/** Returns how far the cache may grow. At least half of the remaining storage quota is left for other data. */
export function cacheBytes({ quotas }: NamespaceLimits, storageClass: string): number {
  const names = ['requests.storage', `${storageClass}.storageclass.storage.k8s.io/requests.storage`];
  const half = Math.min(...names.map((name) => roomFor(quotas, name))) / 2;
  return Math.max(1, Math.floor(Math.min(wantedCacheBytes, half) / minCacheBytes)) * minCacheBytes;
}

/** Returns Infinity if no quota limits the resource. */
function roomFor(quotas: readonly ResourceQuota[], quotaName: string): number {
  const resource = quotaName.split('.').at(-1)!;
  const amountOf = (list: ResourceList = {}): number | undefined =>
    list[quotaName] === undefined ? undefined : resourceAmounts({ [resource]: list[quotaName] })[resource];
  return Math.min(
    ...quotas.map(({ spec, status }) => (amountOf(spec?.hard) ?? Infinity) - (amountOf(status?.used) ?? 0)),
  );
}
