/** Tests query parameter values as written by clients in Go, Python, Java, Ruby and JavaScript. */
import { describe, expect, test } from 'vitest';
import { countOf, durationMsOf, flagOf, numberOf } from '../../../api/meta/query-values.ts';
import { reasonOf } from '../../reason-of.ts';

const query = (text: string) => new URLSearchParams(text);

describe('a flag', () => {
  test.each(['x=true', 'x=True', 'x=TRUE', 'x=1', 'x=t', 'x=yes', 'x=', 'x'])('%j is true', (text) => {
    expect(flagOf(query(text), 'x')).toBe(true);
  });

  test.each(['x=false', 'x=False', 'x=FALSE', 'x=0', 'x=false&x=true', 'y=true'])('%j is false', (text) => {
    expect(flagOf(query(text), 'x')).toBe(false);
  });

  test('uses the default only if it is missing', () => {
    expect(flagOf(query('x=False'), 'x', true)).toBe(false);
    expect(flagOf(query(''), 'x', true)).toBe(true);
  });
});

describe('a number', () => {
  test.each([
    ['x=7', 7],
    ['x=007', 7],
    ['x=%2B7', 7],
    ['x=-7', -7],
    ['x=99999999999999', 99_999_999_999_999],
    ['x=', undefined],
    ['', undefined],
  ])('in %j is %j', (text, number) => {
    expect(numberOf(query(text), 'x')).toBe(number);
  });

  test.each(['0x7', '7.0', '7s', ' 7', '1_0', '1e3', '99999999999999999999'])('%j is rejected', (text) => {
    expect(reasonOf(() => numberOf(new URLSearchParams({ x: text }), 'x')).reason).toBe('BadRequest');
  });

  test('used as a count must not be negative', () => {
    expect(reasonOf(() => countOf(query('x=-1'), 'x')).message).toBe(
      'x: Invalid value: -1: must be at least 0',
    );
  });
});

describe('a duration', () => {
  test.each([
    ['32s', 32_000],
    ['1m30s', 90_000],
    ['1.5h', 5_400_000],
    ['250ms', 250],
    ['1µs', 0.001],
    ['-1s', -1000],
    ['0', 0],
    ['30', 30_000],
    ['', undefined],
  ])('of %j is %j ms', (text, durationMs) => {
    expect(durationMsOf(new URLSearchParams({ x: text }), 'x')).toBe(durationMs);
  });

  test.each(['soon', '1d', '1s2', '-', 's', '1..5s', '1'.repeat(16_000)])('of %j is rejected', (text) => {
    expect(reasonOf(() => durationMsOf(new URLSearchParams({ x: `${text}x` }), 'x')).reason).toBe(
      'BadRequest',
    );
  });
});
