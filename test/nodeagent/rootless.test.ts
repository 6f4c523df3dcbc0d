import { expect, test } from 'vitest';
import { mappedIdCount } from '../../nodeagent/rootless.ts';

test.each([
  ['the machine', '         0          0 4294967295\n', 2 ** 32 - 1],
  ['a kernel without user namespaces', '', 2 ** 32 - 1],
  [
    'a user with subordinate IDs',
    '         1     100000      65536\n         0       1000          1\n',
    65_537,
  ],
  ['a namespace with a gap', '0 1000 1\n5 100000 10\n', 1],
])('the usable IDs of %s are counted', (_owner, map, count) => {
  expect(mappedIdCount(map)).toBe(count);
});
