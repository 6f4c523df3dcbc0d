/**
 * Limits the work of CEL expressions. An estimate refuses expensive loops before they start, but cannot
 * foresee how large computed values get: each link of `.map(x, x + x).map(x, x + x)` doubles them. The steps
 * are therefore also counted during evaluation, as in Kubernetes.
 *
 * Invariant: a function or an operator runs only after the size of its operands has been charged.
 */
import { type Environment, Optional } from '@marcbachmann/cel-js';
import { loopNames } from './cel-comprehensions.ts';
import { type CelNode, type Evaluator, isCelNode } from './cel-extension.ts';
import { linearMatch } from './cel-regex.ts';

/** This many steps take one or two seconds on a slow machine. */
const maxCost = 10_000_000;
const charactersPerStep = 10;
/** Kubernetes assumes the same number of characters for each state of a regular expression. */
const patternCharactersPerState = 4;
/** The length of the longest string that a function or an operator reads. It exceeds that of any request. */
export const maxOperandLength = 8 * 1024 * 1024;

/** The budget that the expressions of one validation or policy evaluation share. */
export class CelBudget {
  #expected = 0;
  #spent = 0;
  #error: Error | undefined;

  get isExceeded(): boolean {
    return this.#expected > maxCost || this.#spent > maxCost;
  }

  /** Adds the estimated cost of an expression. Throws if the budget is exceeded. */
  expect(steps: number): void {
    this.#expected += steps;
    this.spend(0);
  }

  /** Adds steps that an evaluation takes. Throws if the budget is exceeded. */
  spend(steps: number): void {
    this.#spent += steps;
    if (!this.isExceeded) return;
    // `all` and `exists` continue after an error, and a new stack trace for each item would be slow.
    this.#error ??= new Error('operation cancelled: actual cost limit exceeded');
    throw this.#error;
  }
}

/** The state of one evaluation of an expression. */
interface Run {
  budget: CelBudget;
  sizes: WeakMap<object, number>;
  /** For each comparison or search that is under way, the operand that was evaluated first. */
  firstOperands: Map<CelNode, unknown>;
}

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
  let current: Run | undefined;
  // The library has no hook for this, but it evaluates every node below the root through this method.
  evaluator.run = (node, scope) => {
    const run = current!;
    run.budget.spend(1);
    const value = runNode(node, scope);
    const own = costs.get(node);
    if (own) for (const cost of own) run.budget.spend(cost(value, run));
    return value;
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

/** The library passes its evaluator only to macros and functions. */
function evaluatorOf(environment: Environment): Evaluator {
  const probe = environment.parse('0');
  (probe.ast as unknown as CelNode).setMeta('macro', {
    async: false,
    typeCheck: ({ dynType }) => dynType,
    evaluate: (evaluator) => evaluator,
  });
  return probe();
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
    if (searches.has(name)) assignSearchCosts(call, operands, charge);
  }
}

const searches = new Set(['matches', linearMatch, 'find', 'findAll']);

/** A search can take one step for each pair of a position in the text and a state of the pattern. */
function assignSearchCosts(call: CelNode, [text, pattern]: CelNode[], charge: Charge): void {
  if (!text || !pattern) return;
  const lengthOf = (value: unknown): number => (typeof value === 'string' ? value.length : 0);
  // The library evaluates the arguments of a call from the last to the first.
  charge(pattern, (value, { firstOperands }) => {
    firstOperands.set(call, value);
    return 0;
  });
  charge(text, (value, { firstOperands }) => {
    const states = lengthOf(firstOperands.get(call)) / patternCharactersPerState;
    return (lengthOf(value) / charactersPerStep) * states;
  });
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

/** Returns the steps that it takes to read a whole value. A list that it contains twice counts twice. */
function deepSize(value: unknown, run: Run): number {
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
