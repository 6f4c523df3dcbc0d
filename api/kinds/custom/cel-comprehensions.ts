/**
 * CEL's comprehensions with two variables, such as `labels.all(key, value, …)`. The variables are the index
 * and item of a list, or the key and value of a map.
 */
import type { Environment } from '@marcbachmann/cel-js';
import { entriesOf, type Macro, type MacroCall, mapOf, requireKind, variableName } from './cel-extension.ts';

/** One iteration that passed the filter: its key, and a function that evaluates the macro's last argument for it. */
type Step = [key: unknown, evaluate: () => unknown];

interface Comprehension {
  result: 'bool' | 'list' | 'map';
  combine(steps: Step[]): unknown;
}

const existsOne: Comprehension = {
  result: 'bool',
  combine: (steps) => steps.filter(([, evaluate]) => asBool(evaluate())).length === 1,
};

const comprehensions: Readonly<Record<string, Comprehension>> = {
  all: { result: 'bool', combine: (steps) => !someStepIs(false, steps) },
  exists: { result: 'bool', combine: (steps) => someStepIs(true, steps) },
  existsOne,
  exists_one: existsOne,
  transformList: { result: 'list', combine: (steps) => steps.map(([, evaluate]) => evaluate()) },
  transformMap: {
    result: 'map',
    combine: (steps) => mapOf(steps.map(([key, evaluate]) => [key, evaluate()])),
  },
  transformMapEntry: { result: 'map', combine: merged },
};

/** The names of all macros that loop over a list or a map, with one variable or two. */
export const loopNames: ReadonlySet<string> = new Set(['map', 'filter', ...Object.keys(comprehensions)]);

export function twoVariableComprehensions(environment: Environment): void {
  for (const [name, comprehension] of Object.entries(comprehensions)) {
    const expand = (call: MacroCall): Macro => macroOf(call, comprehension);
    environment.registerFunction(`list.${name}(ast, ast, ast): ${comprehension.result}`, expand);
    if (comprehension.result !== 'bool')
      environment.registerFunction(`list.${name}(ast, ast, ast, ast): ${comprehension.result}`, expand);
  }
}

function macroOf({ methodName, receiver, args }: MacroCall, { result, combine }: Comprehension): Macro {
  const [keyName = '', valueName = ''] = args.slice(0, 2).map(variableName);
  if (keyName === valueName) throw new Error(`duplicate variable name: ${keyName}`);
  const body = args.at(-1)!;
  const filter = args.length === 4 ? args[2] : undefined;
  return {
    async: false,
    typeCheck: (checker, _macro, scope) => {
      const { dynType } = checker;
      requireKind(checker.check(receiver, scope), ['list', 'map'], `the range of ${methodName}()`);
      const inner = scope.forkWithVariable(keyName, dynType).forkWithVariable(valueName, dynType);
      const condition = result === 'bool' ? body : filter;
      checker.check(body, inner);
      if (condition && ![dynType, checker.getType('bool')].includes(checker.check(condition, inner)))
        throw new Error(`the condition of ${methodName}() must be of type bool`);
      return checker.getType(result);
    },
    evaluate: (evaluator, _macro, scope) => {
      const range = evaluator.run(receiver, scope);
      const entries = Array.isArray(range) ? range.map((item, at) => [BigInt(at), item]) : entriesOf(range);
      const keyScope = scope.forkWithVariable(keyName, evaluator.dynType);
      const inner = keyScope.forkWithVariable(valueName, evaluator.dynType);
      const steps: Step[] = [];
      for (const [key, value] of entries) {
        const run = (node: typeof body): unknown => {
          keyScope.setIterValue(key, evaluator);
          return evaluator.run(node, inner.setIterValue(value, evaluator));
        };
        if (!filter || asBool(run(filter))) steps.push([key, () => run(body)]);
      }
      return combine(steps);
    },
  };
}

/** Reports whether a step evaluates to `wanted`. As with `&&` and `||`, an error is thrown only if none does. */
function someStepIs(wanted: boolean, steps: Step[]): boolean {
  let failure: unknown;
  for (const [, evaluate] of steps) {
    try {
      if (asBool(evaluate()) === wanted) return true;
    } catch (error) {
      failure ??= error;
    }
  }
  if (failure) throw failure;
  return false;
}

function merged(steps: Step[]): object {
  const all = new Map<unknown, unknown>();
  for (const [key, value] of steps.flatMap(([, evaluate]) => entriesOf(evaluate()))) {
    if (all.has(key)) throw new Error(`insert failed: key ${key} already exists`);
    all.set(key, value);
  }
  return mapOf(all);
}

function asBool(value: unknown): boolean {
  if (typeof value !== 'boolean') throw new Error('no such overload: expected a bool');
  return value;
}
