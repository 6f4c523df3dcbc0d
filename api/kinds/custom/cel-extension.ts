/**
 * The interfaces through which macros extend the CEL library (@marcbachmann/cel-js). The library ships no
 * type declarations for them.
 */
import type { Environment } from '@marcbachmann/cel-js';

export interface CelType {
  kind: string;
  valueType?: CelType;
}

/** A node of a parsed expression. */
export interface CelNode {
  op: string;
  args: unknown;
  /** The text of the whole expression. */
  input: string;
  setMeta(key: 'macro', macro: Macro): void;
  setMeta(key: 'evaluate', evaluate: (evaluator: Evaluator, node: CelNode, scope: Scope) => unknown): void;
}

/** The variables that are visible at a node. */
export interface Scope {
  forkWithVariable(name: string, type: CelType): Scope;
  setIterValue(value: unknown, evaluator: Evaluator): Scope;
}

interface Types {
  dynType: CelType;
  getType(name: string): CelType;
}

export interface Checker extends Types {
  check(node: CelNode, scope: Scope): CelType;
}

export interface Evaluator extends Types {
  run(node: CelNode, scope: Scope): unknown;
  debugTypeDeep(value: unknown): CelType;
  registry: {
    getListType(item: CelType): CelType;
    getOptionalType(value: CelType): CelType;
    getMapType(key: CelType, value: CelType): CelType;
    findBinaryOverload(op: '==', left: CelType, right: CelType): { handler(...operands: unknown[]): boolean };
  };
}

export interface Macro {
  async: false;
  typeCheck(checker: Checker, macro: Macro, scope: Scope): CelType;
  evaluate(evaluator: Evaluator, macro: Macro, scope: Scope): unknown;
}

/** What the parser passes to the function that expands a macro call. */
export interface MacroCall {
  methodName: string;
  receiver: CelNode;
  args: CelNode[];
}

/** Obtains the environment's evaluator through a dummy macro, because only macros and functions receive it. */
export function evaluatorOf(environment: Environment): Evaluator {
  const probe = environment.parse('0');
  (probe.ast as unknown as CelNode).setMeta('macro', {
    async: false,
    typeCheck: ({ dynType }) => dynType,
    evaluate: (evaluator) => evaluator,
  });
  return probe();
}

export function isCelNode(value: unknown): value is CelNode {
  return typeof value === 'object' && value !== null && 'op' in value;
}

export function variableName({ op, args }: CelNode): string {
  if (op !== 'id') throw new Error('argument must be a simple name');
  return args as string;
}

/** Throws unless the type is `dyn` or one of the kinds, such as `list`. */
export function requireKind(type: CelType, kinds: readonly string[], what: string): void {
  if (type.kind !== 'dyn' && !kinds.includes(type.kind))
    throw new Error(`${what} must be of type ${kinds.join(' or ')}, not ${type}`);
}

/** Returns the entries of a CEL map. Throws for any other value. */
export function entriesOf(value: unknown): [key: unknown, value: unknown][] {
  if (value instanceof Map) return [...value];
  const isMap =
    typeof value === 'object' &&
    value !== null &&
    [null, Object.prototype].includes(Object.getPrototypeOf(value));
  if (!isMap) throw new Error('no such overload: expected a map');
  return Object.entries(value);
}

/** Returns a CEL map. It is an object if all keys are strings, like the maps in API objects. */
export function mapOf(entries: Iterable<readonly [unknown, unknown]>): object {
  const map = new Map(entries);
  const hasStringKeys = [...map.keys()].every((key) => typeof key === 'string' && key !== 'constructor');
  return hasStringKeys
    ? Object.assign(Object.create(null), Object.fromEntries(map as Map<string, unknown>))
    : map;
}
