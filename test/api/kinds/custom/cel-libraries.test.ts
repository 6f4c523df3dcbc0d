import { expect, it } from 'vitest';
import { optionalOf } from '../../../../api/kinds/custom/cel-program.ts';
import { ruleCauses, ruleChecker, sizeOf } from '../../../../api/kinds/custom/validation-rules.ts';
import { compilationErrors, evaluationErrors, properties, self, trueExpressions } from './cel-expressions.ts';

const schemaWith = (rule: string) => ({
  type: 'object' as const,
  properties,
  'x-kubernetes-validations': [{ rule }],
});
const failures = (rule: string, value: object = self) =>
  ruleChecker(schemaWith(rule))?.(value, undefined).map(({ message }) => message);

it.each(trueExpressions)('%s is true', (rule) => {
  expect(failures(rule)).toEqual([]);
});

it.each(evaluationErrors)('%s cannot be evaluated', (rule) => {
  expect(failures(rule)).toEqual([expect.stringContaining('could not be evaluated')]);
});

it.each(compilationErrors)('%s does not compile', (rule) => {
  expect(ruleCauses(schemaWith(rule), '')).toMatchObject([
    { message: expect.stringContaining('compilation failed') },
  ]);
});

const list = Array(3000).fill(1);

it.each([
  ['self.list.all(i, v, self.list.existsOne(j, w, v == w))', { list }],
  ['self.list.transformList(i, v, self.list.transformMap(j, w, v)).size() > 0', { list }],
  ['self.list.transformMapEntry(i, v, self.map).all(k, true)', { list }],
  ["self.s.findAll('').all(a, self.s.findAll('').all(b, a == b))", { s: 'a'.repeat(3000) }],
  [`self.?list${'.optMap(x, x + x)'.repeat(40)}.hasValue()`, { list: [1] }],
  [`[[1]]${'.transformList(i, x, x + x)'.repeat(40)}.size() > 0`, {}],
])('the cost limit covers %s', (rule, value) => {
  expect(failures(rule, value)).toEqual([expect.stringContaining('would take too long')]);
});

it('strings.quote and findAll have bounded results', () => {
  const quoted = `${'strings.quote('.repeat(40)}self.s${')'.repeat(40)} != ''`;
  expect(failures(quoted)).toEqual([expect.stringContaining('strings.quote() is too long')]);
  expect(failures("self.s.findAll('a').size() > 0", { s: 'a'.repeat(10_000) })).toEqual([
    expect.stringContaining('too many matches'),
  ]);
});

it('the size of a value includes what is inside optional values and maps with integer keys', () => {
  expect(sizeOf(optionalOf(new Map([[0n, list]])))).toEqual({ members: 3000, text: 0 });
});
