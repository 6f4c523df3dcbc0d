/**
 * Adapts a user-written plugin to the scheduler's plugin interface. The plugin is called in its sandbox once
 * for all nodes, and again for each node whose relevant fields change. A plugin that throws, times out or
 * returns an invalid result is disabled: it no longer filters or scores, and `onFailure` is called.
 */
import type { PluginAmounts, PluginNode } from '../../client/scheduler-plugin.ts';
import type { SchedulingTask } from '../core/cell/scheduling-task.ts';
import type { Snapshot } from '../core/cell/snapshot.ts';
import { feasible, type Plugin } from '../core/plugin.ts';
import { type PluginDescription, type PluginSandbox, textOf } from './plugin-sandbox.ts';

export interface PluginFailure {
  plugin: string;
  message: string;
}

export interface IsolatedPluginOptions {
  sandbox: Pick<PluginSandbox, 'call'>;
  description: PluginDescription;
  /**
   * Called when the plugin fails and is disabled. If unset, the error aborts the current decision and the
   * plugin stays enabled.
   */
  onFailure?: (failure: PluginFailure) => void;
}

type Point = 'filter' | 'score';

/** The plugin's cached results by node slot. Each is valid for the node generation in `asOf`. */
interface Answers<T> {
  task: SchedulingTask;
  values: (T | undefined)[];
  asOf: number[];
}

export function isolatedPlugin({ sandbox, description, onFailure }: IsolatedPluginOptions): Plugin {
  const { name, filters, scores, readsFree } = description;
  let isOff = false;

  /** Returns the sequence number of the node's last change that is visible to the plugin. */
  function changeOf({ generation, factsGeneration }: Snapshot, slot: number): number {
    return (readsFree ? generation : factsGeneration)[slot]!;
  }

  function ask<T>(point: Point, answers: Answers<T>, snapshot: Snapshot, slots: readonly number[]): void {
    if (isOff) return;
    try {
      const nodes = slots.map((slot) => nodeAt(snapshot, slot, readsFree));
      const said = sandbox.call({ plugin: name, point, task: pluginTask(answers.task), nodes });
      for (const [at, slot] of slots.entries()) {
        answers.values[slot] = checked(point, said[at]) as T | undefined;
        answers.asOf[slot] = changeOf(snapshot, slot);
      }
    } catch (error) {
      if (!onFailure) throw error;
      isOff = true;
      onFailure({ plugin: name, message: textOf(error) });
    }
  }

  function answersFor<T>(point: Point, task: SchedulingTask, snapshot: Snapshot): Answers<T> | undefined {
    const answers: Answers<T> = { task, values: [], asOf: [] };
    const slots: number[] = [];
    for (let slot = 0; slot < snapshot.size; slot++) if (snapshot.present[slot] === 1) slots.push(slot);
    ask(point, answers, snapshot, slots);
    return isOff ? undefined : answers;
  }

  function at<T>(point: Point, answers: Answers<T>, snapshot: Snapshot, slot: number): T | undefined {
    if (answers.asOf[slot] !== changeOf(snapshot, slot)) ask(point, answers, snapshot, [slot]);
    return isOff ? undefined : answers.values[slot];
  }

  const filtering: Plugin<Answers<string>, never> = {
    name,
    preFilter: (task, snapshot) => answersFor('filter', task, snapshot),
    filter(answers, snapshot, { column, mark }) {
      for (let slot = 0; slot < snapshot.size; slot++)
        if (column[slot] === feasible && at('filter', answers, snapshot, slot) !== undefined)
          column[slot] = mark;
    },
    admits: (answers, snapshot, slot) => at('filter', answers, snapshot, slot) === undefined,
    explain: (answers, snapshot, slot) => [{ reason: at('filter', answers, snapshot, slot) ?? '' }],
  };
  const scoring: Plugin<never, Answers<number>> = {
    name,
    preScore: (task, snapshot) => answersFor('score', task, snapshot),
    score(answers, snapshot, column) {
      for (let slot = 0; slot < snapshot.size; slot++)
        if (snapshot.present[slot] === 1) column[slot] = at('score', answers, snapshot, slot) ?? 0;
    },
    scoreSlot: (answers, snapshot, slot) => at('score', answers, snapshot, slot) ?? 0,
  };
  return {
    readsNodeFactsOnly: !readsFree,
    readsTaskLabels: true,
    ...(filters ? filtering : {}),
    ...(scores ? scoring : {}),
    name,
  } as Plugin;
}

function checked(point: Point, said: unknown): unknown {
  if (point === 'filter') {
    if (said === null || (typeof said === 'string' && said !== '')) return said ?? undefined;
    throw new TypeError(
      `filter() returned ${JSON.stringify(said)}; it must return a non-empty reason or undefined`,
    );
  }
  if (typeof said === 'number' && said >= 0 && said <= 100) return said;
  throw new TypeError(`score() returned ${JSON.stringify(said)}; it must return a number from 0 to 100`);
}

function pluginTask({ identity, requests, priority, nodeSelector }: SchedulingTask) {
  const { namespace, labels } = identity;
  return { namespace, labels, requests, priority, nodeSelector };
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
