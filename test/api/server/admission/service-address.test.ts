import { expect, it, vi } from 'vitest';
import { freeAddress } from '../../../../api/server/admission/service-address.ts';
import { CachedObject } from '../../../../api/server/objects/cached-object.ts';
import { KindCache } from '../../../../api/server/watch/kind-cache.ts';
import { parseRanges } from '../../../../lib/ip-address.ts';

it('allocating a cluster IP reads only the Services that changed since the last allocation', () => {
  const services = new KindCache(0);
  const put = (key: string, ...clusterIPs: string[]): void =>
    services.put(new CachedObject(key, 1, Buffer.from(JSON.stringify({ spec: { clusterIPs } }))));
  const backend = { cache: { kind: () => services }, random: { next: () => 0 } };
  const allocate = (): string => freeAddress(backend as never, parseRanges('10.1.0.0/24')[0]);
  put('a/web', '10.1.0.1');
  expect(allocate()).toBe('10.1.0.2');
  const reads = vi.spyOn(services.get('a/web')!, 'fact');
  put('b/web', 'fd00::1', '10.1.0.2');
  expect(allocate()).toBe('10.1.0.3');
  put('b/web', 'fd00::1');
  expect(allocate()).toBe('10.1.0.2');
  expect(reads).not.toHaveBeenCalled();
});
