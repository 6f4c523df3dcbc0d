import { expect, it } from 'vitest';
import { csvText } from '../../lib/csv-text.ts';

it('text stays one cell and never becomes a formula, and numbers stay numbers', () => {
  expect(
    csvText([
      ['=1+1', '-1+1', '@a\nb', 'a,"b"', 'a;=1'],
      [-2, '-0.5', 'web'],
    ]),
  ).toBe(`"'=1+1","'-1+1","'@a\nb","a,""b""","a;=1"\n-2,-0.5,web\n`);
});
