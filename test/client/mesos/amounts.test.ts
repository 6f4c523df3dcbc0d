import { describe, expect, it } from 'vitest';
import { amountsOf, portsOf, scalarsOf } from '../../../client/mesos/amounts.ts';
import type { Resource } from '../../../client/mesos/messages.ts';

const scalar = (name: string, value: number): Resource => ({ name, type: 'SCALAR', scalar: { value } });

describe('Mesos resources', () => {
  it('are summed and converted to millicores, bytes and thousandths of a GPU', () => {
    const resources = [
      scalar('cpus', 0.2),
      scalar('cpus', 0.1),
      scalar('mem', 128),
      scalar('disk', 0.5),
      scalar('gpus', 2),
    ];
    expect(amountsOf(resources)).toEqual({
      cpu: 300,
      memory: 128 * 1024 ** 2,
      'ephemeral-storage': 512 * 1024,
      'gantry.dev/gpu-milli': 2000,
    });
  });

  it('are built from free capacity, omitting amounts that round to zero', () => {
    const free = { cpu: 2750, memory: 1024 ** 3 + 5, 'ephemeral-storage': 1000, pods: 10 };
    expect(scalarsOf(free)).toEqual([scalar('cpus', 2.75), scalar('mem', 1024)]);
  });

  it('list ports as sorted ranges', () => {
    const ports = (begin: number, end: number): Resource => ({
      name: 'ports',
      type: 'RANGES',
      ranges: { range: [{ begin, end }] },
    });
    expect(portsOf([ports(31_005, 31_009), scalar('cpus', 1), ports(31_000, 31_001)])).toEqual([
      { begin: 31_000, end: 31_001 },
      { begin: 31_005, end: 31_009 },
    ]);
  });
});
