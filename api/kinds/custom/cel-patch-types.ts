/**
 * The CEL types in which a MutatingAdmissionPolicy describes its changes: `Object{...}`, `Object.spec{...}` and
 * `JSONPatch{...}`. The CEL library's parser has no initializers, so each is rewritten as a macro around a map literal.
 *
 * Invariant: an initialized value is a Map, so that budgets and size limits count its contents.
 */
import type { Environment } from '@marcbachmann/cel-js';
import { type CelNode, type Evaluator, entriesOf, type Macro, type MacroCall } from './cel-extension.ts';
import { celToken } from './cel-syntax.ts';

/** The fields that an initializer has set. */
export class Initialized extends Map<unknown, unknown> {
  /** The name before the braces, such as `Object.spec.containers`. */
  typeName = '';
}

export class RootObject extends Initialized {}
export class JsonPatchOperation extends Initialized {}
class NestedObject extends Initialized {}
class JsonPatchLibrary {}
class ListsLibrary {}

/** The library keeps each type for as long as the process runs, so all nested objects share one. */
const types = { Object: RootObject, JSONPatch: JsonPatchOperation, NestedObject };
const initializer = '__initializer__';

export function registerPatchTypes(environment: Environment): void {
  for (const [name, ctor] of Object.entries(types))
    environment
      .registerType(name, ctor)
      .registerOperator(`${name} == ${name}`, areEqual as (left: unknown, right: unknown) => boolean);
  environment
    .registerFunction(`${initializer}(ast, ast): dyn`, initializerMacro)
    .registerType('JsonPatchLibrary', { ctor: JsonPatchLibrary, fields: {} })
    .registerConstant('jsonpatch', 'JsonPatchLibrary', new JsonPatchLibrary())
    .registerFunction('JsonPatchLibrary.escapeKey(string): string', (_library: unknown, key: string) =>
      key.replaceAll('~', '~0').replaceAll('/', '~1'),
    );
  registerListBuilders(environment);
}

const maxRange = 100_000n;

/** Patches that were written for Kubernetes 1.35 and later build their lists of operations with these functions. */
function registerListBuilders(environment: Environment): void {
  environment
    .registerFunction('list.flatten(): list', (list: unknown[]) => list.flat())
    .registerType('ListsLibrary', { ctor: ListsLibrary, fields: {} })
    .registerConstant('lists', 'ListsLibrary', new ListsLibrary())
    .registerFunction('ListsLibrary.range(int): list<int>', (_library: unknown, length: bigint) => {
      if (length > maxRange) throw new Error(`lists.range() returns at most ${maxRange} items`);
      return Array.from({ length: Number(length) }, (_, index) => BigInt(index));
    });
}

function areEqual(left: Initialized, right: Initialized, node: unknown, evaluator: Evaluator): boolean {
  const map = evaluator.getType('map');
  const equality = evaluator.registry.findBinaryOverload('==', map, map);
  return left.typeName === right.typeName && equality.handler(left, right, node, evaluator);
}

function typeFor(typeName: string): keyof typeof types {
  if (typeName === 'Object' || typeName === 'JSONPatch') return typeName;
  if (typeName.startsWith('Object.')) return 'NestedObject';
  throw new Error(`undeclared reference to '${typeName}'`);
}

function initializerMacro({ args }: MacroCall): Macro {
  const [name, fields] = args as [CelNode, CelNode];
  const typeName = String(name.args);
  const type = typeFor(typeName);
  return {
    async: false,
    typeCheck: (checker, _macro, scope) => {
      checker.check(fields, scope);
      if (type === 'JSONPatch')
        for (const [key, value] of fields.args as [CelNode, CelNode][])
          checkOperationField(String(key.args), String(checker.check(value, scope)));
      // A nested object stands in for a field of `object`, so it must combine with values of any type.
      return type === 'NestedObject' ? checker.dynType : checker.getType(type);
    },
    evaluate: (evaluator, _macro, scope) =>
      Object.assign(new types[type](entriesOf(evaluator.run(fields, scope))), { typeName }),
  };
}

/** An expression that must compute a patch has another type. */
export class PatchTypeError extends Error {}

/** The library knows fewer types than Kubernetes, so a result of unknown type is checked when it is evaluated. */
export function requirePatchType(root: unknown, wanted: string, checked = 'dyn'): void {
  const { op, args } = root as CelNode;
  const [name, given] = op === 'call' ? (args as [string, CelNode[]]) : [];
  const type = name === initializer ? String(given![0]!.args) : checked;
  if (type === wanted || type === 'dyn' || (wanted.startsWith('list') && /^list(<T>)?$/.test(type))) return;
  const shown = (text: string): string => text.replaceAll('<', '(').replaceAll('>', ')');
  throw new PatchTypeError(`must evaluate to ${shown(wanted)} but got ${shown(type)}`);
}

function checkOperationField(name: string, type: string): void {
  if (name === 'value') return;
  if (!['op', 'path', 'from'].includes(name)) throw new Error(`undefined field '${name}'`);
  if (!/^(optional<)?(string|dyn)>?$/.test(type))
    throw new Error(`expected type of field '${name}' is 'string' but provided type is '${type}'`);
}

/** An open bracket of any form. */
interface Bracket {
  isInitializer: boolean;
  expectsField: boolean;
}

const isName = (text = ''): boolean => /^[A-Za-z_]/.test(text) && /\w$/.test(text) && text !== 'in';

/** Rewrites each `Type.name{field: value}` as `__initializer__("Type.name", {"field": value})`. */
export function withInitializersAsCalls(expression: string): string {
  const tokens: { before: string; text: string }[] = [];
  const open: Bracket[] = [];
  let position = 0;
  for (const { 0: token, index } of expression.matchAll(celToken)) {
    if (token.startsWith('//')) continue;
    const next = { before: expression.slice(position, index), text: token };
    position = index + token.length;
    const bracket = open.at(-1);
    if (bracket?.expectsField && token !== '?' && token !== '}') {
      if (!isName(token)) throw new Error(`expected the name of a field, without quotes, but found ${token}`);
      next.text = `"${token}"`;
      bracket.expectsField = false;
    } else if (token === '{' && isName(tokens.at(-1)?.text)) {
      let start = tokens.length - 1;
      while (tokens[start - 1]?.text === '.' && isName(tokens[start - 2]?.text)) start -= 2;
      const name = tokens.splice(start);
      next.before = name[0]!.before;
      next.text = `${initializer}("${name.map(({ text }) => text).join('')}", {`;
      open.push({ isInitializer: true, expectsField: true });
    } else if ('{[('.includes(token)) open.push({ isInitializer: false, expectsField: false });
    else if ('}])'.includes(token)) next.text += open.pop()?.isInitializer ? ')' : '';
    else if (token === ',' && bracket?.isInitializer) bracket.expectsField = true;
    tokens.push(next);
  }
  return tokens.map(({ before, text }) => before + text).join('');
}
