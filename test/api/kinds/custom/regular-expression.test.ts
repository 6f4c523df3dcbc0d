import { expect, it } from 'vitest';
import { CelBudget } from '../../../../api/kinds/custom/cel-budget.ts';
import { compileCel } from '../../../../api/kinds/custom/cel-program.ts';
import {
  compilePattern,
  patternSize,
  schemaPattern,
} from '../../../../api/kinds/custom/regular-expression.ts';

it.each([
  '^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$',
  '(ab){100}',
  '((a{10}){10}){10}',
  '[\\]{]{50}\\x{41}',
  'a|b|cd*',
])('the size of %s is estimated within a factor of three', (pattern) => {
  const ratio = patternSize(pattern) / compilePattern(pattern).programSize();
  expect(ratio).toBeGreaterThan(1 / 3);
  expect(ratio).toBeLessThan(3);
});

const matches = (text: string, pattern: string): unknown =>
  compileCel('text.matches(pattern)', { variables: { text: 'string', pattern: 'string' } }).run({
    text,
    pattern,
  });

it.each([
  ['repeat counts', '', 'a{1000}'.repeat(100)],
  ['wide ranges that ignore case', '', `(?i)${'[B-\\x{1e900}]'.repeat(20)}`],
  ['a large pattern on a long text', 'ab'.repeat(50_000), 'a[ab]{1000}\\d'],
])('CEL refuses %s', (_what, text, pattern) => {
  expect(() => matches(text, pattern)).toThrow(/too complex|cost limit/);
});

it('CEL matches an ordinary pattern on a long text', () => {
  expect(matches('a'.repeat(100_000), '^[a-z0-9]+$')).toBe(true);
});

it('compiling the patterns of an object counts against its budget', () => {
  const program = compileCel("patterns.all(p, !''.matches(p))", { variables: { patterns: 'list' } });
  const run = (count: number) =>
    program.run({ patterns: Array(count).fill('a{1000}') }, new CelBudget({ maxSteps: 100_000 }));
  expect(run(2)).toBe(true);
  expect(() => run(3)).toThrow('cost limit');
});

it("a schema's patterns give each long text its own result, also when it is checked again", () => {
  const [letters, digits] = [schemaPattern('^[a-z]*$'), schemaPattern('^[0-9]*$')];
  const texts = ['a'.repeat(20_000), `${'a'.repeat(19_999)}!`, '1'.repeat(20_000)];
  for (let round = 0; round < 2; round++) {
    expect(texts.map((text) => letters.test(text))).toEqual([true, false, false]);
    expect(texts.map((text) => digits.test(text))).toEqual([false, false, true]);
  }
});
