/**
 * The CEL expressions of a workflow: what they refer to, their types, and their values as JSON. The API server
 * checks them (expression-rules.ts), and the workflow controller evaluates them. Pure functions.
 */
import { messageOf } from '../../../lib/errors.ts';
import { Memo } from '../../../lib/memo.ts';
import { type CelNode, isCelNode } from '../custom/cel-extension.ts';
import { type CelProgram, compileCel } from '../custom/cel-program.ts';
import { celValue } from '../custom/cel-values.ts';
import type { ValueType } from './values.ts';

/** The type of a value. `items` is the type of a list's items, if it is known. */
export interface DeclaredType {
  type: ValueType;
  items?: ValueType;
}

/** A use of a workflow variable, such as `steps.train.outputs.score`. */
export interface Reference {
  /** The variable, followed by the fields that are selected from it by name. */
  path: string[];
  /** The syntax node for each prefix of `path`. */
  nodes: SourceNode[];
  /** Whether the expression tests for the value with `has()` or `?`, instead of reading it. */
  isOptional: boolean;
}

interface SourceNode extends CelNode {
  start: number;
  end: number;
  input: string;
}

export interface Expression {
  program: CelProgram;
  references: readonly Reference[];
}

const roots = { parameters: 'dyn', steps: 'dyn', workflow: 'dyn' } as const;
const itemRoots = { ...roots, item: 'dyn', index: 'int' } as const;
const compiled = new Memo<string, Expression>(2000);

/** Compiles an expression. `perItem` declares `item` and `index`. Throws an Error if it is invalid. */
export function compileExpression(source: string, perItem: boolean): Expression {
  return compiled.get(`${perItem} ${source}`, () => {
    const program = compileCel(source, { variables: perItem ? itemRoots : roots });
    const references: Reference[] = [];
    collectReferences(program.ast, references);
    return { program, references };
  });
}

function collectReferences(value: unknown, found: Reference[], isTested = false): void {
  if (Array.isArray(value)) for (const item of value) collectReferences(item, found, isTested);
  if (!isCelNode(value)) return;
  const reference = referenceAt(value as SourceNode);
  if (reference) found.push({ ...reference, isOptional: reference.isOptional || isTested });
  else collectReferences(value.args, found, value.op === 'call' && (value.args as unknown[])[0] === 'has');
}

function referenceAt(node: SourceNode): Reference | undefined {
  const { op, args } = node;
  if (op === 'id')
    return Object.hasOwn(roots, String(args))
      ? { path: [String(args)], nodes: [node], isOptional: false }
      : undefined;
  if (!['.', '.?', '[]', '[?]'].includes(op)) return undefined;
  const [owner, selector] = args as [SourceNode, string | CelNode];
  const field = typeof selector === 'string' ? selector : selector.op === 'value' && selector.args;
  const before = typeof field === 'string' && referenceAt(owner);
  if (!before) return undefined;
  const isOptional = before.isOptional || op.includes('?');
  return { path: [...before.path, field], nodes: [...before.nodes, node], isOptional };
}

const celTypes = {
  string: 'string',
  integer: 'int',
  number: 'double',
  boolean: 'bool',
  list: 'list',
  object: 'map',
} as const;

/** The known type of the first `length` parts of a reference's path. */
export interface TypedPrefix {
  type: ValueType;
  length: number;
}

const checked = new Memo<string, string>(2000);

/**
 * Checks the types in an expression and returns the CEL type of its result, which may be `dyn`. Each reference
 * of a known type is replaced with a variable of that type first. Throws an Error for a type error.
 */
export function resultType(
  { references, program }: Expression,
  typeOf: (reference: Reference) => TypedPrefix | undefined,
): string {
  const variables: Record<string, (typeof celTypes)[ValueType]> = {};
  let source = (program.ast as SourceNode).input;
  for (const [index, reference] of references.toReversed().entries()) {
    const known = reference.isOptional ? undefined : typeOf(reference);
    const node = known && reference.nodes[known.length - 1];
    // The range of a node such as `(steps).a` starts inside the parentheses.
    if (!node || source.slice(node.start, node.end).includes(')')) continue;
    variables[`value_${index}`] = celTypes[known.type];
    source = `${source.slice(0, node.start)}value_${index}${source.slice(node.end)}`;
  }
  return checked.get(
    `${Object.values(variables)} ${source}`,
    () => compileCel(source, { variables: { ...itemRoots, ...variables } }).type,
  );
}

/** Returns whether a result of the CEL type can be a value of the wanted type. */
export function isAssignable(celType: string, wanted: ValueType): boolean {
  const [base] = celType.split('<');
  return base === 'dyn' || base === celTypes[wanted] || (base === 'int' && wanted === 'number');
}

/** Returns the first line of a CEL error. The other lines only point into the expression. */
export function expressionErrorText(error: unknown): string {
  return messageOf(error).split('\n', 1)[0]!;
}

/** Converts a JSON value for use in expressions. Without a declared type, whole numbers become integers. */
export function toCel(value: unknown, declared?: DeclaredType): unknown {
  if (declared?.type === 'number') return celValue({ type: 'number' }, value);
  return celValue(declared?.items === 'number' ? { items: { type: 'number' } } : {}, value);
}

/** Evaluates an expression over variables from `toCel`, and returns JSON. Throws an Error if that fails. */
export function evaluateExpression(source: string, variables: Readonly<Record<string, unknown>>): unknown {
  return toJson(compileExpression(source, true).program.run(variables));
}

function toJson(value: unknown): unknown {
  if (typeof value === 'bigint' && !Number.isSafeInteger(Number(value)))
    throw new Error(`the integer ${value} is too large; convert it with string()`);
  if (typeof value === 'number' && !Number.isFinite(value))
    throw new Error(`${value} is not a finite number`);
  if (typeof value === 'bigint') return Number(value);
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(toJson);
  if (value instanceof Date) return value.toISOString().replace('.000Z', 'Z');
  if (value instanceof Map)
    return Object.fromEntries([...value].map(([key, member]) => [String(key), toJson(member)]));
  if (![null, Object.prototype].includes(Object.getPrototypeOf(value)))
    throw new Error('the result cannot be written as JSON; convert it with string() or orValue()');
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, toJson(member)]));
}
