import { expect, it } from 'vitest';
import { chooseRange, overlapWarnings } from '../../../cluster/local/address-ranges.ts';
import { parseRange } from '../../../lib/ip-address.ts';

const routes = (...ranges: string[]) => ranges.map((range) => ({ range: parseRange(range), device: 'tun0' }));
const choose = (...ranges: string[]) =>
  chooseRange({ pool: '10.200.0.0/22', bits: 24 }, 'dev', routes(...ranges));

it('a range avoids wider and narrower routes, also inside a route that covers the whole pool', () => {
  expect(choose('10.200.0.0/23', '10.200.3.7/32')).toBe('10.200.2.0/24');
  expect(choose('10.0.0.0/8', '10.200.2.0/23', '10.200.0.0/24')).toBe('10.200.1.0/24');
  expect(choose('10.200.0.0/23', '10.200.2.0/23')).toBe(choose());
});

it("a range is never that of another cluster's bridge", () => {
  expect(choose(...[0, 1, 2, 3].map((third) => `10.200.${third}.0/24`))).toBeUndefined();
});

it("a warning names the ranges that hide a network, but not the cluster's own routes", () => {
  const ranges = ['10.200.1.0/24', '10.88.0.0/16'];
  expect(overlapWarnings(ranges, 'gtry-1', routes('10.88.4.0/24', '192.168.1.0/24'))).toEqual([
    'tasks cannot reach hosts in 10.88.0.0/16 on tun0, because the cluster uses these addresses itself',
  ]);
  expect(overlapWarnings(ranges, 'tun0', routes('10.200.1.0/24'))).toEqual([]);
});
