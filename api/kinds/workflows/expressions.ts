/**
 * The CEL expressions of a workflow: what they refer to, and their types. The API server checks them
 * (expression-rules.ts), and the workflow controller evaluates them. Pure functions.
 */

import { Memo } from '../../../lib/memo.ts';
import { type CelNode, isCelNode } from '../custom/cel-extension.ts';
import { type CelProgram, compileCel, syntaxTreeOf } from '../custom/cel-program.ts';
import type { ValueType } from './values.ts';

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
}

export interface Expression {
  program: CelProgram;
  references: readonly Reference[];
}

const roots = { parameters: 'dyn', steps: 'dyn', workflow: 'dyn' } as const;
const itemRoots = { ...roots, item: 'dyn', index: 'int' } as const;

/**
 * Compiles an expression, and throws an Error if it is invalid. `perItem` declares the variables `item` and
 * `index`. Do not cache the result, because the program keeps the values of its last evaluation in memory.
 */
export function compileExpression(source: string, perItem: boolean): Expression {
  const program = compileCel(source, { variables: perItem ? itemRoots : roots });
  return { program, references: collectReferences(program.ast, []) };
}

/** Returns the references in a valid expression. This is faster than compiling it. */
export function referencesIn(source: string): Reference[] {
  return collectReferences(syntaxTreeOf(source), []);
}

function collectReferences(value: unknown, found: Reference[], isTested = false): Reference[] {
  if (Array.isArray(value)) for (const item of value) collectReferences(item, found, isTested);
  if (!isCelNode(value)) return found;
  const reference = referenceAt(value as SourceNode);
  if (reference) found.push({ ...reference, isOptional: reference.isOptional || isTested });
  else collectReferences(value.args, found, value.op === 'call' && (value.args as unknown[])[0] === 'has');
  return found;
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

const checked = new Memo<string, string>(500);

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
    // Skip a node such as `(steps).a`. Its range starts inside the parentheses, so it cannot be replaced.
    if (!node || source.slice(node.start, node.end).includes(')')) continue;
    variables[`value_${index}`] = celTypes[known.type];
    source = `${source.slice(0, node.start)}value_${index}${source.slice(node.end)}`;
  }
  if (Object.keys(variables).length === 0) return program.type;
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
