import { expect, it } from 'vitest';
import { CelBudget } from '../../../../api/kinds/custom/cel-budget.ts';
import { compileCel } from '../../../../api/kinds/custom/cel-program.ts';
import type { ValidationRule } from '../../../../api/kinds/custom/custom-schema.ts';
import { ruleChecker, sizeOf } from '../../../../api/kinds/custom/validation-rules.ts';

const self = { list: Array(200).fill(1n), text: 'a'.repeat(10_000), map: { a: 1n } };

/** Evaluates with 100,000 steps left, so that an expression reaches the limit quickly. */
function run(expression: string): unknown {
  const budget = new CelBudget();
  budget.spend(9_900_000);
  return compileCel(expression, { variables: { self: 'dyn' } }).run({ self }, budget);
}

/** A list that takes little memory, but has 2^22 items in all. */
const nested = `[1]${'.map(x, [x, x])'.repeat(22)}`;

it.each([
  ['lists that double', `[[1]]${'.map(x, x + x)'.repeat(22)}.size() > 0`],
  ['strings that double', `['a']${'.map(x, x + x)'.repeat(22)}.size() > 0`],
  ['variables that double', `cel.bind(x, [1], ${'cel.bind(x, x + x, '.repeat(22)}x.size()${')'.repeat(23)}`],
  ['functions that double', `${'bytes('.repeat(22)}'a'${').hex()'.repeat(22)}`],
  ['a comparison of nested lists', `${nested} == ${nested}`],
  ['a search in nested lists', `${nested}[0] in ${nested}`],
  ['a function of nested lists', `sets.contains(${nested}, [1])`],
  ['nested lists as a key', `{dyn(${nested}): 1}`],
  ['nested lists as an index', `self.map[${nested}]`],
  ['loops', 'self.list.all(a, self.list.all(b, self.list.all(c, true)))'],
  ['a function of a long string in a loop', "self.list.all(a, !self.text.contains('b'))"],
  ['a long pattern on a long text', 'self.text.matches(self.text)'],
  ['a long pattern in a function call', 'matches(self.text, self.text)'],
  ['a search for a long pattern', 'self.text.findAll(self.text, 1)'],
  ['an error that || would absorb', `${nested} == ${nested} || true`],
])('the budget stops %s', (_name, expression) => {
  expect(() => run(expression)).toThrow('actual cost limit exceeded');
});

it.each([
  'self.list.all(a, self.list.size() > 0 && self.list[0] == a)',
  "self.list.all(a, self != null && self.text != '' && 'text' in self)",
  "self.list.all(a, self.?text.orValue('') != 'b')",
])('large operands cost nothing in %s, which does not read them', (expression) => {
  expect(run(expression)).toBe(true);
});

it('a short pattern on a long text stays within the budget, also when it is repeated', () => {
  expect(run("[1, 2, 3].all(a, self.text.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$'))")).toBe(true);
});

it('join has a bounded result', () => {
  expect(run("['a', 'b'].join('-') + ['c', 'd'].join() + [].join('-')")).toBe('a-bcd');
  expect(() => run("self.text.split('').join(self.text)")).toThrow('the result of join() is too long');
});

const doubling = `['a']${'.map(x, x + x)'.repeat(26)}[0]`;
const messagesOf = (...rules: ValidationRule[]) =>
  ruleChecker({ type: 'object', 'x-kubernetes-validations': rules })?.({}, undefined).map(
    ({ message }) => message,
  );

it('a rule whose values outgrow the estimate is refused', () => {
  expect(messagesOf({ rule: `${doubling} != ''` })).toEqual([expect.stringContaining('would take too long')]);
});

it("messageExpression uses the object's budget, and message replaces it when that runs out", () => {
  expect(
    messagesOf({ rule: 'false', message: 'plain', messageExpression: doubling }, { rule: 'false' }),
  ).toEqual(['plain']);
});

it('a value that contains itself has a size', () => {
  const variables: Record<string, unknown> = {};
  variables['all'] = [variables, variables, 'a'];
  expect(sizeOf(variables)).toEqual({ members: 3, text: 1 });
});

it.each([
  ['errors that are absorbed', 'self.list.all(a, [1, 2, 3, 4, 5, 6].all(b, a / 0 > 0 || true))'],
  ['time zones', "self.list.all(a, timestamp(a).getHours('Europe/Berlin') >= 0)"],
  ['a long duration', "duration(self.text.replace('a', '1')) > duration('1s')"],
  ['a search for a long text', "(self.text + self.text).lastIndexOf(self.text + 'b')"],
])('the budget charges for %s', (_name, expression) => {
  expect(() => run(expression)).toThrow('actual cost limit exceeded');
});

it('a type that doubles with each link does not grow', () => {
  expect(compileCel(`[1]${'.map(x, {x: x})'.repeat(100)}`, { variables: {} }).type.length).toBeLessThan(100);
});

it('has() may select from the result of another has()', () => {
  expect(run("has([{'a': 1}][has([{}][0].b) ? 1 : 0].a) && !has([{}][0].a)")).toBe(true);
});
