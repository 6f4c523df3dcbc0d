/**
 * Adapts a user-written plugin to the scheduler's plugin interface. The plugin runs in a sandbox. The first
 * call evaluates all nodes. After that, a node is evaluated again only if a field that the plugin can read
 * changes.
 * If the plugin throws, times out or returns an invalid result, it is disabled and `onFailure` is called. A
 * disabled plugin no longer filters or scores nodes.
 */
import type { PluginAmounts, PluginNode } from '../../client/scheduler-plugin.ts';
import { feasible, type Plugin } from '../core/plugin.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import type { Snapshot } from '../core/snapshot/snapshot.ts';
import { type PluginDescription, type PluginSandbox, sandboxErrorMessage } from './plugin-sandbox.ts';

export interface PluginFailure {
  plugin: string;
  message: string;
}

export interface IsolatedPluginOptions {
  sandbox: Pick<PluginSandbox, 'call'>;
  description: PluginDescription;
  /**
   * Called when the plugin fails, which also disables the plugin. If this callback is unset, a failure
   * instead aborts the current scheduling decision, and the plugin stays enabled.
   */
  onFailure?: (failure: PluginFailure) => void;
}

type Point = 'filter' | 'score';

/**
 * Caches the plugin's result for one task on each node. The arrays are indexed by node. Each node has a
 * change counter, and `asOf` holds its value at the time the result was computed. A result is stale once the
 * counter changes.
 */
interface PluginResults<T> {
  task: SchedulingTask;
  values: (T | undefined)[];
  asOf: number[];
}

export function isolatedPlugin({ sandbox, description, onFailure }: IsolatedPluginOptions): Plugin {
  const { name, filters, scores, readsFree } = description;
  let isOff = false;

  /**
   * Returns a version number for the node data that this plugin reads. The plugin's cached result for the
   * node is valid as long as the number stays the same. Changes to the node's free resources count only if
   * the plugin reads them.
   */
  function changeOf({ generation, factsGeneration }: Snapshot, slot: number): number {
    return (readsFree ? generation : factsGeneration)[slot]!;
  }

  function callPlugin<T>(
    point: Point,
    results: PluginResults<T>,
    snapshot: Snapshot,
    slots: readonly number[],
  ): void {
    if (isOff) return;
    try {
      const nodes = slots.map((slot) => nodeAt(snapshot, slot, readsFree));
      const returned = sandbox.call({ plugin: name, point, task: pluginTask(results.task), nodes });
      for (const [at, slot] of slots.entries()) {
        results.values[slot] = checked(point, returned[at]) as T | undefined;
        results.asOf[slot] = changeOf(snapshot, slot);
      }
    } catch (error) {
      if (!onFailure) throw error;
      isOff = true;
      onFailure({ plugin: name, message: sandboxErrorMessage(error) });
    }
  }

  function resultsFor<T>(
    point: Point,
    task: SchedulingTask,
    snapshot: Snapshot,
  ): PluginResults<T> | undefined {
    const results: PluginResults<T> = { task, values: [], asOf: [] };
    const slots: number[] = [];
    for (let slot = 0; slot < snapshot.size; slot++) if (snapshot.present[slot] === 1) slots.push(slot);
    callPlugin(point, results, snapshot, slots);
    return isOff ? undefined : results;
  }

  function at<T>(point: Point, results: PluginResults<T>, snapshot: Snapshot, slot: number): T | undefined {
    if (results.asOf[slot] !== changeOf(snapshot, slot)) callPlugin(point, results, snapshot, [slot]);
    return isOff ? undefined : results.values[slot];
  }

  const filtering: Plugin<PluginResults<string>, never> = {
    name,
    preFilter: (task, snapshot) => resultsFor('filter', task, snapshot),
    filter(results, snapshot, { column, mark }) {
      for (let slot = 0; slot < snapshot.size; slot++)
        if (column[slot] === feasible && at('filter', results, snapshot, slot) !== undefined)
          column[slot] = mark;
    },
    admits: (results, snapshot, slot) => at('filter', results, snapshot, slot) === undefined,
    explain: (results, snapshot, slot) => [{ reason: at('filter', results, snapshot, slot) ?? '' }],
  };
  const scoring: Plugin<never, PluginResults<number>> = {
    name,
    preScore: (task, snapshot) => resultsFor('score', task, snapshot),
    score(results, snapshot, column) {
      for (let slot = 0; slot < snapshot.size; slot++)
        if (snapshot.present[slot] === 1) column[slot] = at('score', results, snapshot, slot) ?? 0;
    },
    scoreSlot: (results, snapshot, slot) => at('score', results, snapshot, slot) ?? 0,
  };
  return {
    readsNodeFactsOnly: !readsFree,
    readsTaskLabels: true,
    ...(filters ? filtering : {}),
    ...(scores ? scoring : {}),
    name,
  } as Plugin;
}

function checked(point: Point, returned: unknown): unknown {
  if (point === 'filter') {
    if (returned === null || (typeof returned === 'string' && returned !== '')) return returned ?? undefined;
    throw new TypeError(
      `filter() returned ${JSON.stringify(returned)}; it must return a non-empty reason or undefined`,
    );
  }
  if (typeof returned === 'number' && returned >= 0 && returned <= 100) return returned;
  throw new TypeError(`score() returned ${JSON.stringify(returned)}; it must return a number from 0 to 100`);
}

function pluginTask({ identity, requests, priority, nodeSelector }: SchedulingTask) {
  const { namespace, labels } = identity;
  // Plugins see the integer in the task's spec, not the fraction by which `best-effort` ranks below 0.
  return { namespace, labels, requests, priority: priority | 0, nodeSelector };
}

function nodeAt(snapshot: Snapshot, slot: number, readsFree: boolean): PluginNode {
  const { names, labels, taintSets, taintSet } = snapshot;
  return {
    name: names[slot] ?? '',
    labels: labels[slot] ?? {},
    taints: taintSets[taintSet[slot]!] ?? [],
    allocatable: amountsOf(snapshot, slot, 'allocatable'),
    ...(readsFree ? { free: amountsOf(snapshot, slot, 'free') } : {}),
  };
}

function amountsOf({ resources }: Snapshot, slot: number, column: 'allocatable' | 'free'): PluginAmounts {
  const amounts: Record<string, number> = {};
  for (const [resource, columns] of resources) {
    const amount = columns[column][slot]!;
    if (Number.isFinite(amount)) amounts[resource] = amount;
  }
  return amounts;
}
