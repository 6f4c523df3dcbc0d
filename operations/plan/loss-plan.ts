/**
 * Implements `gantry plan drain` and `gantry plan lose`. These commands predict where tasks would go if their
 * nodes were drained or lost. They copy the cluster state, remove those nodes from the copy, and run the
 * scheduler's code to place the replacement tasks.
 */

import { coversLabels } from '../../api/kinds/disruptions/pod-budget-counts.ts';
import { whyCannotSurge } from '../../api/kinds/disruptions/surge-replacement.ts';
import { disruptionBudget } from '../../api/kinds/jobs/job-state.ts';
import type { Node, Task } from '../../api/kinds/resources.ts';
import { isDataTask } from '../../api/kinds/storage/volume-names.ts';
import { isServing, isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { controllerOf, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { counted } from '../../lib/plural.ts';
import type { Profile } from '../../scheduler/core/profile.ts';
import { unbound } from '../../scheduler/placed-task.ts';
import type { ProfileFlags } from '../../scheduler/profile-choice.ts';
import { type PlannedTask, planTasks } from '../../scheduler/what-if/plan-tasks.ts';
import {
  type ClusterSnapshot,
  ifReadable,
  profileOfScheduler,
  readClusterSnapshot,
  waitingTasks,
} from '../cluster-snapshot.ts';
import type { WarningHandler } from '../warnings.ts';
import { type PlannedMove, planVolumeMoves, type VolumeScope } from './volume-moves.ts';

export interface LossOptions extends ProfileFlags {
  client: Client;
  /**
   * Whether to simulate draining the nodes or losing them. A drain respects disruption budgets, whereas a
   * node loss does not.
   */
  kind: 'drain' | 'lose';
  /** Node names, or `label=value` to select all nodes with that label. */
  targets: readonly string[];
  onWarning: WarningHandler;
}

export interface LossPlan {
  /** The nodes that would be removed. */
  nodes: string[];
  /**
   * The replacements for the tasks that would be lost with the removed nodes. Each entry includes the
   * scheduler's placement decision.
   */
  tasks: PlannedTask[];
  /** Tasks that no controller would recreate. */
  unowned: string[];
  /** One sentence for each disruption budget that would slow down or block the drain. */
  held: string[];
  /** One sentence for each service that would be unavailable for a while. */
  gaps: string[];
  /** The local volumes that a drain would move, or could not. */
  volumeMoves: PlannedMove[];
}

/**
 * Predicts the effects of draining or losing the target nodes. Throws ApiError NotFound if a target matches
 * no node.
 */
export async function planLoss(options: LossOptions): Promise<LossPlan> {
  const { client, kind, targets, onWarning } = options;
  const cell = await readClusterSnapshot(client);
  const profile = await profileOfScheduler(client, options, onWarning);
  const gone = new Set(targets.flatMap((target) => nodesOf(cell.nodes, target)));
  const volumes = kind === 'drain' ? 'used' : 'none';
  const { moves, claims } = planVolumeMoves({ ...cell, profile }, { nodes: gone, volumes });
  const { lost, ours } = withoutNodes({ ...cell, claims, profile }, gone);
  const unowned = lost.filter((task) => !wouldBeRecreated(task) && !isDataTask(task)).map(keyOf);
  const held =
    kind === 'drain'
      ? heldBack(
          cell,
          lost.filter(({ metadata }) => !metadata.deletionTimestamp),
        )
      : [];
  const gaps = kind === 'drain' ? downtimeWarnings(cell, gone, ours) : [];
  return { nodes: [...gone], tasks: ours, unowned, held, gaps, volumeMoves: moves };
}

export interface DrainForecast {
  /** The tasks that fit on no other node, each with the reason. */
  unplaceable: { task: string; why: string }[];
  /** One sentence for each service that would have downtime. */
  gaps: string[];
  volumeMoves: PlannedMove[];
}

/**
 * Predicts the problems that draining the node would cause. If the user lacks permission to read the whole
 * cluster, the result lists no problems.
 */
export async function forecastDrain(
  client: Client,
  { node, ...scope }: { node: string } & Omit<VolumeScope, 'nodes'>,
  onWarning: WarningHandler,
): Promise<DrainForecast> {
  const cell = await ifReadable(readClusterSnapshot(client), onWarning);
  if (!cell) return { unplaceable: [], gaps: [], volumeMoves: [] };
  const profile = await profileOfScheduler(client, {}, onWarning);
  const gone = new Set([node]);
  const { moves, claims } = planVolumeMoves({ ...cell, profile }, { ...scope, nodes: gone });
  const { ours } = withoutNodes({ ...cell, claims, profile }, gone);
  const unplaceable = ours.flatMap((one) =>
    one.node === undefined ? [{ task: keyOf(one.task), why: one.explanation.message }] : [],
  );
  return { unplaceable, gaps: downtimeWarnings(cell, gone, ours), volumeMoves: moves };
}

/**
 * Lists the jobs that would stop serving for a time if the nodes were removed. This happens if all of a job's
 * serving tasks run on those nodes, and must terminate before their replacements can start. A job is omitted
 * if its tasks fit on no other node, because that problem is reported separately.
 */
function downtimeWarnings(
  { jobs, tasks }: ClusterSnapshot,
  gone: ReadonlySet<string>,
  ours: readonly PlannedTask[],
): string[] {
  const jobOf = ({ metadata, spec }: Task): string => `${metadata.namespace}/${spec.job}`;
  const serving = tasks.filter((task) => isServing(task) && !task.metadata.deletionTimestamp);
  const here = new Set(serving.filter(({ spec }) => gone.has(spec.nodeName ?? '')).map(jobOf));
  const elsewhere = new Set(serving.filter(({ spec }) => !gone.has(spec.nodeName ?? '')).map(jobOf));
  const moving = new Set(ours.filter(({ node }) => node !== undefined).map(({ task }) => jobOf(task)));
  return jobs.flatMap((job) => {
    const key = keyOf(job);
    if (job.spec.type !== 'Service' || !here.has(key) || elsewhere.has(key) || !moving.has(key)) return [];
    const why = whyCannotSurge(job);
    return why === undefined
      ? []
      : [
          `job ${key} has ready tasks only on the affected nodes, and will be unavailable while its tasks are moved: ${why}`,
        ];
  });
}

/**
 * Simulates the loss of the given nodes. Returns the tasks that would be lost, and the scheduler's decisions
 * for the tasks that would replace them.
 */
function withoutNodes(
  cell: ClusterSnapshot & { profile: Profile },
  gone: ReadonlySet<string>,
): { lost: Task[]; ours: PlannedTask[] } {
  const isLost = ({ spec, status }: Task): boolean =>
    gone.has(spec.nodeName ?? '') && !isTerminal(status.phase);
  // Ignore tasks of PerNode jobs: they never move to another node, and a drain does not evict them.
  const ofNodes = new Set(cell.jobs.filter(({ spec }) => spec.type === 'PerNode').map(keyOf));
  const lost = cell.tasks.filter(
    (task) => isLost(task) && !ofNodes.has(`${task.metadata.namespace}/${task.spec.job}`),
  );
  const moving = lost.filter((task) => wouldBeRecreated(task) && !task.metadata.deletionTimestamp);
  const left = cell.tasks.filter((task) => !isLost(task));
  const nodes = cell.nodes.filter(({ metadata }) => !gone.has(metadata.name));
  const copies = new Set(moving.map(replacementOf));
  const planned = planTasks({ ...cell, nodes, tasks: left }, [...waitingTasks(left), ...copies]);
  return { lost, ours: planned.filter(({ task }) => copies.has(task)) };
}

function nodesOf(nodes: readonly Node[], target: string): string[] {
  const [label = '', value] = target.split('=');
  const found = nodes
    .map(({ metadata }) => metadata)
    .filter(({ name, labels }) => (value === undefined ? name === target : labels?.[label] === value))
    .map(({ name }) => name);
  if (found.length > 0) return found;
  throw new ApiError(
    'NotFound',
    value === undefined ? `nodes "${target}" not found` : `no node has the label ${target}`,
  );
}

/** Returns whether a job, a reservation or another controller would recreate the task. */
function wouldBeRecreated(task: Task): boolean {
  return task.spec.job !== undefined || controllerOf(task) !== undefined;
}

/**
 * Returns the new task that the given task's controller would create to replace it. The new task is not yet
 * bound to a node.
 */
function replacementOf(task: Task): Task {
  return { ...unbound(task), metadata: { ...task.metadata, uid: `plan/${task.metadata.uid}` } };
}

/**
 * Describes the disruption budgets that would slow down or block a drain. These are the budgets that allow
 * fewer disruptions than the drain needs.
 */
function heldBack({ jobs, podBudgets }: ClusterSnapshot, ending: readonly Task[]): string[] {
  const ofJobs = jobs.flatMap((job) => {
    const budget = disruptionBudget(job);
    const { name, namespace } = job.metadata;
    const isOurs = ({ metadata, spec }: Task): boolean =>
      spec.job === name && metadata.namespace === namespace;
    return budget ? [{ name: `job/${name}`, allowed: budget.maxUnavailable, isOurs }] : [];
  });
  const selecting = podBudgets.map((budget) => ({
    name: `poddisruptionbudget/${budget.metadata.name}`,
    allowed: budget.status.disruptionsAllowed,
    isOurs: ({ metadata }: Task): boolean =>
      metadata.namespace === budget.metadata.namespace && coversLabels(budget, metadata.labels),
  }));
  return [...ofJobs, ...selecting].flatMap(({ name, allowed, isOurs }) => {
    const count = ending.filter(isOurs).length;
    if (count <= allowed) return [];
    const pace = allowed === 0 ? 'allows no evictions now' : `allows evicting ${allowed} at a time`;
    return [`${name} limits the disruption of ${counted(count, 'task')} on these nodes, and ${pace}`];
  });
}
