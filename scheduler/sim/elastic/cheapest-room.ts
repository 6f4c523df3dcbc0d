/** What whole machines cost at least that together have room for so much: a small integer program. */
import { type Constraint, solve } from 'yalps';
import { addAmounts, isWithin, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import type { MachineKind } from '../../cluster-autoscaler/machine-cover.ts';

/** Branches of one search. Among many machines it takes more, and there parts of one make no difference. */
const maxIterations = 2000;
/** Sums of amounts are not exact. */
const slack = 1e-6;
const answersKept = 200;

/** It holds for all from what was needed up to what its machines have. */
interface Answer {
  needed: ResourceAmounts;
  room: ResourceAmounts;
  cost: number;
}

export class CheapestRoom {
  readonly #kinds: readonly MachineKind[];
  /** By resource: any machines together have a multiple of this. */
  readonly #steps = new Map<string, number>();
  readonly #answers: Answer[] = [];

  constructor(kinds: readonly MachineKind[]) {
    this.#kinds = kinds;
    for (const { room } of kinds)
      for (const [resource, amount] of Object.entries(room))
        this.#steps.set(resource, commonDivisor(this.#steps.get(resource) ?? 0, amount));
  }

  /** Never too much. If all machines together have too little: what they all cost. */
  costFor(amounts: ResourceAmounts): number {
    const needed = this.#inSteps(amounts);
    const known = this.#answers.findLast((one) => isWithin(one.needed, needed) && isWithin(needed, one.room));
    if (known) return known.cost;
    const kinds = this.#kinds;
    const model = modelOf(kinds, needed);
    const whole = solve({ ...model, integers: true }, { maxIterations });
    if (whole.status !== 'optimal') {
      const { status, result } = solve(model);
      return status === 'optimal' ? result : kinds.reduce((sum, { cost, atMost }) => sum + cost * atMost, 0);
    }
    const room: ResourceAmounts = {};
    for (const [kind, count] of whole.variables) addAmounts(room, kinds[kind]!.room, Math.round(count));
    if (this.#answers.push({ needed, room, cost: whole.result }) > answersKept) this.#answers.shift();
    return whole.result;
  }

  /** Takes the same machines, and spares the search many branches. What no machine has is left out. */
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

/** A variable for each kind, by its number: how many of it. */
function modelOf(kinds: readonly MachineKind[], needed: ResourceAmounts) {
  const constraints: Record<string, Constraint> = {};
  const columns = kinds.map(({ cost, atMost }, kind): Record<string, number> => {
    constraints[`kind ${kind}`] = { max: atMost };
    return { cost, [`kind ${kind}`]: 1 };
  });
  for (const [resource, amount] of Object.entries(needed)) {
    // In shares of the largest machine: beside bytes, a solver takes cores for nothing.
    const most = Math.max(...kinds.map(({ room }) => room[resource] ?? 0));
    constraints[`room ${resource}`] = { min: amount / most - slack };
    for (const [kind, { room }] of kinds.entries())
      columns[kind]![`room ${resource}`] = (room[resource] ?? 0) / most;
  }
  return {
    objective: 'cost',
    direction: 'minimize',
    constraints,
    variables: [...columns.entries()],
  } as const;
}
