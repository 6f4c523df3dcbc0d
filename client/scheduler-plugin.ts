/**
 * Custom filter and score plugins for the scheduler. The scheduler profile names the plugin file (`plugins:
 * licences.ts`), whose default export is a SchedulerPlugin or an array of them.
 *
 * Invariant: `filter` and `score` must depend only on their arguments, because the scheduler caches the
 * results.
 */

export interface SchedulerPlugin {
  /** A unique plugin name, shown in `status.pending` and by `gantry why`. */
  name: string;
  /** The integer weight of this plugin's score relative to other scores. Defaults to 1. */
  weight?: number;
  /**
   * Whether the plugin reads `node.free`. If true, the scheduler calls the plugin again whenever a task is
   * added to or removed from a node. This makes scheduling slower.
   */
  readsFree?: boolean;
  /**
   * Returns undefined if the task can run on the node. Otherwise returns the reason why it cannot. Word the
   * reason so that it can follow a count of nodes. For example, if three nodes are rejected with "without a
   * licence", users see "3 without a licence".
   */
  filter?(task: PluginTask, node: PluginNode): string | undefined;
  /** Scores a feasible node from 0 (worst) to 100 (best). */
  score?(task: PluginTask, node: PluginNode): number;
}

/** Amounts by resource name: CPU in millicores, and other resources in base units. */
export type PluginAmounts = Readonly<Record<string, number>>;

export interface PluginTask {
  namespace: string;
  labels: Readonly<Record<string, string>>;
  requests: PluginAmounts;
  priority: number;
  nodeSelector: Readonly<Record<string, string>>;
}

export interface PluginNode {
  name: string;
  labels: Readonly<Record<string, string>>;
  taints: readonly { key: string; value?: string; effect: string }[];
  /** The node's resources that are available to tasks. Unlimited resources are omitted. */
  allocatable: PluginAmounts;
  /**
   * The node's allocatable resources that no task has requested. This field is present only if the plugin
   * sets its `readsFree` option.
   */
  free?: PluginAmounts;
}
