import { expect, test } from 'vitest';
import { inheritedFromOwners, walkOwnership } from '../../../api/meta/owner-walk.ts';

test('a walk goes depth first, and visits each object of a cycle once', () => {
  const owners: Record<string, string[]> = { a: ['b', 'd'], b: ['c', 'a'], c: ['b'], d: ['c'] };
  expect([...walkOwnership('a', (name) => owners[name]!)]).toEqual(['a', 'b', 'c', 'd']);
});

test.for(['root', undefined])('each object of a long cycle is decided once if the answer is %s', (answer) => {
  const length = 30_000;
  let decisions = 0;
  const inherited = inheritedFromOwners(
    (at: number) => (at + 1) % length,
    (at) => {
      decisions++;
      return at === length - 1 ? answer : undefined;
    },
  );
  expect(new Set(Array.from({ length }, (_, at) => inherited(at)))).toEqual(new Set([answer]));
  expect(decisions).toBe(length);
});
