import { expect, it } from 'vitest';
import { JsonMemo, Memo } from '../../lib/memo.ts';

it('Memo computes each result once and holds no more entries than its capacity', () => {
  const memo = new Memo<number, string>(2);
  const asked: number[] = [];
  const of = (key: number): string =>
    memo.get(key, (input) => {
      asked.push(input);
      return `#${input}`;
    });
  expect([1, 1, 2, 2, 3, 3, 1].map(of)).toEqual(['#1', '#1', '#2', '#2', '#3', '#3', '#1']);
  expect(asked).toEqual([1, 2, 3, 1]);
});

it('JsonMemo treats equal JSON values as one key and does not cache large values', () => {
  const memo = new JsonMemo<number>(10);
  let asked = 0;
  const of = (value: object): number => memo.get(value, () => ++asked);
  expect([{ a: 1, b: undefined }, { a: 1 }, { a: 2 }, { a: 1 }].map(of)).toEqual([1, 1, 2, 1]);
  const large = { text: 'x'.repeat(20_000) };
  expect([large, large].map(of)).toEqual([3, 4]);
});
