/** Tests how a worker combines its own writes with the write backlogs that the primary process sends. */
import { expect, it } from 'vitest';
import { StorageLimits } from '../../../../api/server/writes/storage-limits.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

it('a worker keeps counting a write that the primary has not heard of yet', () => {
  const limits = new StorageLimits({ clock: new VirtualClock() } as never);
  for (const namespace of ['new', 'behind', 'ahead']) limits.chargeNamespace(namespace, 5 * 1024 ** 2);
  limits.adopt(Object.entries({ behind: 1000, ahead: 9000 }));
  expect(Object.fromEntries(limits.backlogs)).toEqual({ new: 5000, behind: 5000, ahead: 9000 });
});
