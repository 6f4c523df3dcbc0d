import { expect, it, vi } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { existingClaims, syncClaimOwners } from '../../../../controllers/workloads/job/claims.ts';

it.each([3, 100_000])('the claims of %i replicas are found with few lookups', (replicas) => {
  const volumeClaimTemplates = Array.from({ length: 100 }, (_, index) => ({
    metadata: { name: `v${index}` },
  }));
  const job = {
    metadata: { namespace: 'default', name: 'db' },
    spec: { type: 'Service', replicas, identity: { volumeClaimTemplates } },
    status: {},
  } as unknown as Job;
  const stored = ['v7-db-2', 'v0-db-0', 'v0-db-100000', 'v0-other-1', 'plain'].map((name) => ({
    metadata: { name },
  }));
  let lookups = 0;
  const get = (key: string) => {
    lookups++;
    return stored.find(({ metadata }) => key === `default/${metadata.name}`);
  };
  const cache = (() => ({ get, list: () => stored })) as unknown as ReconcileContext['cache'];
  expect(existingClaims(job, cache).map(({ claim }) => claim.metadata.name)).toEqual(['v0-db-0', 'v7-db-2']);
  expect(lookups).toBe(300);
});

it('does not write a claim that has an empty list of owners and needs none', async () => {
  const identity = {
    volumeClaimTemplates: [{ metadata: { name: 'v' } }],
    claimRetention: { whenDeleted: 'Retain' },
  };
  const job = { metadata: { name: 'db' }, spec: { type: 'Service', replicas: 1, identity }, status: {} };
  const cache = () => ({ get: () => ({ metadata: { name: 'v-db-0', ownerReferences: [] } }) });
  const update = vi.fn();
  await syncClaimOwners(job as never, { cache, client: { update } } as never);
  expect(update).not.toHaveBeenCalled();
});
