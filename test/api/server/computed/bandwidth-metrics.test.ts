import { expect, it } from 'vitest';
import { nodeMetrics } from '../../../../api/server/computed/metrics-objects.ts';

it('bandwidth usage has the same units as requests: bits for the network, bytes for the disk', () => {
  const node = {
    cpu: { time: '2030-01-01T00:00:00Z', usageNanoCores: 250_000_000, windowMs: 10_000 },
    memory: { workingSetBytes: 2 ** 20 },
    rates: { network: 1_250_000, disk: 20_000_000.4 },
  };
  expect(nodeMetrics({ name: 'n1' }, { node, pods: [] })?.['usage']).toEqual({
    cpu: '250m',
    memory: '1Mi',
    'gantry.dev/network-bandwidth': '10M',
    'gantry.dev/disk-bandwidth': '20M',
  });
});
