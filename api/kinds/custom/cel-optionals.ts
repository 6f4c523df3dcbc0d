/** The functions and macros on CEL's optional values that the CEL library lacks. */
import { type Environment, Optional } from '@marcbachmann/cel-js';
import { Duration, UnsignedInt } from '@marcbachmann/cel-js/evaluator';
import { type Evaluator, type Macro, type MacroCall, requireKind, variableName } from './cel-extension.ts';

export function optionals(environment: Environment): void {
  environment
    .registerFunction('list.first(): optional<dyn>', (list: unknown[]) => Optional.of(list[0]))
    .registerFunction('list.last(): optional<dyn>', (list: unknown[]) => Optional.of(list.at(-1)))
    .registerFunction('list.unwrapOpt(): list', presentValues)
    .registerFunction('OptionalNamespace.unwrap(list): list', (_namespace: unknown, list: unknown[]) =>
      presentValues(list),
    )
    .registerFunction(
      'OptionalNamespace.ofNonZeroValue(dyn): optional<dyn>',
      (_namespace: unknown, value: unknown) => (isZero(value) ? Optional.none() : Optional.of(value)),
    )
    .registerFunction('optional.optMap(ast, ast): optional<dyn>', (call: MacroCall) =>
      mapping(call, (value) => Optional.of(value)),
    )
    .registerFunction('optional.optFlatMap(ast, ast): optional<dyn>', (call: MacroCall) =>
      mapping(call, asOptional),
    )
    .registerOperator('optional<A> == optional<A>', areEqual as (left: unknown, right: unknown) => boolean);
}

export function asOptional(value: unknown): Optional {
  if (!(value instanceof Optional)) throw new Error('no such overload: expected an optional value');
  return value;
}

export function presentValues(list: readonly unknown[]): unknown[] {
  return list
    .map(asOptional)
    .filter((each) => each.hasValue())
    .map((each) => each.value());
}

/** Compares the values as lists of at most one item, because the library exposes no other deep comparison. */
function areEqual(left: Optional, right: Optional, node: unknown, evaluator: Evaluator): boolean {
  const list = evaluator.getType('list');
  const equality = evaluator.registry.findBinaryOverload('==', list, list);
  return equality.handler(presentValues([left]), presentValues([right]), node, evaluator);
}

function isZero(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return !value && !Number.isNaN(value);
  if (value instanceof Duration || value instanceof UnsignedInt) return Number(value) === 0;
  if (value instanceof Map) return value.size === 0;
  if (Array.isArray(value) || value instanceof Uint8Array) return value.length === 0;
  return [null, Object.prototype].includes(Object.getPrototypeOf(value)) && Object.keys(value).length === 0;
}

function mapping({ methodName, receiver, args }: MacroCall, wrap: (value: unknown) => Optional): Macro {
  const [name, body] = [variableName(args[0]!), args[1]!];
  return {
    async: false,
    typeCheck: (checker, _macro, scope) => {
      requireKind(checker.check(receiver, scope), ['optional'], `the receiver of ${methodName}()`);
      checker.check(body, scope.forkWithVariable(name, checker.dynType));
      return checker.getType('optional');
    },
    evaluate: (evaluator, _macro, scope) => {
      const given = asOptional(evaluator.run(receiver, scope));
      if (!given.hasValue()) return given;
      const inner = scope.forkWithVariable(name, evaluator.dynType).setIterValue(given.value(), evaluator);
      return wrap(evaluator.run(body, inner));
    },
  };
}
