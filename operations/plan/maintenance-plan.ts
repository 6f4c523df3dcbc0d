/**
 * Predicts the order and duration of a maintenance round with the scheduler's own selection. It assumes that all
 * nodes take equally long, and evaluates every batch against the current placement of tasks.
 */

import type { WaitingNode } from '../../api/kinds/maintenance/node-maintenance.ts';
import {
  concurrencyOf,
  nextOpenMs,
  nodesInMaintenance,
  pendingNodes,
} from '../../api/kinds/maintenance/round.ts';
import { NodeMaintenance } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { keyOf, timestamp } from '../../api/meta/object-meta.ts';
import type { Client, Draft } from '../../client/client.ts';
import { quorumProblem, readQuorums } from '../../controllers/nodes/node-maintenance/quorum.ts';
import { type DrainChoice, DrainPlanner } from '../../scheduler/maintenance/drain-planner.ts';
import { profileOfScheduler, readClusterSnapshot } from '../cluster-snapshot.ts';
import { retryOnConflict } from '../objects/conflict-retry.ts';
import type { ExplainOptions } from '../why/task-why.ts';

export interface MaintenancePlanOptions extends ExplainOptions {
  /** The time that one node's maintenance takes. Defaults to the mean of the latest round, or to five minutes. */
  nodeMs?: number | undefined;
}

export interface MaintenancePlan {
  /** `downtime` names the tasks that would stay pending during the batch. */
  batches: { startTime: string; nodes: string[]; downtime: string[] }[];
  blocked: WaitingNode[];
  secondsPerNode: number;
  endTime: string;
}

const defaultSecondsPerNode = 300;

/** Returns the NodeMaintenance as the API server would store it. If it already exists, keeps its status and round. */
export async function dryRunMaintenance(
  client: Client,
  draft: Draft<NodeMaintenance>,
): Promise<NodeMaintenance> {
  const name = draft.metadata?.name;
  const read = async () =>
    name === undefined ? undefined : client.get(NodeMaintenance, { name }).catch(undefinedIfNotFound);
  return retryOnConflict(read, (live) => {
    if (!live) return client.create(NodeMaintenance, draft, { dryRun: true });
    const spec = { round: live.spec.round, ...draft.spec } as NodeMaintenance['spec'];
    return client.update(NodeMaintenance, { ...live, spec }, { dryRun: true });
  });
}

/** Plans the rest of the current round, or the next round if the current one is complete. */
export async function planMaintenance(
  maintenance: NodeMaintenance,
  options: MaintenancePlanOptions,
): Promise<MaintenancePlan> {
  const { spec, status } = maintenance;
  const { clock, onWarning, nodeMs = (status.secondsPerNode ?? defaultSecondsPerNode) * 1000 } = options;
  const isCurrent = status.round === spec.round;
  const isComplete = isCurrent && status.phase === 'Complete';
  if (isComplete)
    onWarning(`round ${spec.round} is complete; this plan applies once you increase spec.round`);
  if (spec.suspend) onWarning('spec.suspend is true; this plan applies once you set it to false');
  if (status.phase === 'Failed')
    onWarning('a node has failed; this plan applies once you increase spec.retry');
  if (status.active?.length)
    onWarning('the nodes in progress reduce the capacity and budgets of every batch');
  const updated = isCurrent && !isComplete ? (status.updated ?? []) : [];
  const choices = await chooseBatches({ ...maintenance, status: { updated } }, options);
  let endMs = clock.now();
  const batches = choices.slice(0, -1).map(({ chosen }) => {
    const startMs = nextOpenMs(spec, endMs);
    endMs = startMs + nodeMs;
    const downtime = chosen.flatMap(({ stopFirst }) => stopFirst.map(keyOf));
    return { startTime: timestamp(startMs), nodes: chosen.map(({ name }) => name), downtime };
  });
  return {
    batches,
    blocked: choices.at(-1)!.blocked,
    secondsPerNode: nodeMs / 1000,
    endTime: timestamp(endMs),
  };
}

/** Returns the nodes to drain in each batch. The last entry chooses no node, and lists those that remain blocked. */
async function chooseBatches(
  maintenance: NodeMaintenance,
  options: MaintenancePlanOptions,
): Promise<DrainChoice[]> {
  const { client, clock, onWarning } = options;
  const cluster = await readClusterSnapshot(client);
  const planner = new DrainPlanner({
    ...cluster,
    profile: await profileOfScheduler(client, options, onWarning),
  });
  const { items } = await client.list(NodeMaintenance);
  const busy = nodesInMaintenance(
    items.filter(({ metadata }) => metadata.name !== maintenance.metadata.name),
  );
  const pending = new Set(pendingNodes(maintenance, cluster.nodes));
  const quorums = await readQuorums(client, clock, [...pending]);
  const choices: DrainChoice[] = [];
  while (choices.at(-1)?.chosen.length !== 0) {
    const choice = planner.choose({
      candidates: [...pending],
      inProgress: busy,
      count: concurrencyOf(maintenance.spec, cluster.nodes),
      drain: maintenance.spec.drain,
      veto: (node, chosen) => quorumProblem(node, quorums, new Set([...busy.keys(), ...chosen])),
    });
    for (const { name } of choice.chosen) pending.delete(name);
    choices.push(choice);
  }
  return choices;
}
