/**
 * A scheduling profile: the plugins for one schedulerName, grouped by extension point, and the scratch
 * buffers that are reused between decisions.
 *
 * Invariant: a decision depends only on the profile's plugins, the snapshot and the task.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Plugin } from './plugin.ts';
import { balancedAllocation } from './plugins/balanced-allocation.ts';
import { bestFit } from './plugins/best-fit.ts';
import { crashAvoidance } from './plugins/crash-avoidance.ts';
import { dataLocality } from './plugins/data-locality.ts';
import { domainSpreading } from './plugins/domain-spreading.ts';
import { firstFit } from './plugins/first-fit.ts';
import { fragmentation } from './plugins/fragmentation.ts';
import { imageLocality } from './plugins/image-locality.ts';
import { interTaskAffinity } from './plugins/inter-task-affinity.ts';
import { jobSpreading } from './plugins/job-spreading.ts';
import { leastAllocated } from './plugins/least-allocated.ts';
import { lifeSegregation } from './plugins/life-segregation.ts';
import { nodeAffinity } from './plugins/node-affinity.ts';
import { nodeDevices } from './plugins/node-devices.ts';
import { nodeFeatures } from './plugins/node-features.ts';
import { nodePorts } from './plugins/node-ports.ts';
import { nodeReady } from './plugins/node-ready.ts';
import { nodeResourcesFit } from './plugins/node-resources-fit.ts';
import { nodeRuntime } from './plugins/node-runtime.ts';
import { nodeUnschedulable } from './plugins/node-unschedulable.ts';
import { prioritySort } from './plugins/priority-sort.ts';
import { reservedCapacity } from './plugins/reserved-capacity.ts';
import { schedulingGates } from './plugins/scheduling-gates.ts';
import { serviceAvoidance } from './plugins/service-avoidance.ts';
import { stranding } from './plugins/stranding.ts';
import { taintToleration } from './plugins/taint-toleration.ts';
import { topologySpread } from './plugins/topology-spread.ts';
import { volumeBinding } from './plugins/volume-binding.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';

export type QueueSort = Plugin & Required<Pick<Plugin, 'queueSort'>>;
type Gate = Plugin & Required<Pick<Plugin, 'preEnqueue'>>;
export type Filter = Plugin & Required<Pick<Plugin, 'preFilter' | 'filter' | 'explain'>>;
export type Scorer = Plugin & Required<Pick<Plugin, 'preScore' | 'score'>>;
export type SlotFilter = Filter & Required<Pick<Plugin, 'admits'>>;
export type SlotScorer = Scorer & Required<Pick<Plugin, 'scoreSlot'>>;

export interface PluginEntry {
  plugin: Plugin;
  /** The weight of the plugin's score relative to other plugins. Defaults to 1. */
  weight?: number;
  /**
   * Whether this plugin's unrounded score breaks ties between nodes with the same total score. If several
   * plugins set this flag, the scheduler uses the first one that applies to the task. If none applies, the
   * scheduler uses the BestFit plugin.
   */
  breaksTies?: boolean;
  /**
   * The names of the score plugins that this plugin replaces. They are skipped whenever this plugin applies
   * to a task.
   */
  insteadOf?: readonly string[];
}

export interface WeightedScorer {
  plugin: Scorer;
  weight: number;
  insteadOf?: readonly string[];
  /**
   * A buffer for the plugin's score of each node in the current decision, indexed by the node's row in the
   * node table.
   */
  column: Float64Array;
}

export interface SlotForms {
  filters: readonly SlotFilter[];
  scorers: readonly { plugin: SlotScorer; weight: number; insteadOf?: readonly string[] }[];
}

/**
 * The default plugins in execution order, with cheap and selective filters first. The weights follow
 * kube-scheduler.
 */
export const defaultPlugins: readonly PluginEntry[] = [
  { plugin: prioritySort },
  { plugin: schedulingGates },
  { plugin: nodeUnschedulable },
  { plugin: nodeReady },
  { plugin: taintToleration, weight: 3 },
  { plugin: nodeAffinity, weight: 2 },
  { plugin: nodeRuntime },
  { plugin: nodeFeatures },
  { plugin: nodePorts },
  { plugin: nodeResourcesFit },
  { plugin: reservedCapacity, weight: 20 },
  { plugin: nodeDevices },
  { plugin: volumeBinding },
  { plugin: topologySpread, weight: 2 },
  { plugin: interTaskAffinity, weight: 2 },
  { plugin: imageLocality },
  { plugin: dataLocality },
  { plugin: jobSpreading, weight: 2 },
  { plugin: domainSpreading },
  { plugin: crashAvoidance, weight: 10 },
  { plugin: serviceAvoidance, weight: 2, insteadOf: [bestFit.name] },
  { plugin: fragmentation, breaksTies: true, insteadOf: [bestFit.name] },
  { plugin: firstFit, weight: 0, breaksTies: true, insteadOf: [bestFit.name, jobSpreading.name] },
  { plugin: bestFit },
];

const packers: readonly Plugin[] = [fragmentation, firstFit, bestFit];
const withoutPacking = defaultPlugins.filter(({ plugin }) => !packers.includes(plugin));

/**
 * The `spread` profile prefers empty nodes and balanced CPU and memory use. Use it when spare capacity on
 * each service's node matters more than keeping whole nodes free.
 */
export const spreadingPlugins: readonly PluginEntry[] = [
  ...withoutPacking,
  { plugin: leastAllocated, breaksTies: true },
  { plugin: balancedAllocation },
];

/**
 * The `hybrid` profile, modeled on Borg. It fills nodes while minimizing stranded resources. A resource is
 * stranded if tasks cannot use it because another resource on the node has run out.
 */
export const hybridPlugins: readonly PluginEntry[] = [...defaultPlugins, { plugin: stranding, weight: 2 }];

/** The `segregate` profile: keeps services and batch tasks on separate nodes, for autoscaled clusters. */
export const segregatingPlugins: readonly PluginEntry[] = [
  ...defaultPlugins,
  { plugin: lifeSegregation, weight: 2 },
];

/** The `best-fit` profile: packs all tasks by best fit, including GPU tasks. */
export const bestFitPlugins: readonly PluginEntry[] = [...withoutPacking, { plugin: bestFit }];

/** The built-in profiles, by the name given to `--profile`. */
export const pluginSets: ReadonlyMap<string, readonly PluginEntry[]> = new Map([
  ['pack', defaultPlugins],
  ['spread', spreadingPlugins],
  ['hybrid', hybridPlugins],
  ['segregate', segregatingPlugins],
  ['best-fit', bestFitPlugins],
]);

/**
 * The maximum number of filter plugins. For each node, the scheduler uses one byte to record which filter
 * rejected the node. The value 255 (`absent`) is reserved for rows of the node table that hold no node.
 */
const maxFilters = 254;

/**
 * The state that each filter plugin computed for one task in its `preFilter` step. The entries are in the
 * same order as `Profile.filters`. An entry is undefined if that filter does not apply to the task.
 */
export type FilterStates = readonly unknown[];

export class Profile {
  readonly plugins: readonly Plugin[];
  readonly queueSort: QueueSort['queueSort'];
  readonly #gates: readonly Gate[];
  readonly filters: readonly Filter[];
  readonly scorers: readonly WeightedScorer[];
  /**
   * The names of the score plugins that can break a tie between nodes, in order of preference. A plugin's
   * score is rounded down before it is added to a node's total, so nodes that differ slightly can tie. The
   * scheduler then compares the exact scores from one of these plugins: the first one that did not skip
   * scoring for the task.
   */
  readonly tieBreakers: readonly string[];
  /**
   * The variants of the filter and score plugins that evaluate one node at a time. The scheduler needs these
   * variants to cache scores. This field is undefined if any plugin cannot evaluate a single node.
   */
  readonly slotForms: SlotForms | undefined;
  /**
   * Scratch buffers for scheduling one task, with one entry per node. `verdicts` holds the filter results,
   * and `totals` holds the weighted sum of the scores.
   */
  verdicts = new Uint8Array(0);
  totals = new Float64Array(0);

  constructor(entries: readonly PluginEntry[] = defaultPlugins) {
    const plugins = entries.map(({ plugin }) => plugin);
    this.plugins = plugins;
    const [sort, ...more] = plugins.filter(isQueueSort);
    if (!sort || more.length > 0)
      throw new ApiError(
        'Invalid',
        'a scheduler profile must have exactly one plugin that implements queueSort',
      );
    this.queueSort = (left, right) => sort.queueSort(left, right);
    this.#gates = plugins.filter((plugin): plugin is Gate => plugin.preEnqueue !== undefined);
    this.filters = plugins.filter(isFilter);
    if (this.filters.length > maxFilters)
      throw new ApiError('Invalid', `a scheduler profile can have at most ${maxFilters} filter plugins`);
    this.scorers = entries.flatMap(({ plugin, weight = 1, insteadOf }) =>
      isScorer(plugin)
        ? [{ plugin, weight, column: new Float64Array(0), ...(insteadOf ? { insteadOf } : {}) }]
        : [],
    );
    const named = entries.filter(({ breaksTies }) => breaksTies);
    this.tieBreakers = [...named, { plugin: bestFit }].map(({ plugin }) => plugin.name);
    this.slotForms = slotFormsOf(this);
  }

  /**
   * Prevents tasks with different labels from sharing cached scheduling results when a plugin reads task
   * labels. Results are cached under `task.signature`, so this method returns a copy of the task whose
   * signature includes the labels. If no plugin reads task labels, it returns the task unchanged.
   */
  sign(task: SchedulingTask): SchedulingTask {
    if (!this.plugins.some(({ readsTaskLabels }) => readsTaskLabels)) return task;
    return { ...task, signature: `${task.signature}\n${task.identity.key}` };
  }

  /**
   * Returns the name of the plugin that keeps the task out of the scheduling queue, together with the reason
   * that the plugin gives. Returns undefined if the task may be scheduled.
   */
  heldBack(task: SchedulingTask): { plugin: string; reason: string } | undefined {
    for (const plugin of this.#gates) {
      const reason = plugin.preEnqueue(task);
      if (reason !== undefined) return { plugin: plugin.name, reason };
    }
    return undefined;
  }

  /** Grows the scratch buffers to hold at least `size` nodes. */
  prepare(size: number): void {
    if (size <= this.verdicts.length) return;
    this.verdicts = new Uint8Array(size * 2);
    this.totals = new Float64Array(size * 2);
    for (const scorer of this.scorers) scorer.column = new Float64Array(size * 2);
  }
}

/**
 * A score plugin can replace other score plugins by naming them in its `insteadOf` setting. Returns
 * `applicable` without the replaced plugins, in the same order.
 */
export function withoutReplacedScorers<T extends Pick<WeightedScorer, 'insteadOf'> & { plugin: Plugin }>(
  applicable: readonly T[],
): readonly T[] {
  const replaced = applicable.flatMap(({ insteadOf = [] }) => insteadOf);
  return replaced.length === 0
    ? applicable
    : applicable.filter(({ plugin }) => !replaced.includes(plugin.name));
}

/**
 * Returns the active score plugin that serves as the tiebreaker. If several nodes have the same total score,
 * this plugin's unrounded score decides between them.
 */
export function tieBreakerOf<T extends { plugin: Plugin }>(
  tieBreakers: readonly string[],
  scorers: readonly T[],
): T | undefined {
  const name = tieBreakers.find((one) => scorers.some(({ plugin }) => plugin.name === one));
  return scorers.find(({ plugin }) => plugin.name === name);
}

function isQueueSort(plugin: Plugin): plugin is QueueSort {
  return plugin.queueSort !== undefined;
}

function isFilter(plugin: Plugin): plugin is Filter {
  return plugin.filter !== undefined && plugin.preFilter !== undefined && plugin.explain !== undefined;
}

function isScorer(plugin: Plugin): plugin is Scorer {
  return plugin.score !== undefined && plugin.preScore !== undefined;
}

/**
 * Returns the filter and score plugins if their results can be cached, and otherwise undefined. Caching
 * requires that every plugin can evaluate a single node. It also requires all weights to be non-negative
 * integers, because only integer sums are independent of the order of addition.
 */
function slotFormsOf({ filters, scorers }: Pick<Profile, 'filters' | 'scorers'>): SlotForms | undefined {
  const ownFilters = filters.filter((plugin): plugin is SlotFilter => plugin.admits !== undefined);
  const ownScorers = scorers.flatMap((scorer) => {
    const { plugin, weight } = scorer;
    return isSlotScorer(plugin) && Number.isInteger(weight) && weight >= 0 ? [{ ...scorer, plugin }] : [];
  });
  const isComplete = ownFilters.length === filters.length && ownScorers.length === scorers.length;
  return isComplete ? { filters: ownFilters, scorers: ownScorers } : undefined;
}

function isSlotScorer(plugin: Scorer): plugin is SlotScorer {
  return plugin.scoreSlot !== undefined;
}
