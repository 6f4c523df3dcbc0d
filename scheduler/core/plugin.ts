/**
 * The scheduler plugin interface: kube-scheduler's extension points, in the order in which a task passes
 * through them. A plugin has a name and implements any of them. `Profile` (profile.ts) collects the plugins
 * for each extension point, and `scheduleTask` (schedule.ts) calls them.
 *
 * Plugins process all nodes in one call: a filter marks the nodes that it rejects, and a scorer fills in the
 * score of every node. Plugins must be pure, with no clock, randomness or I/O.
 *
 * `admits` and `scoreSlot` evaluate a single node, which lets the scheduler cache results for equivalent
 * tasks and reevaluate only changed nodes (class-index.ts). They may depend only on that node and the task's
 * signature, plus per-domain counts if the plugin has `ledgerOf`. If any plugin lacks them, the scheduler
 * scans all nodes for every task, which is slower but gives the same decisions.
 */
import type { Task } from '../../api/kinds/tasks/task.ts';
import type { DomainLedger } from './domain-ledger.ts';
import type { NodeChange } from './snapshot/node-facts.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';
import type { TaskIdentity } from './snapshot/task-identity.ts';
import type { Topology } from './snapshot/topology.ts';

/** The filter result of a node that no filter has rejected so far. */
export const feasible = 0;
/** The filter result for a row of the node table that holds no node. */
export const absent = 255;

/**
 * The filter results of all nodes. A filter rejects a node by writing its mark, which is its index among the
 * filters plus 1.
 */
export interface FilterResults {
  /**
   * The filter result for each row of the node table: `feasible`, `absent`, or the number of the first filter
   * that rejected the node.
   */
  readonly column: Uint8Array;
  /**
   * The number that the current filter writes for each node that it rejects. The filter may only overwrite
   * `feasible` entries.
   */
  readonly mark: number;
}

/** A reason why a filter rejects a node. */
export interface Rejection {
  /** A phrase that follows a node count in messages, such as "insufficient cpu" or "cordoned". */
  reason: string;
  /** The missing amount, if the reason is an insufficient resource. */
  shortage?: Shortage;
}

/** A node's shortfall of one resource. CPU is in millicores and everything else in whole units. */
export interface Shortage {
  resource: string;
  missing: number;
  requested: number;
  allocatable: number;
}

/** A constraint that could be removed from a task to make it schedulable. */
export interface Relaxation {
  /** A one-word name for the affected field, such as `nodeSelector`. */
  kind: string;
  /** The condition shown to users, such as `if the required node affinity were removed`. */
  text: string;
  change: (spec: Task['spec']) => Partial<Task['spec']>;
}

/** The lowest and highest raw scores among the feasible nodes. NaN scores are ignored. */
export interface ScoreBounds {
  least: number;
  most: number;
}

/** A cluster change that may make pending tasks schedulable. */
export type ClusterEvent =
  | SlotEvent
  /**
   * A change that affects the tasks that use this PersistentVolumeClaim. If `claim` is undefined, the change
   * affects every task that uses any PersistentVolumeClaim.
   */
  | { type: 'ClaimChanged'; claim: string | undefined };

/** A change to one node or to the tasks on it. */
export type SlotEvent =
  | { type: 'NodeAdded'; slot: number }
  | { type: 'NodeChanged'; slot: number; changes: ReadonlySet<NodeChange> }
  | { type: 'NodeRemoved'; slot: number }
  /**
   * Resources were freed on the node. `identity` and `priority` are unset if the task that held them is
   * unknown.
   */
  | { type: 'TaskReleased'; slot: number; identity?: TaskIdentity; priority?: number }
  | { type: 'TaskPlaced'; slot: number; identity: TaskIdentity };

/**
 * A scheduler plugin. It computes its filter state and score state once per task; an undefined state skips
 * the plugin for that task.
 */
export interface Plugin<FilterState = unknown, ScoreState = unknown> {
  readonly name: string;
  /**
   * Whether `admits` and `scoreSlot` depend only on the node's own attributes, and not on the tasks on it.
   */
  readonly readsNodeFactsOnly?: boolean;
  /**
   * Whether the plugin reads task labels. The scheduler shares cached results between equivalent tasks, and
   * normally ignores labels when it compares tasks. If this is set, tasks with different labels are not
   * treated as equivalent.
   */
  readonly readsTaskLabels?: boolean;
  /** Whether the result for a node also depends on other nodes. Such a plugin implements `ledgerOf`. */
  readonly readsOtherNodes?: boolean;

  /**
   * Returns a reason to keep the task out of the scheduling queue until the task changes, or undefined to
   * admit it.
   */
  preEnqueue?(task: SchedulingTask): string | undefined;
  /**
   * Compares two pending tasks for queue order, as for Array.sort. Exactly one plugin in a profile implements
   * it.
   */
  queueSort?(left: SchedulingTask, right: SchedulingTask): number;

  preFilter?(task: SchedulingTask, snapshot: Snapshot): FilterState | undefined;
  /** Marks the nodes that the task cannot run on. Receives the state returned by `preFilter`. */
  filter?(state: FilterState, snapshot: Snapshot, verdicts: FilterResults): void;
  /** The single-node form of `filter`. Returns true if the node passes. */
  admits?(state: FilterState, snapshot: Snapshot, slot: number): boolean;
  /**
   * Adapts the filter's state for preemption. A filter implements this if it depends on the tasks on a node.
   * The returned state is used to check whether a node would pass after its tasks are preempted. Returning
   * undefined means that every node would pass. Preemption checks resource totals separately.
   */
  cleared?(state: FilterState): FilterState | undefined;
  /**
   * Returns every reason why `filter` rejects the node, and at least one. Must be implemented together with
   * `filter`.
   */
  explain?(state: FilterState, snapshot: Snapshot, slot: number): Rejection[];
  /**
   * Suggests constraints that could be removed from the task so that `filter` rejects fewer nodes. The caller
   * verifies each suggestion by simulation. Scorers need none, because they never reject a node.
   */
  relax?(task: Task, snapshot: Snapshot, asked: SchedulingTask): Relaxation[];
  /**
   * Reports whether the event could make a node pass that `filter` rejected (KEP-4247, QueueingHint). If
   * unset, every event counts.
   */
  hint?(event: SlotEvent, task: SchedulingTask, snapshot: Snapshot): boolean;

  /** Computes the state that `score` needs. `verdicts` shows which nodes passed the filters. */
  preScore?(task: SchedulingTask, snapshot: Snapshot, verdicts: Uint8Array): ScoreState | undefined;
  /**
   * Writes a score from 0 (worst) to 100 (best) for each node that passed the filters. Scores written for
   * other nodes are ignored.
   */
  score?(state: ScoreState, snapshot: Snapshot, scores: Float64Array): void;
  /**
   * Briefly explains the node's score, such as "2 of the job's tasks on this node". Must be implemented
   * together with `score`.
   */
  explainScore?(state: ScoreState, snapshot: Snapshot, slot: number): string;
  /** The single-node form of `score`. Must return exactly the same value. */
  scoreSlot?(state: ScoreState, snapshot: Snapshot, slot: number): number;
  /**
   * Normalizes a raw score relative to the other feasible nodes. If this is implemented, `scoreSlot` returns
   * raw scores.
   */
  normalize?(raw: number, bounds: ScoreBounds): number;
  /**
   * Returns the plugin's task counts per topology domain, which the scheduler keeps up to date while it
   * caches the plugin's state. Only plugins whose result for a node depends on other nodes implement this.
   * Nodes with the same grouping key (`DomainLedger.partOf`) must get the same results from `admits` and
   * `scoreSlot`.
   */
  ledgerOf?(state: FilterState | ScoreState): DomainLedger;
  /**
   * Returns the nodes that may score below 100, as a map keyed by their rows in the node table. All other
   * nodes score exactly 100. A score plugin implements this if its state depends on the task's job, because
   * such state cannot be cached for all equivalent tasks.
   */
  exceptions?(state: ScoreState): ReadonlyMap<number, unknown>;
  /**
   * Returns the topologies, such as zone and rack, that determine this plugin's score: nodes that share a
   * domain in all of them get the same score. Score plugins that depend on the task's job implement either
   * this or `exceptions`. Equivalent tasks (same signature) must always get the same topologies, or none if
   * their job does not affect the score.
   */
  domainsFor?(task: SchedulingTask, snapshot: Snapshot): readonly Topology[];
}
