import { expect, it } from 'vitest';
import { patternPrefixes } from '../../../../controllers/networking/ingress/request-path.ts';

it.each([
  ['/api(/private|/keys)', ['/api', '/api/']],
  ['/a|/c', ['/']],
  ['/a(b)|/c', ['/']],
  ['/a((b|c)d)|/e', ['/']],
  ['/a\\(|/c', ['/']],
  ['/a[(]|/c', ['/']],
  ['/a[](]|/c', ['/']],
])('the denied prefixes of the pattern %s cover all of its alternatives', (pattern, prefixes) => {
  expect(patternPrefixes(pattern, { isPathPrefix: false })).toEqual(prefixes);
});
