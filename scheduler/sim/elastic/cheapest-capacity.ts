/**
 * Computes the minimum cost of whole machines whose combined capacity covers given resource amounts, by
 * solving a small integer program.
 */
import { type Constraint, solve } from 'yalps';
import { addAmounts, amountsFit, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import type { MachineKind } from '../../cluster-autoscaler/machine-cover.ts';

/**
 * The maximum number of branch-and-bound iterations for the integer program solver. Only large problems reach
 * this limit. For those, a solution with fractional machine counts is close enough.
 */
const maxIterations = 2000;
/** The tolerance for floating-point error in sums of resource amounts. */
const slack = 1e-6;
const maxCachedSolutions = 200;

/**
 * A cached result: the cheapest set of machines for the resource amounts in `needed`. `capacity` is the total
 * capacity of those machines. The same set is also the cheapest for any amounts between `needed` and
 * `capacity`.
 */
interface CachedSolution {
  needed: ResourceAmounts;
  capacity: ResourceAmounts;
  cost: number;
}

export class CheapestCapacity {
  readonly #kinds: readonly MachineKind[];
  /**
   * For each resource, the greatest common divisor of the amounts that the machine types provide. The total
   * capacity of any set of machines is a multiple of this divisor.
   */
  readonly #steps = new Map<string, number>();
  readonly #solutions: CachedSolution[] = [];

  constructor(kinds: readonly MachineKind[]) {
    this.#kinds = kinds;
    for (const { allocatable } of kinds)
      for (const [resource, amount] of Object.entries(allocatable))
        this.#steps.set(resource, commonDivisor(this.#steps.get(resource) ?? 0, amount));
  }

  /**
   * Returns the minimum cost of a set of machines whose combined capacity covers `amounts`. The result may be
   * approximate, but never exceeds the true minimum. If all available machines together have too little
   * capacity, returns their total cost.
   */
  costFor(amounts: ResourceAmounts): number {
    const needed = this.#inSteps(amounts);
    const known = this.#solutions.findLast(
      (one) => amountsFit(one.needed, needed) && amountsFit(needed, one.capacity),
    );
    if (known) return known.cost;
    const kinds = this.#kinds;
    const model = modelOf(kinds, needed);
    const whole = solve({ ...model, integers: true }, { maxIterations });
    if (whole.status !== 'optimal') {
      const { status, result } = solve(model);
      return status === 'optimal' ? result : kinds.reduce((sum, { cost, atMost }) => sum + cost * atMost, 0);
    }
    const capacity: ResourceAmounts = {};
    for (const [kind, count] of whole.variables)
      addAmounts(capacity, kinds[kind]!.allocatable, Math.round(count));
    if (this.#solutions.push({ needed, capacity, cost: whole.result }) > maxCachedSolutions)
      this.#solutions.shift();
    return whole.result;
  }

  /**
   * Rounds each requested amount up to a multiple of that resource's step (`#steps`). The step is the
   * greatest common divisor of the machines' capacities for the resource. Rounding does not change which
   * machines are needed, but it speeds up the search for them. Resources that no machine has are dropped.
   */
  #inSteps(amounts: ResourceAmounts): ResourceAmounts {
    const needed: ResourceAmounts = {};
    for (const [resource, amount] of Object.entries(amounts)) {
      const step = this.#steps.get(resource);
      if (step) needed[resource] = Math.ceil(amount / step - slack) * step;
    }
    return needed;
  }
}

function commonDivisor(one: number, other: number): number {
  return other === 0 ? one : commonDivisor(other, one % other);
}

/** Builds the integer program, with one variable per machine type for the number of such machines. */
function modelOf(kinds: readonly MachineKind[], needed: ResourceAmounts) {
  const constraints: Record<string, Constraint> = {};
  const columns = kinds.map(({ cost, atMost }, kind): Record<string, number> => {
    constraints[`kind ${kind}`] = { max: atMost };
    return { cost, [`kind ${kind}`]: 1 };
  });
  for (const [resource, amount] of Object.entries(needed)) {
    // Express each resource as a fraction of the largest machine's capacity. Byte counts are so much larger
    // than CPU counts that the solver would otherwise treat the CPU counts as zero.
    const most = Math.max(...kinds.map(({ allocatable }) => allocatable[resource] ?? 0));
    constraints[`room ${resource}`] = { min: amount / most - slack };
    for (const [kind, { allocatable }] of kinds.entries())
      columns[kind]![`room ${resource}`] = (allocatable[resource] ?? 0) / most;
  }
  return {
    objective: 'cost',
    direction: 'minimize',
    constraints,
    variables: [...columns.entries()],
  } as const;
}
