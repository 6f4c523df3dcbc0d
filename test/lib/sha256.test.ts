/** Stored names are derived from these results, so they must be the same in every release. */
import { expect, it } from 'vitest';
import { sortedJson } from '../../lib/json.ts';
import { sha256Hex } from '../../lib/sha256.ts';

it('a short hash is the start of the SHA-256 digest', () => {
  expect(sha256Hex('abc')).toBe('ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad');
  expect(sha256Hex('abc', 10)).toBe('ba7816bf8f');
});

it('the JSON that is hashed has integer keys first, and other keys in code unit order', () => {
  const value = { b: [{ y: 1, x: undefined }], a: null, B: 2, 10: 3, 9: 4 };
  expect(sortedJson(value)).toBe('{"9":4,"10":3,"B":2,"a":null,"b":[{"y":1}]}');
});
