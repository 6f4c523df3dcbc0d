import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SizedCache } from '../../lib/sized-cache.ts';

test('a SizedCache stays within its size, and never returns a replaced or deleted value', async () => {
  const step = fc.record({ key: fc.nat(9), size: fc.option(fc.integer({ min: 1, max: 60 })) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 50, size: 'max' }), (steps) => {
      const map = new SizedCache<number, { size: number }>(100);
      const latest = new Map<number, { size: number } | undefined>();
      for (const { key, size } of steps) {
        const value = size === null ? undefined : { size };
        if (value) map.set(key, value, value.size);
        else map.delete(key);
        latest.set(key, value);
        expect(map.get(key)).toBe(value && value.size <= 50 ? value : undefined);
        const kept = [...latest].filter(([each]) => map.get(each));
        expect(kept.every(([each, last]) => map.get(each) === last)).toBe(true);
        expect(kept.reduce((sum, [, last]) => sum + last!.size, 0)).toBeLessThanOrEqual(100);
      }
    }),
  );
});
