/**
 * Prefers the node where the task adds the least GPU fragmentation. Fragmentation is free GPU capacity that
 * future tasks are unlikely to be able to use. The cluster's current GPU tasks serve as the forecast of
 * future tasks (gpu-demand.ts). The method is fragmentation gradient descent (FGD; Weng et al., USENIX
 * ATC'23).
 *
 * GPU tasks go where the remaining GPU capacity stays usable. Tasks without GPUs avoid taking the CPU that is
 * needed to use idle GPUs.
 *
 * The integer part of the score reflects the change in expected fragmentation. A node scores 50 for no
 * change, more for a decrease, and about 26 if a whole GPU becomes unusable.
 *
 * The fractional part breaks ties (docs/design/0005):
 * - For GPU tasks it is 0. Ties then go to the first node by name, which fills up while the others stay
 *   empty.
 * - For other tasks it favors nodes with fewer idle GPUs, and then a tighter fit.
 */
import { chooseDevices, gpuMilli, wholeDevice } from '../../../api/kinds/tasks/devices.ts';
import type { Plugin } from '../plugin.ts';
import { ExpectedFragmentation, type TypicalTask } from '../snapshot/expected-fragmentation.ts';
import type { GpuDemand } from '../snapshot/gpu-demand.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { ResourceColumns, Snapshot } from '../snapshot/snapshot.ts';
import { bestFit, type ScoredResource } from './best-fit.ts';
import { admitsByAffinity } from './node-affinity.ts';

interface Typical extends TypicalTask {
  admits: (slot: number) => boolean;
}

interface ScoreState {
  cpuMilli: number;
  milli: number;
  cpu: ResourceColumns | undefined;
  fit: ScoredResource[];
  typicals: readonly Typical[];
  /**
   * Caches the calculators that estimate how much of a node's free GPU capacity the cluster's typical tasks
   * could not use. Only tasks whose node affinity matches the node can use its GPUs, so different nodes can
   * need different calculators.
   * - `kinds`: the calculators, keyed by which typical tasks match. For example, "101" is for nodes that
   *   match the first and the third.
   * - `bySlot`: each node's calculator, by node index.
   * - `asOf`: each node's version when its calculator was chosen. A newer version means that it must be
   *   chosen again.
   */
  kinds: Map<string, ExpectedFragmentation>;
  bySlot: (ExpectedFragmentation | undefined)[];
  asOf: number[];
}

export const fragmentation = {
  name: 'Fragmentation',

  preScore({ requests }: Pick<SchedulingTask, 'requests'>, snapshot: Snapshot): ScoreState | undefined {
    const { gpuDemand } = snapshot;
    if (gpuDemand.length === 0) return undefined;
    return {
      cpuMilli: requests['cpu'] ?? 0,
      milli: requests[gpuMilli] ?? 0,
      cpu: snapshot.resource('cpu'),
      fit: bestFit.preScore({ requests }, snapshot),
      typicals: gpuDemand.map(({ demand, share }) => ({ ...typicalOf(demand, snapshot), share })),
      kinds: new Map(),
      bySlot: [],
      asOf: [],
    };
  },

  score(state, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = scoreAt(state, snapshot, slot);
  },

  explainScore(state, snapshot, slot) {
    const free = snapshot.deviceFree(slot);
    const left = leftOf(free, state.milli) ?? free;
    const grown = Math.round(grownAt(state, snapshot, { slot, free, left }));
    if (grown === 0)
      return 'placing the task here does not change GPU fragmentation (free GPU capacity that typical tasks cannot use)';
    return `placing the task here ${grown > 0 ? 'increases' : 'decreases'} GPU fragmentation (free GPU capacity that typical tasks cannot use) by ${Math.abs(grown)} thousandths of a GPU`;
  },

  scoreSlot: scoreAt,
} satisfies Plugin<never, ScoreState>;

function typicalOf(demand: GpuDemand, snapshot: Snapshot): Omit<Typical, 'share'> {
  const { cpuMilli, milli } = demand;
  return {
    cpuMilli,
    gpus: Math.ceil(milli / wholeDevice),
    gpuMilli: Math.min(milli, wholeDevice),
    admits: admitsByAffinity(demand, snapshot),
  };
}

function scoreAt(state: ScoreState, snapshot: Snapshot, slot: number): number {
  const free = snapshot.deviceFree(slot);
  const left = leftOf(free, state.milli);
  if (left === undefined) return 0;
  const gradient = Math.round(
    100 / (1 + Math.exp(grownAt(state, snapshot, { slot, free, left }) / wholeDevice)),
  );
  if (state.milli > 0) return gradient;
  const waiting = free.reduce((sum, milli) => sum + milli, 0) / wholeDevice;
  const fit = bestFit.scoreSlot(state.fit, snapshot, slot) / 100;
  return gradient + 1 / (2 + waiting + Math.max(0, 1 - fit));
}

interface Placing {
  slot: number;
  /**
   * The free capacity of each of the node's GPUs, in thousandths of a GPU:
   * - `free`: before the task is placed.
   * - `left`: after the task is placed.
   */
  free: readonly number[];
  left: readonly number[];
}

/**
 * Returns how much placing the task would increase the node's expected fragmentation, in thousandths of a
 * GPU. Expected fragmentation is the free GPU capacity that a typical task could not use.
 */
function grownAt(state: ScoreState, snapshot: Snapshot, { slot, free, left }: Placing): number {
  if (free.length === 0) return 0;
  const expected = expectedAt(state, snapshot, slot);
  const cpuFree = state.cpu?.free[slot] ?? 0;
  return expected.of(cpuFree - state.cpuMilli, left) - expected.of(cpuFree, free);
}

/**
 * Returns the free capacity of each GPU, in thousandths of a GPU, after placing the request. Returns
 * undefined if the request does not fit.
 */
function leftOf(free: readonly number[], milli: number): readonly number[] | undefined {
  if (milli === 0) return free;
  const chosen = chooseDevices(free, milli);
  if (!chosen) return undefined;
  const left = [...free];
  for (const device of chosen) left[device]! -= Math.min(milli, wholeDevice);
  return left;
}

function expectedAt(state: ScoreState, { factsGeneration }: Snapshot, slot: number): ExpectedFragmentation {
  const { typicals, kinds, bySlot, asOf } = state;
  const known = bySlot[slot];
  if (known && asOf[slot] === factsGeneration[slot]) return known;
  let key = '';
  for (const { admits } of typicals) key += admits(slot) ? '1' : '0';
  let expected = kinds.get(key);
  if (!expected) {
    expected = new ExpectedFragmentation(typicals.filter((_, at) => key[at] === '1'));
    kinds.set(key, expected);
  }
  bySlot[slot] = expected;
  asOf[slot] = factsGeneration[slot]!;
  return expected;
}
