/**
 * The scheduler plugin interface. It consists of kube-scheduler's extension points, in the order in which a
 * task passes through them. A plugin has a name and implements any subset of the extension points. `Profile`
 * (profile.ts) collects the plugins for each extension point, and `scheduleTask` (schedule.ts) calls them.
 *
 * Plugins process all nodes in one call: a filter marks the nodes that it rejects, and a scorer fills in the
 * score of every node. Plugins must be pure, with no clock, randomness or I/O.
 *
 * A plugin can also implement two methods that evaluate a single node: `admits` filters it, and `scoreSlot`
 * scores it. With these, the scheduler can cache results for equivalent tasks and reevaluate only the nodes
 * that changed (class-index.ts). If any plugin lacks them, the scheduler scans all nodes for every task. That
 * is slower, but gives the same decisions.
 *
 * For the cache to be correct, the single-node methods may depend only on:
 * - The node being evaluated.
 * - The task's equivalence class (its `signature`).
 * - The task counts per topology domain, if the plugin provides them through `ledgerOf`.
 */
import type { Task } from '../../api/kinds/tasks/task.ts';
import type { DomainLedger } from './domain-ledger.ts';
import type { NodeChange } from './snapshot/node-facts.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';
import type { TaskIdentity } from './snapshot/task-identity.ts';
import type { Topology } from './snapshot/topology.ts';

/**
 * The filter result that marks a node as feasible, which means that no filter has rejected the node so far.
 */
export const feasible = 0;
/**
 * The filter result that marks an unused row of the scheduler's node table, meaning a row that holds no node.
 */
export const absent = 255;

/**
 * The filter results of all nodes. A filter rejects a node by writing its own number (`mark`) into the node's
 * entry. Filters are numbered by their position in the filter list, starting at 1.
 */
export interface FilterResults {
  /**
   * The filter result for each node, indexed by the node's row in the scheduler's table of nodes. Each entry
   * is one of:
   * - `feasible`: no filter has rejected the node.
   * - `absent`: there is no node in this row.
   * - The position in the filter list (starting at 1) of the first filter that rejected the node.
   */
  readonly column: Uint8Array;
  /**
   * The value that a filter plugin writes into the array above to reject a node. Each filter gets a different
   * value, so the scheduler can later tell which filter rejected the node. A filter must not overwrite the
   * entry of a node that is already rejected or absent.
   */
  readonly mark: number;
}

/** A reason why a filter rejects a node. */
export interface Rejection {
  /** A phrase that follows a node count in messages, such as "insufficient cpu" or "cordoned". */
  reason: string;
  /** Describes the shortage if the node was rejected because it has too little of a resource. */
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
  /** A one-word name for the scheduling constraint that this suggestion relaxes, such as `nodeSelector`. */
  kind: string;
  /**
   * Describes the suggested change to the task as an "if" clause for users, such as `if the required node
   * affinity were removed`.
   */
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
   * A PersistentVolumeClaim has changed, which affects the tasks that use it. If `claim` is undefined, all
   * tasks that use any PersistentVolumeClaim are affected. `endsHold` is set when the claim is usable again
   * after a move or a restore. Its tasks are down until then, so they skip their backoff.
   */
  | { type: 'ClaimChanged'; claim: string | undefined; endsHold?: true };

/** A change to one node or to the tasks on it. */
export type SlotEvent =
  | { type: 'NodeAdded'; slot: number }
  | { type: 'NodeChanged'; slot: number; changes: ReadonlySet<NodeChange> }
  | { type: 'NodeRemoved'; slot: number }
  /**
   * A task's resources were freed on a node. `identity` and `priority` describe that task, and are unset if
   * the task is unknown.
   */
  | { type: 'TaskReleased'; slot: number; identity?: TaskIdentity; priority?: number }
  | { type: 'TaskPlaced'; slot: number; identity: TaskIdentity };

/**
 * A scheduler plugin. For each task, the plugin first computes the data that it needs to filter nodes (its
 * filter state) and to score them (its score state). If a state is undefined, the scheduler skips that step
 * of the plugin for the task.
 */
export interface Plugin<FilterState = unknown, ScoreState = unknown> {
  readonly name: string;
  /**
   * Whether the plugin's filter (`admits`) and score (`scoreSlot`) for a node depend only on the node's own
   * attributes, and not on the tasks that run on the node.
   */
  readonly readsNodeFactsOnly?: boolean;
  /**
   * Whether the plugin reads task labels. The scheduler shares cached results between equivalent tasks, and
   * normally ignores labels when it compares tasks. If this is set, tasks with different labels are not
   * treated as equivalent.
   */
  readonly readsTaskLabels?: boolean;
  /**
   * Whether the plugin's result for one node also depends on other nodes, as with topology spread. Such a
   * plugin must implement `ledgerOf`, which returns the task counts per topology domain that the result
   * depends on.
   */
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
   * Lets preemption skip nodes that would fail this filter even with all their tasks evicted. Takes the
   * result of `preFilter`, and returns a copy without the requirements that evictions could satisfy. For
   * example, the volume filter drops its need for free disk space, but still requires the node that holds an
   * existing volume. Returns undefined if no requirement remains, as for host ports.
   *
   * Implement this method if the filter's result depends on which tasks run on a node. It need not cover
   * resource totals, which the scheduler checks separately.
   */
  cleared?(state: FilterState): FilterState | undefined;
  /**
   * Returns all reasons why `filter` rejects the node. There must be at least one reason. A plugin that
   * implements `filter` must also implement this method.
   */
  explain?(state: FilterState, snapshot: Snapshot, slot: number): Rejection[];
  /**
   * Suggests constraints that could be removed from the task so that `filter` rejects fewer nodes. The caller
   * verifies each suggestion by simulation. Score plugins do not need this method, because they never reject
   * a node.
   */
  relax?(task: Task, snapshot: Snapshot, asked: SchedulingTask): Relaxation[];
  /**
   * Reports whether the event could make the task fit on a node that this plugin's `filter` rejected
   * (KEP-4247, QueueingHint). If this method is not implemented, every event is assumed to help.
   */
  hint?(event: SlotEvent, task: SchedulingTask, snapshot: Snapshot): boolean;

  /**
   * Computes the state that the plugin's `score` method needs. The `verdicts` argument holds each node's
   * filter result, and shows which nodes passed the filters.
   */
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
  /**
   * Computes the score of a single node. The plugin's `score` method scores many nodes at once, and both
   * methods must give a node exactly the same score.
   */
  scoreSlot?(state: ScoreState, snapshot: Snapshot, slot: number): number;
  /**
   * Scales one node's raw score to the range 0 to 100, given the lowest and highest raw scores of all
   * feasible nodes. It corresponds to kube-scheduler's NormalizeScore. Without this method, the single-node
   * scoring method above must itself produce a score from 0 to 100.
   */
  normalize?(raw: number, bounds: ScoreBounds): number;
  /**
   * Returns the plugin's counts of matching tasks per topology domain, such as per zone. The scheduler keeps
   * the counts up to date for as long as it caches the plugin's state. Implement this method only if the
   * result for a node depends on tasks on other nodes, as with topology spread.
   *
   * The scheduler runs such a plugin on one node and reuses the result for similar nodes. The plugin must
   * therefore give two nodes the same filter result and score if, for each of its rules, one of these holds:
   * - The nodes are in the same domain.
   * - Their domains have at most 8 nodes each (`smallDomain` in domain-ledger.ts) and equally many matching
   *   tasks. An example is two hosts that run no matching task, under a per-host rule.
   */
  ledgerOf?(state: FilterState | ScoreState): DomainLedger;
  /**
   * Implement this method if the plugin's score depends on the task's job. The scheduler shares cached scores
   * between jobs, so it must compute such a score again for each task. This method limits that work to a few
   * nodes.
   *
   * Returns a map whose keys are the indexes of the nodes that may score below 100. For example, job
   * spreading lists the nodes that already run a task of the job. The map's values are ignored. Every other
   * node must score exactly 100.
   */
  exceptions?(state: ScoreState): ReadonlyMap<number, unknown>;
  /**
   * Returns the topologies that determine the plugin's score. For example, zone and rack means that nodes in
   * the same zone and rack score the same, so the scheduler scores only one of them.
   *
   * Implement this method if the score depends on the task's job, and so cannot be cached across jobs, but is
   * the same throughout a rack or zone. An example is spreading a job's tasks over zones. If the score
   * differs from node to node, implement `exceptions` instead.
   *
   * Return an empty list if this task's job does not affect the score. All non-empty lists for tasks with
   * identical scheduling requirements must be equal.
   */
  domainsFor?(task: SchedulingTask, snapshot: Snapshot): readonly Topology[];
}
