import { expect, it } from 'vitest';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { measureMounts } from '../../../../nodeagent/stats/limits/file-systems.ts';

it("measures a process's mounts, and no path that is not one of them", async () => {
  const mounts = ['/dev/shm/', '/dev/fd', '/missing'].map((path) => ({ path, pid: process.pid }));
  const [uses] = await measureMounts([mounts], { rootDirectory: '/', clock });
  expect(uses).toMatchObject([{ path: '/dev/shm/', medium: 'Memory' }]);
  expect(uses?.[0]?.space?.capacityBytes).toBeGreaterThan(0);
});
