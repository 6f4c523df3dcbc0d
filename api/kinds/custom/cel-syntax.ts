/**
 * Parses a CEL expression, including the syntax that the CEL library's parser rejects: `has()` on the result
 * of an index or a call, and optional elements in literals (`[?x]` and `{?key: x}`).
 */
import type { Environment } from '@marcbachmann/cel-js';
import { UnsignedInt } from '@marcbachmann/cel-js/evaluator';
import {
  type CelNode,
  type Evaluator,
  isCelNode,
  type Macro,
  mapOf,
  requireKind,
  type Scope,
} from './cel-extension.ts';
import { presentValues } from './cel-optionals.ts';

interface Place extends CelNode {
  start: number;
  end: number;
}

/**
 * The library accepts `has(x.y)` only if x is an identifier. A call such as `has(x[0].y)` is therefore
 * rewritten to bind `x[0]` to a variable first.
 */
export function parseCel(environment: Environment, expression: string): ReturnType<Environment['parse']> {
  const text = withMarkedElements(expression);
  let program = environment.parse(text);
  const calls = unnamedHasCalls(program.ast, []);
  if (calls.length > 0) program = environment.parse(withBoundOwners(text, calls));
  expandLiterals(program.ast);
  return program;
}

function unnamedHasCalls(value: unknown, found: Place[]): Place[] {
  if (Array.isArray(value)) for (const item of value) unnamedHasCalls(item, found);
  if (!isCelNode(value)) return found;
  const [name, given] = value.op === 'call' ? (value.args as [string, unknown[]]) : [];
  const isHas = name === 'has' && given?.length === 1;
  if (isHas && ['[]', '[?]', 'call', 'rcall'].includes(selectionIn(value)[1].op)) found.push(value as Place);
  return unnamedHasCalls(value.args, found);
}

/** Rewrites each `has(OWNER.field)` to bind OWNER to a variable. OWNER stays intact, as it may contain more calls. */
function withBoundOwners(text: string, calls: readonly Place[]): string {
  const edits = calls.flatMap((call, count) => {
    const [argument, owner] = selectionIn(call);
    const name = `selected_${count}`;
    return [
      { start: call.start, end: owner.start, by: `cel.bind(${name}, ` },
      { start: owner.end, end: call.end, by: `, has(${name}${text.slice(owner.end, argument.end)}))` },
    ];
  });
  let [result, position] = ['', 0];
  for (const { start, end, by } of edits.sort((left, right) => left.start - right.start)) {
    result += text.slice(position, start) + by;
    position = end;
  }
  return result + text.slice(position);
}

/**
 * Returns the argument of a `has` call, and that argument without its trailing field selections. For
 * `has(x[0].y.z)`, these are `x[0].y.z` and `x[0]`.
 */
function selectionIn({ args }: CelNode): [argument: Place, owner: Place] {
  const [, [argument]] = args as [string, [Place]];
  let owner = argument;
  while (owner.op === '.' || owner.op === '.?') [owner] = owner.args as [Place];
  return [argument, owner];
}

const marker = '__optional_element__';
/** A comment, a string literal, a word, or any other visible character. */
export const celToken =
  /\/\/.*|"""(?:\\.|[^\\])*?"""|'''(?:\\.|[^\\])*?'''|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|\S/g;

/**
 * Replaces the `?` of each optional element with the start of a conditional expression. Its last branch
 * extends over the whole element, so the parser finds the element's end.
 */
function withMarkedElements(expression: string): string {
  let [beforeLast, last] = ['', ''];
  return expression.replace(celToken, (text) => {
    if (text.startsWith('//')) return text;
    const followsOperand = beforeLast !== 'in' && /[\w"')\]}]$/.test(beforeLast);
    const startsElement = last === ',' || last === '{' || (last === '[' && !followsOperand);
    [beforeLast, last] = [last, text];
    return text === '?' && startsElement ? ` ${marker} ? 0 : ` : text;
  });
}

/** Returns the element that a marked node stands for, or undefined if the node is not marked. */
function markedElement({ op, args }: CelNode): CelNode | undefined {
  const [condition, , element] = op === '?:' ? (args as CelNode[]) : [];
  return condition?.op === 'id' && condition.args === marker ? element : undefined;
}

interface Element {
  key: CelNode | undefined;
  value: CelNode;
  isOptional: boolean;
}

function expandLiterals(node: unknown): void {
  if (Array.isArray(node)) for (const item of node) expandLiterals(item);
  if (!isCelNode(node)) return;
  if (node.op === 'id' && node.args === marker)
    throw new Error('"?" can mark an element only in a list or map literal');
  if (node.op === 'list' || node.op === 'map') {
    const elements = (node.args as (CelNode | [CelNode, CelNode])[]).map(elementOf);
    if (elements.some(({ isOptional }) => isOptional)) {
      node.args = elements.map(({ key, value }) => (key ? [key, value] : value));
      node.setMeta('macro', literalOf(node.op, elements));
    } else if (node.op === 'map') node.setMeta('evaluate', evaluateMap);
  }
  expandLiterals(node.args);
}

/** Evaluates a map literal. The library's version silently drops `__proto__`, `constructor` and `prototype` keys. */
function evaluateMap(evaluator: Evaluator, { args }: CelNode, scope: Scope): object {
  const keys = new Map<string, unknown>();
  return mapOf(
    (args as [CelNode, CelNode][]).map(([keyNode, valueNode]) => {
      const key = evaluator.run(keyNode, scope);
      if (typeof key === 'object' && !(key instanceof UnsignedInt))
        throw new Error('the key of a map must be a string, a number or a bool');
      const text = String(key);
      if (typeof (keys.get(text) ?? key) !== typeof key)
        throw new Error(`a map may not have the key ${text} with two types`);
      keys.set(text, key);
      return [text, evaluator.run(valueNode, scope)];
    }),
  );
}

function elementOf(given: CelNode | [CelNode, CelNode]): Element {
  const first = Array.isArray(given) ? given[0] : given;
  const marked = markedElement(first);
  const isOptional = marked !== undefined;
  return Array.isArray(given)
    ? { key: marked ?? first, value: given[1], isOptional }
    : { key: undefined, value: marked ?? first, isOptional };
}

function literalOf(type: 'list' | 'map', elements: readonly Element[]): Macro {
  return {
    async: false,
    typeCheck: (checker, _macro, scope) => {
      for (const { key, value, isOptional } of elements) {
        if (key) checker.check(key, scope);
        const valueType = checker.check(value, scope);
        if (isOptional) requireKind(valueType, ['optional'], 'an element that is marked with "?"');
      }
      return checker.getType(type);
    },
    evaluate: (evaluator, _macro, scope) => {
      const entries = elements.flatMap(({ key, value, isOptional }) => {
        const values = [evaluator.run(value, scope)];
        return (isOptional ? presentValues(values) : values).map(
          (each) => [key && evaluator.run(key, scope), each] as const,
        );
      });
      return type === 'map' ? mapOf(entries) : entries.map(([, value]) => value);
    },
  };
}
