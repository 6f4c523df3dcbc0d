import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { lineDiff } from '../../../lib/terminal/line-diff.ts';

const numbered = (count: number, word = 'line'): string[] =>
  Array.from({ length: count }, (_, at) => `${word} ${at}\n`);

test('a diff shows three lines of context around each change and omits the rest', () => {
  const before = numbered(20);
  const after = before.with(1, 'other\n').toSpliced(15, 1);
  expect(lineDiff(before.join(''), after.join(''))).toEqual([
    ' line 0',
    '-line 1',
    '+other',
    ' line 2',
    ' line 3',
    ' line 4',
    '…',
    ' line 12',
    ' line 13',
    ' line 14',
    '-line 15',
    ' line 16',
    ' line 17',
    ' line 18',
    '…',
  ]);
});

test('a diff reports a missing final newline', () => {
  expect(lineDiff('a\nb', 'a\nb\n')).toEqual([' a', '-b', '\\ No newline at end of file', '+b']);
});

test('both the old and the new text can be reconstructed from a diff', async () => {
  const text = fc
    .array(fc.constantFrom('a\n', 'b\n', 'c\n', '\n'), { maxLength: 4 })
    .map((lines) => lines.join(''));
  await fc.assert(
    fc.property(text, text, (before, after) => {
      fc.pre(before !== after);
      const without = (mark: string): string =>
        lineDiff(before, after)
          .filter((line) => !line.startsWith(mark))
          .map((line) => `${line.slice(1)}\n`)
          .join('');
      expect([without('+'), without('-')]).toEqual([before, after]);
    }),
  );
});

test('long texts with little in common are diffed quickly', () => {
  const [before, after] = [numbered(100_000), numbered(100_000, 'other')];
  expect(lineDiff(before.join(''), after.join(''))).toHaveLength(200_000);
});
