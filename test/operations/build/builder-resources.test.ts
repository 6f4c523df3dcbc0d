import { expect, it } from 'vitest';
import {
  builderResources,
  cacheBytes,
  type NamespaceLimits,
} from '../../../operations/build/cluster/builder-resources.ts';

function limitsOf({ hard = {}, used = {}, range = {} }): NamespaceLimits {
  const ranges = [{ spec: { limits: [{ type: 'Container', ...range }] } }];
  return { quotas: [{ spec: { hard }, status: { used } }], ranges } as unknown as NamespaceLimits;
}

it.each([
  [{}, '256Mi', undefined],
  [{ hard: { 'limits.memory': '16Gi' } }, '256Mi', '4Gi'],
  [{ hard: { 'limits.memory': '2Gi' }, used: { 'limits.memory': '1Gi' } }, '256Mi', '1Gi'],
  [{ hard: { 'limits.memory': '2Gi' }, used: { 'limits.memory': '2Gi' } }, '256Mi', '256Mi'],
  [{ range: { default: { memory: '64Mi' } } }, '256Mi', '4Gi'],
  [{ range: { default: { memory: '8Gi' } } }, '256Mi', '8Gi'],
  [{ range: { max: { memory: '128Mi' } } }, '128Mi', '128Mi'],
  [{ range: { min: { memory: '1Gi' } } }, '1Gi', undefined],
  [{ range: { maxLimitRequestRatio: { memory: '2' } } }, '2Gi', '4Gi'],
])('in a namespace with %j, a builder requests %s with the limit %s', (namespace, request, limit) => {
  const { requests, limits } = builderResources(limitsOf(namespace));
  expect([requests, limits['memory']]).toEqual([{ cpu: '100m', memory: request }, limit]);
});

it.each([
  [{}, 100],
  [{ 'requests.storage': '5Gi' }, 2.5],
  [{ 'local.storageclass.storage.k8s.io/requests.storage': '600Mi' }, 0.5],
])('with the quota %j, the cache grows to %d GiB', (hard, gibibytes) => {
  expect(cacheBytes(limitsOf({ hard }), 'local')).toBe(gibibytes * 1024 ** 3);
});
