/**
 * Implements JSON patch (RFC 6902). `applyOperations` modifies its argument in place.
 *
 * Invariants: the limits in this file cap the running time of any patch. A JSON pointer can reach only list
 * items and the own (not inherited) properties of plain objects.
 */

import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { ApiError } from '../../meta/api-error.ts';
import { maxDepth } from '../http/decode-body.ts';

/** The maximum number of operations in a patch, as in Kubernetes. */
const maxOperations = 10_000;
/**
 * Limits how much data the `copy` operations of one patch may add, because a short patch can double an
 * object's size again and again. The size of a copy is estimated by visiting every value nested in it. A
 * string counts as its length. Each number, boolean, null, list or object adds a flat 16 bytes.
 */
const maxCopiedBytes = 1024 * 1024;
const memberBytes = 16;
/** The maximum total number of list items that a patch may shift by inserting or removing earlier items. */
const maxShiftedItems = 20_000_000;

export type Operation =
  | { op: 'add' | 'replace' | 'test'; path: string; value: unknown }
  | { op: 'remove'; path: string }
  | Transfer;

interface Transfer {
  op: 'move' | 'copy';
  path: string;
  from: string;
}

/**
 * The error for a patch operation that cannot be applied. `index` is the operation's position in the patch.
 */
export class OperationFailure extends Error {
  readonly index: number;
  readonly operation: Operation;
  /** Whether a `test` operation has found another value or a missing field, as opposed to an invalid path. */
  readonly isFailedTest: boolean;

  constructor(problem: Error, index: number, operation: Operation) {
    super(problem.message);
    this.isFailedTest = problem instanceof FailedTest;
    this.index = index;
    this.operation = operation;
  }
}

/**
 * Applies JSON patch operations to `root` in place. Throws OperationFailure if an operation cannot be
 * applied, or ApiError RequestEntityTooLarge if the patch would take too long.
 */
export function applyOperations(root: object, operations: readonly Operation[]): void {
  const patching = new Patching(root);
  for (const [index, operation] of operations.entries()) {
    try {
      patching.apply(operation);
    } catch (error) {
      if (error instanceof InapplicableOperation) throw new OperationFailure(error, index, operation);
      throw error;
    }
  }
}

/**
 * Checks that a JSON patch is well-formed, without applying it. Throws ApiError BadRequest or
 * RequestEntityTooLarge.
 */
export function requireOperations(patch: unknown): Operation[] {
  if (!Array.isArray(patch)) throw new ApiError('BadRequest', 'a JSON patch must be a list of operations');
  if (patch.length > maxOperations) {
    throw new ApiError(
      'RequestEntityTooLarge',
      `a JSON patch may have at most ${maxOperations} operations, this one has ${patch.length}`,
    );
  }
  for (const [index, operation] of patch.entries()) {
    const problem = operationProblem(operation);
    if (problem) throw new ApiError('BadRequest', `operation ${index} of the JSON patch ${problem}`);
  }
  return patch as Operation[];
}

const operationNames = ['add', 'remove', 'replace', 'move', 'copy', 'test'];

function operationProblem(operation: unknown): string | undefined {
  if (!isJsonObject(operation)) return 'is not an object';
  const { op, path, from } = operation;
  if (typeof op !== 'string' || !operationNames.includes(op))
    return `must have "op" set to one of ${operationNames.join(', ')}`;
  if (!isPointer(path) || path === '') return 'must have a path such as /spec/replicas';
  if ((op === 'move' || op === 'copy') && !isPointer(from))
    return 'must have a "from" path such as /spec/replicas';
  if (op === 'move' && `${path}/`.startsWith(`${String(from)}/`) && path !== from)
    return 'moves a value into itself';
  if (['add', 'replace', 'test'].includes(op) && operation['value'] === undefined) return 'must have a value';
  return undefined;
}

const forbiddenSegments = ['__proto__', 'constructor', 'prototype'];

function isPointer(path: unknown): path is string {
  if (typeof path !== 'string' || (path !== '' && !path.startsWith('/')) || /~(?![01])/.test(path))
    return false;
  return !path.split('/').some((segment) => forbiddenSegments.includes(segment));
}

/** Splits a JSON pointer (RFC 6901) into unescaped segments. */
export function pointerSegments(pointer: string): string[] {
  return pointer
    .split('/')
    .slice(1)
    .map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/** Thrown when a patch operation cannot be applied to the document. */
class InapplicableOperation extends Error {}
class FailedTest extends InapplicableOperation {}

type Container = JsonObject | unknown[];

class Patching {
  readonly #root: object;
  #copiedBytes = 0;
  #shiftedItems = 0;

  constructor(root: object) {
    this.#root = root;
  }

  apply(operation: Operation): void {
    const { op, path } = operation;
    if (op === 'remove') this.#remove(path);
    else if (op === 'add') this.#add(path, ownCopy(operation.value));
    else if (op === 'replace') this.#replace(path, ownCopy(operation.value));
    else if (op === 'test') this.#test(path, operation.value);
    else this.#transfer(operation as Transfer);
  }

  #transfer({ op, path, from }: Transfer): void {
    const taken = this.#valueAt(from, 'the "from" path does not exist');
    if (op === 'move') this.#remove(from);
    this.#add(path, op === 'move' ? taken : this.#copyOf(taken));
  }

  #test(path: string, expected: unknown): void {
    const { owner, name } = this.#placeOf(path);
    if (!has(owner, name))
      throw Array.isArray(owner) ? new InapplicableOperation(noPath) : new FailedTest(noPath);
    if (!isEqual((owner as JsonObject)[name], expected))
      throw new FailedTest('the current value does not match the test value');
  }

  #add(path: string, value: unknown): void {
    const { owner, name } = this.#placeOf(path);
    if (!Array.isArray(owner)) {
      owner[name] = value;
      return;
    }
    const index = name === '-' ? owner.length : indexOf(name);
    if (index > owner.length) throw new InapplicableOperation('the index is beyond the end of the list');
    this.#shift(owner.length - index);
    owner.splice(index, 0, value);
  }

  #remove(path: string): void {
    const { owner, name } = this.#placeOf(path);
    if (!has(owner, name)) throw new InapplicableOperation(noPath);
    if (!Array.isArray(owner)) {
      delete owner[name];
      return;
    }
    this.#shift(owner.length - Number(name));
    owner.splice(Number(name), 1);
  }

  /**
   * Replaces a value. If the target is an object field that does not exist, this method adds the field
   * instead of failing. The JSON patch library of Kubernetes does the same, and existing patches rely on that
   * behavior.
   */
  #replace(path: string, value: unknown): void {
    const { owner, name } = this.#placeOf(path);
    if (Array.isArray(owner) && !has(owner, name)) throw new InapplicableOperation(noPath);
    (owner as JsonObject)[name] = value;
  }

  #valueAt(path: string, absent: string): unknown {
    if (path === '') return this.#root;
    const { owner, name } = this.#placeOf(path);
    if (!has(owner, name)) throw new InapplicableOperation(absent);
    return (owner as JsonObject)[name];
  }

  #placeOf(path: string): { owner: Container; name: string } {
    const segments = pointerSegments(path);
    const name = segments.pop() ?? '';
    let owner: unknown = this.#root;
    for (const segment of segments) {
      if (!isContainer(owner) || !has(owner, segment)) throw new InapplicableOperation(noPath);
      owner = (owner as JsonObject)[segment];
    }
    if (!isContainer(owner)) throw new InapplicableOperation(noPath);
    return { owner, name };
  }

  #shift(items: number): void {
    this.#shiftedItems += items;
    if (this.#shiftedItems > maxShiftedItems)
      throw new ApiError(
        'RequestEntityTooLarge',
        'the JSON patch is too expensive to apply, because it inserts or removes too many items in long lists; split it into smaller patches',
      );
  }

  #copyOf(value: unknown, depth = 0): unknown {
    if (depth > maxDepth)
      throw new ApiError(
        'BadRequest',
        `the JSON patch creates an object nested deeper than ${maxDepth} levels`,
      );
    this.#copiedBytes += typeof value === 'string' ? value.length : memberBytes;
    if (this.#copiedBytes > maxCopiedBytes)
      throw new ApiError(
        'RequestEntityTooLarge',
        `the copy operations of the JSON patch exceed ${maxCopiedBytes} bytes in total`,
      );
    if (!isContainer(value)) return value;
    if (Array.isArray(value)) return value.map((item) => this.#copyOf(item, depth + 1));
    const copy: JsonObject = {};
    for (const name of Object.keys(value)) {
      this.#copiedBytes += name.length;
      copy[name] = this.#copyOf(value[name], depth + 1);
    }
    return copy;
  }
}

/**
 * Deep-copies a value from the patch before it is inserted into the object. Otherwise later operations could
 * modify the patch itself, which may be applied again on a retry.
 */
function ownCopy(value: unknown): unknown {
  return isContainer(value) ? JSON.parse(JSON.stringify(value)) : value;
}

const noPath = 'the path does not exist';

function isContainer(value: unknown): value is Container {
  return typeof value === 'object' && value !== null;
}

function has(owner: Container, name: string): boolean {
  return Array.isArray(owner) ? indexOf(name) < owner.length : Object.hasOwn(owner, name);
}

/** Parses a list index. Throws unless it consists of digits without leading zeros. */
function indexOf(name: string): number {
  if (!/^(0|[1-9]\d{0,8})$/.test(name))
    throw new InapplicableOperation(
      `${JSON.stringify(name.slice(0, 80))} in the path is not a valid list index`,
    );
  return Number(name);
}

function isEqual(left: unknown, right: unknown): boolean {
  if (!isContainer(left) || !isContainer(right)) return left === right;
  if (Array.isArray(left) !== Array.isArray(right)) return false;
  const names = Object.keys(left);
  return (
    names.length === Object.keys(right).length &&
    names.every(
      (name) =>
        Object.hasOwn(right, name) && isEqual((left as JsonObject)[name], (right as JsonObject)[name]),
    )
  );
}
