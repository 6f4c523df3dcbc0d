/** Builds a scheduling profile from the options passed to the library's `taskScheduler`. */
import type { SchedulerPlugin } from '../../client/scheduler-plugin.ts';
import type { Plugin } from '../core/plugin.ts';
import { bestFit, type ScoredResource } from '../core/plugins/best-fit.ts';
import { interTaskAffinity } from '../core/plugins/inter-task-affinity.ts';
import { leastAllocated } from '../core/plugins/least-allocated.ts';
import { nodeAffinity } from '../core/plugins/node-affinity.ts';
import { nodeResourcesFit } from '../core/plugins/node-resources-fit.ts';
import { nodeUnschedulable } from '../core/plugins/node-unschedulable.ts';
import { prioritySort } from '../core/plugins/priority-sort.ts';
import { topologySpread } from '../core/plugins/topology-spread.ts';
import { type PluginEntry, Profile } from '../core/profile.ts';
import type { Snapshot } from '../core/snapshot/snapshot.ts';
import { isolatedPlugin } from '../user-plugins/isolated-plugin.ts';

/**
 * The strategy for choosing among the nodes on which a task fits. Nodes are compared by the mean utilization
 * of the listed resources. `pack` prefers the fullest node, which keeps other nodes empty. `spread` prefers
 * the emptiest node. An empty list means no preference.
 */
export type Fitness = { pack: readonly string[] } | { spread: readonly string[] };

export interface ProfileOptions {
  fitness: Fitness;
  plugins: readonly SchedulerPlugin[];
}

export function profileFor({ fitness, plugins }: ProfileOptions): Profile {
  return new Profile([
    { plugin: prioritySort },
    { plugin: offered },
    { plugin: nodeAffinity, weight: 2 },
    { plugin: nodeResourcesFit },
    { plugin: topologySpread, weight: 2 },
    { plugin: interTaskAffinity, weight: 2 },
    { plugin: fitnessPlugin(fitness), breaksTies: true },
    ...plugins.map(entryOf),
  ]);
}

const offered: Plugin<object> = {
  ...nodeUnschedulable,
  name: 'Offered',
  explain: () => [{ reason: 'without a resource offer' }],
};

function fitnessPlugin(fitness: Fitness): Plugin<never, ScoredResource[]> {
  const isPacking = 'pack' in fitness;
  const resources = isPacking ? fitness.pack : fitness.spread;
  return {
    ...(isPacking ? bestFit : leastAllocated),
    name: 'Fitness',
    preScore({ requests }, snapshot: Snapshot) {
      const counted = resources.flatMap((resource): ScoredResource[] => {
        const columns = snapshot.resource(resource);
        return columns ? [{ resource, amount: requests[resource] ?? 0, columns }] : [];
      });
      return counted.length > 0 ? counted : undefined;
    },
  };
}

/**
 * Adapts a user's plugin to run in this process without a sandbox. No sandbox is needed, because the plugin
 * comes from the program that calls this library. If the plugin throws, that program receives the error.
 */
function entryOf(plugin: SchedulerPlugin): PluginEntry {
  const { name, weight = 1, readsFree = false, filter, score } = plugin;
  const description = { name, weight, readsFree, filters: filter !== undefined, scores: score !== undefined };
  return {
    weight,
    plugin: isolatedPlugin({
      description,
      sandbox: {
        call: ({ point, task, nodes }) => nodes.map((node) => plugin[point]?.(task, node) ?? null),
      },
    }),
  };
}
