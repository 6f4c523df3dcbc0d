import { expect, test } from 'vitest';
import { RecentMap } from '../../lib/recent-map.ts';

test.each([
  [3, [1]],
  [128, [1, 2, 3]],
])('a full map of %i entries evicts those that were written longest ago', (size, evicted) => {
  const map = new RecentMap<number, true>(size);
  const keys = Array.from({ length: size }, (_, key) => key);
  const missing = () => keys.filter((key) => !map.get(key));
  for (const key of [...keys, 0]) map.set(key, true);
  expect(missing()).toEqual([]);
  map.set(size, true);
  expect([missing(), map.get(size)]).toEqual([evicted, true]);
});
