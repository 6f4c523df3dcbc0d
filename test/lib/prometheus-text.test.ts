import { expect, it } from 'vitest';
import { metric } from '../../lib/prometheus-text.ts';

it('writes a family with its help text and escaped labels', () => {
  const labels = { text: 'a"b\\c\n', port: 80, owner: undefined };
  expect(
    metric(
      'up',
      'gauge',
      [
        [labels, 1],
        [{}, 0],
      ],
      'Is up.',
    ),
  ).toBe('# HELP up Is up.\n# TYPE up gauge\nup{text="a\\"b\\\\c\\n",port="80",owner=""} 1\nup 0\n');
});

it('omits a family without values', () => {
  expect(metric('up', 'gauge', [[{}, undefined]])).toBe('');
});
