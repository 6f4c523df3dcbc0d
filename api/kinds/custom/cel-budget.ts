/**
 * Limits the work of CEL expressions. An estimate refuses expensive loops before they start, but cannot
 * foresee how large computed values get: each link of `.map(x, x + x).map(x, x + x)` doubles them. The steps
 * are therefore also counted during evaluation, as in Kubernetes.
 *
 * Invariant: a function or an operator runs only after the size of its operands has been charged.
 */

import { type Environment, Optional } from '@marcbachmann/cel-js';
import { systemClock } from '../../../lib/clock.ts';
import { loopNames } from './cel-comprehensions.ts';
import { type CelNode, type CelType, evaluatorOf, isCelNode } from './cel-extension.ts';
import { linearMatch } from './cel-regex.ts';
import { compileWork, patternSize } from './regular-expression.ts';

/** This many steps take one or two seconds on a slow machine. */
export const maxCost = 10_000_000;
const charactersPerStep = 10;
/** Kubernetes assumes the same number of characters for each state of a regular expression. */
const patternCharactersPerState = 4;
/** A search for plain text compares this many pairs of characters in the time of one step. */
const comparisonsPerStep = 200;
/** The steps charged per error. The CEL library records a stack trace even if `||` or `exists` absorbs the error. */
const errorCost = 100;
const timeZoneCost = 1000;
const stepsPerClockReading = 64;
/** The longest string that a function or an operator may read. No API request can contain a longer one. */
export const maxOperandLength = 8 * 1024 * 1024;

export interface CelLimits {
  maxSteps?: number;
  /** The real time from now after which the budget counts as exceeded. Unlimited by default. */
  maxMs?: number;
  /** Whether only the steps that evaluations take count, and estimates do not. */
  ignoresEstimates?: boolean;
}

/** The budget that the expressions of one validation or policy evaluation share. */
export class CelBudget {
  readonly #maxSteps: number;
  readonly #deadlineMs: number;
  readonly #ignoresEstimates: boolean;
  #expected = 0;
  #spent = 0;
  /** The number of spent steps at which the deadline is checked next. */
  #nextReading: number;
  #isLate = false;
  #error: Error | undefined;

  constructor({
    maxSteps = maxCost,
    maxMs = Number.POSITIVE_INFINITY,
    ignoresEstimates = false,
  }: CelLimits = {}) {
    this.#ignoresEstimates = ignoresEstimates;
    this.#maxSteps = maxSteps;
    this.#deadlineMs = systemClock.monotonicMs() + maxMs;
    this.#nextReading = Number.isFinite(maxMs) ? 0 : maxMs;
  }

  get spent(): number {
    return this.#spent;
  }

  get isExceeded(): boolean {
    return this.#expected > this.#maxSteps || this.#spent > this.#maxSteps || this.#isLate;
  }

  /** Adds the estimated cost of an expression. Throws if the budget is exceeded. */
  expect(steps: number): void {
    if (!this.#ignoresEstimates) this.#expected += steps;
    this.spend(0);
  }

  /** Adds steps that an evaluation takes. Throws if the budget is exceeded. */
  spend(steps: number): void {
    this.#spent += steps;
    if (this.#spent > this.#nextReading) {
      this.#nextReading = this.#spent + stepsPerClockReading;
      this.#isLate = systemClock.monotonicMs() > this.#deadlineMs;
    }
    if (!this.isExceeded) return;
    // Reuse the error: `all` and `exists` continue after one, and a stack trace for each item would be slow.
    this.#error ??= new Error('operation cancelled: actual cost limit exceeded');
    throw this.#error;
  }
}

/** The state of one evaluation of an expression. */
interface Run {
  budget: CelBudget;
  sizes: WeakMap<object, number>;
  /** The latest error that was charged to the budget, so that it is not charged again as it propagates. */
  error?: unknown;
  /** For each comparison or search that is under way, the operand that was evaluated first. */
  firstOperands: Map<CelNode, unknown>;
}

const mapTypes = new WeakMap<object, CelType>();

/** Returns the number of steps that it takes to produce or to use a node's value. */
type Cost = (value: unknown, run: Run) => number;

/**
 * Makes the environment count the steps of the expression `root`. Returns a function that runs an evaluation
 * within a budget. The environment must not serve any other expression.
 */
export function meter(
  environment: Environment,
  root: unknown,
): (budget: CelBudget, evaluate: () => unknown) => unknown {
  const costs = new Map<CelNode, Cost[]>();
  assignCosts(root, (node, cost) => costs.set(node, [...(costs.get(node) ?? []), cost]));
  const evaluator = evaluatorOf(environment);
  const runNode = evaluator.run.bind(evaluator);
  const typeOf = evaluator.debugTypeDeep.bind(evaluator);
  // An error's message quotes the expression, so its cost grows with the expression's length.
  const costOfError = errorCost + (root as CelNode).input.length / charactersPerStep;
  let current: Run | undefined;
  // The CEL library has no hook for counting steps, but it evaluates every node below the root through `run`.
  evaluator.run = (node, scope) => {
    const run = current!;
    run.budget.spend(1);
    let value: unknown;
    try {
      value = runNode(node, scope);
    } catch (error) {
      if (error !== run.error) run.budget.spend(costOfError);
      run.error = error;
      throw error;
    }
    const own = costs.get(node);
    if (own) for (const cost of own) run.budget.spend(cost(value, run));
    return value;
  };
  // To choose an overload, the library inspects an operand's first member and lists a map's keys. Charge for each
  // inspection, and cache the type of each map.
  evaluator.debugTypeDeep = (value) => {
    if (typeof value !== 'object' || value === null) return typeOf(value);
    current!.budget.spend(1);
    if (!isMap(value)) return typeOf(value);
    const type = mapTypes.get(value) ?? typeOf(value);
    mapTypes.set(value, type);
    return type;
  };
  return (budget, evaluate) => {
    current = { budget, sizes: new WeakMap(), firstOperands: new Map() };
    try {
      const value = evaluate();
      for (const cost of costs.get(root as CelNode) ?? []) budget.spend(cost(value, current));
      // Throw even if `||` or `exists` has absorbed the budget's error.
      budget.spend(0);
      return value;
    } finally {
      current = undefined;
    }
  };
}

type Charge = (node: CelNode, cost: Cost) => void;

/** The functions and macros that pass their operands on without reading their contents. */
const constantTime = new Set(
  'bind dyn first has hasValue last of optFlatMap optMap or orValue type value'.split(' '),
);

function assignCosts(node: unknown, charge: Charge): void {
  if (Array.isArray(node)) for (const item of node) assignCosts(item, charge);
  if (!isCelNode(node)) return;
  const { op, args } = node;
  if (op === 'call' || op === 'rcall') assignCallCosts(node, charge);
  else if (op === 'map') for (const [key] of args as [CelNode][]) charge(key, deepSize);
  else if (Array.isArray(args)) assignOperatorCosts(node, charge);
  assignCosts(args, charge);
}

function assignCallCosts(call: CelNode, charge: Charge): void {
  const [name, ...rest] = call.args as [string, ...(CelNode | CelNode[])[]];
  const operands = rest.flat();
  if (constantTime.has(name)) return;
  if (loopNames.has(name)) {
    charge(operands[0]!, shallowSize);
    if (name === 'transformMapEntry') charge(operands.at(-1)!, shallowSize);
  } else if (name === 'size')
    charge(operands[0]!, (value) => (Array.isArray(value) ? 0 : shallowSize(value)));
  else {
    for (const operand of operands) charge(operand, deepSize);
    charge(call, shallowSize);
    if (patternSearches.has(name) || textSearches.has(name)) assignSearchCosts(call, operands, charge);
    if (name === 'duration' && operands[0]) charge(operands[0], durationCost);
    // A method of a timestamp, such as getHours(), with a time zone.
    if (name.startsWith('get') && operands[1]) charge(operands[1], () => timeZoneCost);
  }
}

/** The library's parser of durations backtracks, and takes cubic time for a long number without a unit. */
function durationCost(text: unknown): number {
  return typeof text === 'string' ? text.length ** 3 / comparisonsPerStep : 0;
}

const patternSearches = new Set(['matches', linearMatch, 'find', 'findAll']);
const textSearches = new Set(['contains', 'indexOf', 'lastIndexOf', 'replace', 'split']);

/** Charges for a search, which can take one step for each pair of a text position and a pattern state. */
function assignSearchCosts(call: CelNode, [text, pattern]: CelNode[], charge: Charge): void {
  if (!text || !pattern) return;
  const isPlain = textSearches.has((call.args as [string])[0]);
  const pairsPerStep = isPlain ? comparisonsPerStep : charactersPerStep * patternCharactersPerState;
  const lengthOf = (value: unknown): number => (typeof value === 'string' ? value.length : 0);
  // The library evaluates the arguments of a call from the last to the first.
  charge(pattern, (value, { firstOperands }) => {
    firstOperands.set(call, value);
    return 0;
  });
  charge(text, (value, run) => (lengthOf(value) * lengthOf(run.firstOperands.get(call))) / pairsPerStep);
  if (!isPlain && pattern.op !== 'value')
    charge(text, (value, run) => computedPatternCost(run.firstOperands.get(call), lengthOf(value)));
}

const stepsPerInstruction = 40;

/**
 * Returns the cost of compiling and running a pattern that is not a literal. Such a pattern can come from the
 * object under validation, so it may differ in each call and may be crafted for the worst-case search time.
 */
function computedPatternCost(pattern: unknown, textLength: number): number {
  if (typeof pattern !== 'string') return 0;
  if (pattern.length > maxCost / stepsPerInstruction) return Number.POSITIVE_INFINITY;
  return compileWork(pattern) * stepsPerInstruction + (patternSize(pattern) * textLength) / 2;
}

function assignOperatorCosts(node: CelNode, charge: Charge): void {
  const [left, right] = node.args as [CelNode, CelNode];
  switch (node.op) {
    case '+':
      charge(left, shallowSize);
      charge(right, shallowSize);
      break;
    case '[]':
    case '[?]':
      charge(right, deepSize);
      break;
    case 'in':
      charge(left, deepSize);
      charge(right, (value, run) => (Array.isArray(value) ? deepSize(value, run) : 0));
      break;
    case '==':
    case '!=':
    case '<':
    case '<=':
    case '>':
    case '>=':
      charge(left, (value, { firstOperands }) => {
        firstOperands.set(node, value);
        return 0;
      });
      charge(right, (value, run) => comparisonCost(run.firstOperands.get(node), value, run));
  }
}

/** A comparison ends when it has read the smaller operand, but it lists the keys of both if they are maps. */
function comparisonCost(left: unknown, right: unknown, run: Run): number {
  if (typeof left !== typeof right || left === null || right === null) return 0;
  const sizes = [deepSize(left, run), deepSize(right, run)];
  return isMap(left) && isMap(right) ? Math.max(...sizes) : Math.min(...sizes);
}

/** Returns the steps that it takes to copy a string, or the top level of a list or a map. */
function shallowSize(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array)
    return value.length > maxOperandLength ? Number.POSITIVE_INFINITY : value.length / charactersPerStep;
  if (Array.isArray(value)) return value.length;
  if (value instanceof Map) return value.size;
  return isMap(value) ? Object.keys(value).length : 0;
}

/** Charges for work on a whole value outside an expression, which takes `stepsPerMember` for each key and value. */
export function chargeForValue(budget: CelBudget, value: unknown, stepsPerMember: number): void {
  const before = budget.spent;
  const size = deepSize(value, { budget, sizes: new WeakMap() });
  // `deepSize` has spent one step for each member.
  budget.spend(size + (budget.spent - before) * stepsPerMember);
}

/** Returns the steps that it takes to read a whole value. A list that it contains twice counts twice. */
function deepSize(value: unknown, run: Pick<Run, 'budget' | 'sizes'>): number {
  if (value instanceof Optional) return value.hasValue() ? deepSize(value.value(), run) : 0;
  if (!Array.isArray(value) && !isMap(value)) return shallowSize(value);
  const known = run.sizes.get(value);
  if (known !== undefined) return known;
  const members: unknown[] = Array.isArray(value)
    ? value
    : (value instanceof Map ? [...value] : Object.entries(value)).flat();
  run.budget.spend(members.length);
  let size = 0;
  for (const member of members) size += 1 + deepSize(member, run);
  run.sizes.set(value, size);
  return size;
}

function isMap(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || prototype === Object.prototype || value instanceof Map;
}
