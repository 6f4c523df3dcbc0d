import { expect, it } from 'vitest';
import { diskBytesIn } from '../../../nodeagent/cgroup/cgroups-v2.ts';
import { bytesThrough } from '../../../nodeagent/stats/network-usage.ts';
import { UsageWindow } from '../../../nodeagent/stats/usage-window.ts';

it('network usage sums received and sent bytes, excluding loopback and veth interfaces', () => {
  const table = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:  700 1 0 0 0 0 0 0 700 1 0 0 0 0 0 0
  eth0: 1000 9 0 0 0 0 0 0 234 5 0 0 0 0 0 0
vethab:  500 9 0 0 0 0 0 0 500 5 0 0 0 0 0 0
`;
  expect(bytesThrough(table)).toBe(1234);
});

it('disk usage sums all disks', () => {
  const stat =
    '254:0 rbytes=100 wbytes=20 rios=1 wios=1 dbytes=9 dios=0\n8:0 rbytes=3 wbytes=0 rios=1 wios=0\n';
  expect(diskBytesIn(stat)).toBe(123);
});

it('a rate needs two samples of the same counter', () => {
  const rest = { throttledPeriods: 0, memoryBytes: 0, workingSetBytes: 0, rssBytes: 0, pids: 0, oomKills: 0 };
  const window = new UsageWindow(0);
  const sample = (monotonicMs: number, diskBytes: number, networkBytes?: number): void => {
    const counted = { diskBytes, ...(networkBytes === undefined ? {} : { networkBytes }) };
    window.add({ monotonicMs, atMs: monotonicMs, usage: { cpuNanos: monotonicMs, ...rest, ...counted } });
  };
  sample(1000, 5000);
  expect(window.latest?.rates).toEqual({});
  sample(3000, 9000, 100);
  expect(window.latest?.rates).toEqual({ disk: 2000 });
  sample(4000, 9000, 300);
  expect(window.latest?.rates).toEqual({ disk: 0, network: 200 });
});
