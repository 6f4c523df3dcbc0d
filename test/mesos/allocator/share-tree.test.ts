import { describe, expect, it } from 'vitest';
import { ShareTree } from '../../../mesos/allocator/share-tree.ts';
import { amountsOf } from './allocator-fixture.ts';

/**
 * Matches one role in a test case. In `a 5/5, b*2 6/6 (3)`, role b has weight 2, uses 6 CPUs and 6 MiB, and
 * has received 3 offers.
 */
const entry = /^(\S+?)(?:\*(\S+))? (\S+)(?: \((\d+)\))?$/;

function orderOf(total: string, roles: string): string {
  const entries = roles.split(', ').map((text) => entry.exec(text)!);
  const weights = new Map(entries.map(([, role, weight = '1']) => [role, Number(weight)]));
  const tree = new ShareTree(amountsOf(total), (role) => weights.get(role) ?? 1);
  for (const [, role = '', , used = '', offers = '1'] of entries)
    if (used !== '-') tree.add({ framework: 'f', role, used: amountsOf(used), offers: Number(offers) });
  const order: string[] = [];
  tree.first(({ role }) => {
    order.push(role);
    return false;
  });
  return order.join(' ');
}

describe('roles are sorted by dominant share, as in the Mesos sorter', () => {
  it.each([
    ['100/100', 'a 5/5, b 6/6', 'a b'],
    ['100/100', 'a 5/5, b 6/6, c 1/1, d 3/1', 'c d a b'],
    ['100/100', 'b 2/2, c 1/1, d 3/1', 'c b d'],
    ['50/100', 'b 2/2, c 1/1, d 3/1, e 1/5', 'c b e d'],
    ['50/200', 'b 2/2, c 1/16, d 3/1, e 1/5, f 5/1', 'e b d c f'],
    ['10/100', 'a 2/1, b 1/2', 'b a'],
    ['100/10', 'a 2/1, b 1/2', 'a b'],
  ])('with a total of %s, sorts %s as %s', (total, roles, order) =>
    expect(orderOf(total, roles)).toBe(order),
  );

  it.each([
    ['a 5/5, b*2 6/6', 'b a'],
    ['a 5/5, b*2 6/6, c 4/4', 'b c a'],
    ['a 5/5, b*2 6/6, c 4/4, d*10 10/20', 'd b c a'],
    ['a 5/5, c 4/4, d*10 20/45', 'c d a'],
    ['a 5/5, c 4/4, d*10 20/45, e*0.1 1/1', 'c d a e'],
  ])('with weights, sorts %s as %s', (roles, order) => expect(orderOf('100/100', roles)).toBe(order));

  it.each([
    ['a 3/3, b 3/3, c 3/3 (3), d 3/3 (2), e 3/3', 'a b e d c'],
    ['a 3/3, b 3/3, c 0/0 (3), d 3/3 (2), e 3/3', 'c a b e d'],
    ['a 3/3 (2), b 3/3, c 3/3 (5), d 3/3 (2), e 3/3', 'b e a d c'],
  ])('with ties broken by offer count, sorts %s as %s', (roles, order) =>
    expect(orderOf('100/100', roles)).toBe(order),
  );
});

describe("child roles divide their parent's share, as in Mesos", () => {
  it.each([
    ['a 0/0, b/c 0/0, b/d 0/0', 'a b/c b/d'],
    ['a 6/6, b/c 0/0, b/d 0/0', 'b/c b/d a'],
    ['a 6/6, b/c 4/4, b/d 3/3', 'a b/d b/c'],
    ['a 8/8, b/c 4/4, b/d 3/3', 'b/d b/c a'],
    ['a 8/8, b/c 4/4, b/d 3/3, b/e/f 0/0', 'b/e/f b/d b/c a'],
    ['a 8/8, b/c 4/4, b/d 3/3, b/e/f 3.5/3.5', 'a b/d b/e/f b/c'],
    ['a 8/8, b/c 1/1, b/d 3/3, b/e/f 3.5/3.5', 'b/c b/d b/e/f a'],
    ['a/b 0/0, c 8/8, d 3/3, d/e 2/2', 'a/b d/e d c'],
    ['a/b 6/6, c 8/8, d 3/3, d/e 2/2', 'd/e d a/b c'],
    ['a 10/10, b 6/6, a/c 5/5', 'b a/c a'],
    ['b 6/6, a/c 5/5', 'a/c b'],
    ['a 10/10, b 6/6, a/c*0.2 5/5', 'b a a/c'],
    ['a*3 10/10, b 6/6, a/c*0.2 5/5', 'a a/c b'],
    ['a*3 10/10, b 6/6, a/c 5/5', 'a/c a b'],
    ['x/a 10/10, x/b 6/6, x 7/7, z 20/20', 'z x/b x x/a'],
    ['a*2 -, b*3 -, a/x 10/10, b/y 10/10', 'b/y a/x'],
    ['a*2 -, b*3 4/4, a/x 10/10, b/y 10/10, b/z 5/5', 'a/x b b/z b/y'],
    ['a*2 -, b*3 4/4, a/x 10/10, a/zz 2/2, b/y 10/10, b/z 5/5', 'a/zz a/x b b/z b/y'],
  ])('sorts %s as %s', (roles, order) => expect(orderOf('100/100', roles)).toBe(order));
});
