/**
 * Overcommit on simulated nodes. Nothing runs there, so production tasks are assumed to use a constant third
 * of their requests.
 */

import { forecastOf, usualCaution } from '../../api/kinds/autoscaling/usage-forecast.ts';
import { simulatedLabel } from '../../api/kinds/nodes/node-labels.ts';
import { takenRoom } from '../../api/kinds/reservations/taken-room.ts';
import { Node, Task } from '../../api/kinds/resources.ts';
import { ownsItsRoom } from '../../api/kinds/scheduling/reclaimed-resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { nodeIndex, nodesOf } from '../../api/kinds/tasks/tasks-by-node.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { type ResourceList, resourceAmounts } from '../../api/meta/quantity.ts';
import { type ControllerDefinition, controller } from '../../client/controller.ts';
import { newMargin } from '../overcommit/margin.ts';
import { reclaimable, told } from '../overcommit/reclaimable.ts';
import { unusedUnits } from '../overcommit/unit-room.ts';
import { type Amounts, quantities } from '../stats/usage-window.ts';

const usedShare = 1 / 3;

/** Returns a simulated node's reclaimable resources. `tasks` must be all tasks bound to the node. */
export function simulatedLoan({ status }: Pick<Node, 'status'>, tasks: readonly Task[]): ResourceList {
  const live = tasks.filter((task) => !isTerminal(task.status.phase));
  const owners = live
    .filter(({ spec }) => ownsItsRoom(spec) && spec.reservation === undefined)
    .map((task) => ({ uid: task.metadata.uid ?? '', requests: amountsOf(takenRoom([task])) }));
  const forecasts = Object.fromEntries(
    owners.map(({ uid, requests: { cpuMilli, memoryBytes } }) => [
      uid,
      {
        cpuMilli: forecastOf(cpuMilli * usedShare, 0),
        memoryBytes: forecastOf(memoryBytes * usedShare, 0),
      },
    ]),
  );
  const { surging } = newMargin(0);
  const [idle, kept] = [reclaimable(forecasts, owners, { ...usualCaution, surging }), unusedUnits(live)];
  const lendable = {
    cpuMilli: idle.cpuMilli + kept.cpuMilli,
    memoryBytes: idle.memoryBytes + kept.memoryBytes,
  };
  const [before, allocatable] = [status.reclaimable, status.allocatable].map((list) =>
    amountsOf(resourceAmounts(list)),
  );
  return quantities(told(before!, lendable, allocatable!));
}

function amountsOf({ cpu = 0, memory = 0 }: Readonly<Record<string, number>>): Amounts {
  return { cpuMilli: cpu, memoryBytes: memory };
}

export const simulatedLending: ControllerDefinition = controller(Node)
  .index(Task, nodeIndex, nodesOf)
  .watches(Task, nodesOf)
  // Batch task changes, so that a burst causes only one update per node.
  .options({ name: 'simulated-lending', concurrency: 8, gatherMs: 1000 })
  .reconcile(async (node, { cache, client }) => {
    const { name, labels } = node.metadata;
    if (labels?.[simulatedLabel] === undefined || node.status.allocatable === undefined) return;
    const loan = simulatedLoan(node, cache(Task).by(nodeIndex, name));
    const { cpu = '0', memory = '0' } = node.status.reclaimable ?? {};
    if (loan['cpu'] === cpu && loan['memory'] === memory) return;
    const body = { status: { reclaimable: loan } };
    try {
      await client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
    } catch (error) {
      if (!hasReason(error, 'NotFound')) throw error;
    }
  });
