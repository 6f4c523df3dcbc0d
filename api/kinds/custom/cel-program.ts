/**
 * Compiles a CEL expression: checks its types, resolves its fields against the schema and bounds its cost.
 * Regular expressions use RE2, so matching takes linear time.
 *
 * Invariant: evaluation stops when it has used up its budget (cel-budget.ts).
 */
import { Environment, Optional } from '@marcbachmann/cel-js';
import { authorizerLibrary } from './cel-authorizer.ts';
import { CelBudget, meter } from './cel-budget.ts';
import { loopNames } from './cel-comprehensions.ts';
import { type CelNode, type CelType, evaluatorOf, isCelNode } from './cel-extension.ts';
import { boundedJoin, maxResultLength, registerLibraries } from './cel-libraries.ts';
import { registerPatchTypes, requirePatchType, withInitializersAsCalls } from './cel-patch-types.ts';
import { linearMatch } from './cel-regex.ts';
import { parseCel } from './cel-syntax.ts';
import { celName } from './cel-values.ts';
import type { CustomSchema } from './custom-schema.ts';

export interface CelProgram {
  /** The variables that the expression references. */
  readonly names: ReadonlySet<string>;
  /** The syntax tree. */
  readonly ast: unknown;
  /** The type of the result, or `dyn` if it is unknown. */
  readonly type: string;
  /** Estimates the number of evaluation steps for inputs of the given size. */
  costOf(size: ValueSize): number;
  /**
   * Evaluates the expression. Throws on an evaluation error, such as accessing a missing field, and if the
   * budget runs out. By default, the evaluation has a budget of its own.
   */
  run(variables: Readonly<Record<string, unknown>>, budget?: CelBudget): unknown;
}

type VariableType =
  'dyn' | 'optional<dyn>' | 'Authorizer' | 'string' | 'int' | 'double' | 'bool' | 'list' | 'map';

export interface CelCompileOptions {
  /** The variables available to the expression, with their types. */
  variables: Readonly<Record<string, VariableType>>;
  /** The schemas of the CEL variables, by variable name. Only variables with known fields have a schema. */
  schemas?: Readonly<Record<string, CustomSchema>>;
  /**
   * The required result type. If unset, any type is accepted. Only an expression that computes a patch may use the
   * types of cel-patch-types.ts.
   */
  result?: 'bool' | 'string' | 'Object' | 'list<JSONPatch>';
  /** Whether the result may be null instead. */
  allowsNull?: boolean;
  /** Registers further functions. `costOf` does not know their cost. */
  extend?: (environment: Environment) => void;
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
  { variables, schemas = {}, result, allowsNull, extend }: CelCompileOptions,
): CelProgram {
  if (expression.length > maxExpressionLength)
    throw new Error(`may not be longer than ${maxExpressionLength} characters`);
  const environment = base().clone();
  if (Object.values(variables).includes('Authorizer')) authorizerLibrary(environment);
  for (const [name, type] of Object.entries(variables)) environment.registerVariable(name, type);
  const isPatch = result === 'Object' || result === 'list<JSONPatch>';
  if (isPatch) registerPatchTypes(environment);
  extend?.(environment);
  limitTypeNesting(environment);
  const program = parseCel(environment, isPatch ? withInitializersAsCalls(expression) : expression);
  const shape = readShape(program.ast, schemas);
  const checked = program.check();
  if (!checked.valid) throw checked.error ?? new Error('does not compile');
  if (isPatch) requirePatchType(program.ast, result, checked.type);
  else if (result !== undefined && ![result, 'dyn', allowsNull && 'null'].includes(checked.type))
    throw new Error(`must evaluate to ${result}, not ${checked.type}`);
  const metered = meter(environment, program.ast);
  return {
    names: shape.names,
    ast: program.ast,
    type: checked.type ?? 'dyn',
    costOf: (size) => costOf(shape, size),
    run: (values, budget = new CelBudget()) => metered(budget, () => program(values)),
  };
}

/** Returns the syntax tree of an expression, without checking it. Throws an Error for a syntax error. */
export function syntaxTreeOf(expression: string): unknown {
  return parseCel(base(), expression).ast;
}

const maxTypeDepth = 3;

/**
 * Makes the environment treat deeply nested values as `dyn`. The library keeps every type and its name for as
 * long as the process runs, and each link of `.map(x, {x: x})` would double the length of a name.
 */
function limitTypeNesting(environment: Environment): void {
  const { registry, dynType } = evaluatorOf(environment);
  const depthOf = ({ valueType }: CelType): number => (valueType ? 1 + depthOf(valueType) : 0);
  const limited = (type: CelType): CelType => (depthOf(type) < maxTypeDepth ? type : dynType);
  const { getListType, getOptionalType, getMapType } = registry;
  registry.getListType = (item) => getListType.call(registry, limited(item));
  registry.getOptionalType = (value) => getOptionalType.call(registry, limited(value));
  registry.getMapType = (key, value) =>
    getMapType.call(
      registry,
      key.kind === 'primitive' || key.kind === 'param' ? key : dynType,
      limited(value),
    );
}

/** Wraps a value as a CEL `optional<dyn>`. */
export function optionalOf(value: unknown): unknown {
  return value === undefined ? Optional.none() : Optional.of(value);
}

let libraries: Environment | undefined;

/** Returns the environment with the standard CEL functions, optional types and the Kubernetes libraries. */
function base(): Environment {
  libraries ??= registerLibraries(
    new Environment({
      unlistedVariablesAreDyn: false,
      enableOptionalTypes: true,
      homogeneousAggregateLiterals: false,
    }),
  );
  return libraries;
}

const transformations = new Set([
  'optMap',
  'optFlatMap',
  'transformList',
  'transformMap',
  'transformMapEntry',
]);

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
   * The factor by which chained transformations can lengthen a list or string. In `x.optMap(y, y + y)`, each
   * link of the chain doubles it.
   */
  growth: number;
  /** The number of `transformMapEntry` calls that can produce several entries for each entry of their input. */
  merges: number;
  /**
   * Whether the expression calls `split` or `findAll`. This affects the expression's cost, because they can
   * produce a list with one item for each character of a string.
   */
  splits: boolean;
  /**
   * Whether the expression calls `replace`, `join`, `format` or `quote`. These can build a string that is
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
    growth: 1,
    merges: 0,
    splits: false,
    canGrowStrings: false,
    names: new Set(),
  };
  visit(root, 0, shape);
  resolve(root, schemas);
  return shape;
}

function visit(value: unknown, depth: number, shape: Shape): void {
  if (Array.isArray(value)) for (const item of value) visit(item, depth, shape);
  if (!isCelNode(value)) return;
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
  if (name === 'join') args[0] = boundedJoin;
  if (name === 'split' || name === 'findAll') shape.splits = true;
  if (['replace', 'join', 'format', 'quote'].includes(String(name))) shape.canGrowStrings = true;
  const inside = loopNames.has(String(name)) ? depth + 1 : depth;
  shape.depth = Math.max(shape.depth, inside);
  visit(receiver, depth, shape);
  const before = shape.additions;
  visit(given, inside, shape);
  if (transformations.has(String(name))) shape.growth *= 1 + shape.additions - before;
  if (name === 'transformMapEntry' && !isSingleEntry((given as CelNode[]).at(-1))) shape.merges++;
}

function isSingleEntry(node: CelNode | undefined): boolean {
  return node?.op === 'map' && (node.args as unknown[]).length <= 1;
}

function costOf(
  { nodes, depth, literal, additions, growth, merges, splits, canGrowStrings }: Shape,
  { members, text: given }: ValueSize,
): number {
  const text = canGrowStrings ? Math.max(given, maxResultLength) : given;
  const factor = Math.max(additions + 1, growth);
  const longest = (Math.max(members, literal, splits ? text : 1, 1) * factor) ** (1 + merges);
  const copied = growth > 1 ? longest : 0;
  return nodes * longest ** depth * (1 + (text * factor) / 1024) + copied;
}

/**
 * Returns the schema of the value that a CEL expression refers to, or undefined if that schema is unknown.
 * Throws if the expression selects a field that is not defined in the schema.
 */
function resolve(value: unknown, schemas: Schemas): CustomSchema | undefined {
  if (Array.isArray(value)) for (const item of value) resolve(item, schemas);
  if (!isCelNode(value)) return undefined;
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
