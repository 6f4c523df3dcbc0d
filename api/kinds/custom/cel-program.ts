/**
 * Compiles a CEL expression: checks its types, resolves its fields against the schema and bounds its cost.
 * Regular expressions use RE2, so matching takes linear time.
 *
 * Invariant: evaluation takes at most `costOf` steps for any input.
 */
import { Environment, Optional } from '@marcbachmann/cel-js';
import { authorizerLibrary } from './cel-authorizer.ts';
import { linearMatch, maxResultLength, registerLibraries } from './cel-libraries.ts';
import { celName } from './cel-values.ts';
import type { CustomSchema } from './custom-schema.ts';

export interface CelProgram {
  /** The variables that the expression references. */
  readonly names: ReadonlySet<string>;
  /** Returns the maximum number of evaluation steps for inputs of the given size. */
  costOf(size: ValueSize): number;
  /** Evaluates the expression. Throws on an evaluation error, such as accessing a missing field. */
  run(variables: Readonly<Record<string, unknown>>): unknown;
}

export interface CelCompileOptions {
  /** The variables available to the expression, with their types. */
  variables: Readonly<Record<string, 'dyn' | 'optional<dyn>' | 'Authorizer'>>;
  /** The schemas of the CEL variables, by variable name. Only variables with known fields have a schema. */
  schemas?: Readonly<Record<string, CustomSchema>>;
  /** The required result type. If unset, any type is accepted. */
  result?: 'bool' | 'string';
}

/**
 * The size of a CEL value, including everything nested in it. `members` is the length of the longest list or
 * map. `text` is the length of the longest string.
 */
export interface ValueSize {
  members: number;
  text: number;
}

const maxExpressionLength = 10_000;

/** Compiles a CEL expression. Throws an Error that describes the problem if it is invalid. */
export function compileCel(
  expression: string,
  { variables, schemas = {}, result }: CelCompileOptions,
): CelProgram {
  if (expression.length > maxExpressionLength)
    throw new Error(`may not be longer than ${maxExpressionLength} characters`);
  const environment = base();
  if (Object.values(variables).includes('Authorizer')) authorizerLibrary(environment);
  for (const [name, type] of Object.entries(variables)) environment.registerVariable(name, type);
  const program = parsed(environment, expression);
  const shape = readShape(program.ast, schemas);
  const checked = program.check();
  if (!checked.valid) throw checked.error ?? new Error('does not compile');
  if (result !== undefined && checked.type !== result && checked.type !== 'dyn')
    throw new Error(`must evaluate to ${result}, not ${checked.type}`);
  return { names: shape.names, costOf: (size) => costOf(shape, size), run: (values) => program(values) };
}

interface Place extends Node {
  start: number;
  end: number;
}

/**
 * Parses an expression, working around a limitation of the CEL library. The library accepts `has(x.y)` only
 * if x is an identifier. A call such as `has(x[0].y)` is therefore rewritten to bind `x[0]` to a variable
 * first.
 */
function parsed(environment: Environment, expression: string): ReturnType<Environment['parse']> {
  let text = expression;
  for (let count = 0; ; count++) {
    const program = environment.parse(text);
    const call = unnamedHas(program.ast);
    if (!call) return program;
    const [argument, owner] = selectionIn(call);
    const [name, from] = [`selected_${count}`, text.slice(owner.start, owner.end)];
    const made = `cel.bind(${name}, ${from}, has(${name}${text.slice(owner.end, argument.end)}))`;
    text = text.slice(0, call.start) + made + text.slice(call.end);
  }
}

function unnamedHas(value: unknown): Place | undefined {
  if (Array.isArray(value)) {
    for (const item of value) {
      const found = unnamedHas(item);
      if (found) return found;
    }
    return undefined;
  }
  if (!isNode(value)) return undefined;
  const isHas = value.op === 'call' && Array.isArray(value.args) && value.args[0] === 'has';
  return isHas && selectionIn(value)[1].op === '[]' ? (value as Place) : unnamedHas(value.args);
}

/**
 * Returns the argument of a `has` call, and that argument without its trailing field selections. For
 * `has(x[0].y.z)`, these are `x[0].y.z` and `x[0]`.
 */
function selectionIn({ args }: Node): [argument: Place, owner: Place] {
  const [, [argument]] = args as [string, [Place]];
  let owner = argument;
  while (owner.op === '.' || owner.op === '.?') [owner] = owner.args as [Place];
  return [argument, owner];
}

/** Wraps a value as a CEL `optional<dyn>`. */
export function optionalOf(value: unknown): unknown {
  return value === undefined ? Optional.none() : Optional.of(value);
}

/** Creates an environment with the standard CEL functions, optional types and the Kubernetes libraries. */
function base(): Environment {
  return registerLibraries(
    new Environment({
      unlistedVariablesAreDyn: false,
      enableOptionalTypes: true,
      homogeneousAggregateLiterals: false,
    }),
  );
}

const loops = new Set(['all', 'exists', 'exists_one', 'map', 'filter']);

interface Node {
  op: string;
  args: unknown;
}

interface Shape {
  nodes: number;
  /** The maximum nesting depth of loop macros such as `all` and `map`. */
  depth: number;
  /** The length of the longest list literal or map literal in the CEL expression. */
  literal: number;
  /**
   * The number of `+` operators in the expression. They affect its cost, because each concatenation can
   * produce a list or string longer than any in the input.
   */
  additions: number;
  /**
   * Whether the expression calls `split`. This affects the expression's cost, because `split` can produce a
   * list with one item for each character of a string.
   */
  splits: boolean;
  /**
   * Whether the expression calls `replace`, `join` or `format`. These functions can build a string that is
   * longer than any string passed to the expression, so the CEL cost estimate must assume the maximum string
   * length.
   */
  canGrowStrings: boolean;
  names: Set<string>;
}

type Schemas = NonNullable<CelCompileOptions['schemas']>;

function readShape(root: unknown, schemas: Schemas): Shape {
  const shape: Shape = {
    nodes: 0,
    depth: 0,
    literal: 0,
    additions: 0,
    splits: false,
    canGrowStrings: false,
    names: new Set(),
  };
  visit(root, 0, shape);
  resolve(root, schemas);
  return shape;
}

function isNode(value: unknown): value is Node {
  return typeof value === 'object' && value !== null && 'op' in value;
}

function visit(value: unknown, depth: number, shape: Shape): void {
  if (Array.isArray(value)) for (const item of value) visit(item, depth, shape);
  if (!isNode(value)) return;
  shape.nodes++;
  const { op, args } = value;
  if (op === 'id') shape.names.add(String(args));
  if (op === '+') shape.additions++;
  if ((op === 'list' || op === 'map') && Array.isArray(args))
    shape.literal = Math.max(shape.literal, args.length);
  if (op === 'rcall' && Array.isArray(args)) visitMethod(args, depth, shape);
  else visit(args, depth, shape);
}

function visitMethod(args: unknown[], depth: number, shape: Shape): void {
  const [name, receiver, given] = args;
  if (name === 'matches') args[0] = linearMatch;
  if (name === 'split') shape.splits = true;
  if (name === 'replace' || name === 'join' || name === 'format') shape.canGrowStrings = true;
  const inside = loops.has(String(name)) ? depth + 1 : depth;
  shape.depth = Math.max(shape.depth, inside);
  visit(receiver, depth, shape);
  visit(given, inside, shape);
}

function costOf(
  { nodes, depth, literal, additions, splits, canGrowStrings }: Shape,
  { members, text: given }: ValueSize,
): number {
  const text = canGrowStrings ? Math.max(given, maxResultLength) : given;
  const longest = Math.max(members, literal, splits ? text : 1, 1) * (additions + 1);
  return nodes * longest ** depth * (1 + (text * (additions + 1)) / 1024);
}

/**
 * Returns the schema of the value that a CEL expression refers to, or undefined if that schema is unknown.
 * Throws if the expression selects a field that is not defined in the schema.
 */
function resolve(value: unknown, schemas: Schemas): CustomSchema | undefined {
  if (Array.isArray(value)) for (const item of value) resolve(item, schemas);
  if (!isNode(value)) return undefined;
  const { op, args } = value;
  if (op === 'id') return Object.hasOwn(schemas, String(args)) ? schemas[String(args)] : undefined;
  if (op !== '.' || !Array.isArray(args)) {
    resolve(args, schemas);
    return undefined;
  }
  const owner = resolve(args[0], schemas);
  return owner && member(owner, String(args[1]));
}

function member(owner: CustomSchema, name: string): CustomSchema | undefined {
  const { properties, additionalProperties } = owner;
  if (typeof additionalProperties === 'object') return additionalProperties;
  if (!properties) return undefined;
  const found = Object.keys(properties).find((property) => celName(property) === name);
  if (found === undefined) throw new Error(`undefined field '${name}'`);
  return properties[found];
}
