import { expect, test } from 'vitest';
import { mergeRanges } from '../../api/kinds/networking/policies/address-block.ts';
import {
  canonicalAddress,
  isInRange,
  isLoopback,
  isNetwork,
  overlap,
  parseRange,
  parseRanges,
  rangeText,
} from '../../lib/ip-address.ts';

test.each(['localhost', 'localhost:5050', '127.0.0.1', '127.1.2.3:80', '::1', '[::1]', '[::1]:5050'])(
  '%s is a loopback host',
  (host) => expect(isLoopback(host)).toBe(true),
);

test.each(['127.example.org', '127.0.0.1.example.org', 'localhost.example.org', '::1:80', '10.0.0.1', ''])(
  '%j is not a loopback host',
  (host) => expect(isLoopback(host)).toBe(false),
);

test.each([
  ['10.0.0.7/8', true],
  ['2001:db8::/64', true],
  ['10.0.0.7', false],
  ['10.0.0.0/33', false],
  ['2001:db8::/129', false],
  ['2001:db8::/64/1', false],
])('isNetwork(%s) is %s', (text, isOne) => expect(isNetwork(text)).toBe(isOne));

test.each([
  ['10.0.0.1', '10.0.0.1'],
  ['fd00:0:0:0:0:0:0:1', 'fd00::1'],
  ['FD00::0001', 'fd00::1'],
  ['::ffff:10.0.0.1', '::ffff:a00:1'],
  ['2001:db8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
  ['::', '::'],
  ['web', 'web'],
  ['fe80::1%eth0', 'fe80::1%eth0'],
])('the canonical form of %s is %s', (text, canonical) => expect(canonicalAddress(text)).toBe(canonical));

test.each(['10.64.0.0/12', '0.0.0.0/0', '10.0.0.1/32', 'fd64::/48', '::/0', 'fd00::1/128'])(
  'the range %s survives parsing and formatting',
  (text) => expect(rangeText(parseRange(text))).toBe(text),
);

test('a range contains and overlaps only addresses of its own IP family', () => {
  const [all4, all6] = ['0.0.0.0/0', '::/0'].map(parseRange);
  expect(isInRange(all4!, '255.255.255.255')).toBe(true);
  expect(isInRange(all6!, 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff')).toBe(true);
  expect(isInRange(all6!, '0.0.0.0')).toBe(false);
  expect(isInRange(all4!, '::ffff:10.0.0.1')).toBe(false);
  expect(overlap(all4!, all6!)).toBe(false);
  expect(mergeRanges([all4!, all6!])).toHaveLength(2);
});

test('a dual-stack list has one valid range per IP family and keeps its order', () => {
  expect(parseRanges('fd96::/112, 10.96.0.0/16').map(rangeText)).toEqual(['fd96::/112', '10.96.0.0/16']);
  for (const wrong of ['10.0.0.0/8,10.96.0.0/16', '10.0.0.1/8', '10.0.0.0/8,', 'fd00::1/64'])
    expect(() => parseRanges(wrong)).toThrow();
});
