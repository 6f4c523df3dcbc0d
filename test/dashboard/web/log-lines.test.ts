/** Tests how the dashboard buffers the end of a log. */
import { expect, test } from 'vitest';
import { type LogEnd, withText } from '../../../dashboard/web/logs/log-lines.ts';

const after = (...texts: string[]): LogEnd => texts.reduce(withText, { lines: [], rest: '' });

test('the log buffer joins chunks into lines and keeps the last 5,000', () => {
  expect(after('one\ntw', 'o\n', 'thr')).toEqual({ lines: ['one', 'two'], rest: 'thr' });
  const { lines } = after('line\n'.repeat(4000), 'line\n'.repeat(4000), 'last\n');
  expect([lines.length, lines.at(-1)]).toEqual([5000, 'last']);
});

test('the log buffer splits an unterminated line at 10,000 characters', () => {
  const { lines, rest } = after(...Array.from({ length: 100 }, () => 'progress 1%\r'.repeat(1000)));
  expect(rest.length).toBeLessThanOrEqual(10_000);
  expect(Math.max(...lines.map(({ length }) => length))).toBe(10_000);
  expect([...lines, rest].join('')).toBe('progress 1%\r'.repeat(100_000));
});
