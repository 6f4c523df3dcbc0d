/**
 * Computes the unused resources that a simulated node offers to other tasks (overcommit). A simulated node
 * runs no processes and has no usage to measure. Production-priority tasks are therefore assumed to always
 * use a third of their requests.
 */

import { defaultForecastSafety, initialForecast } from '../../api/kinds/autoscaling/usage-forecast.ts';
import { simulatedLabel } from '../../api/kinds/nodes/node-labels.ts';
import { sumAllocatedResources } from '../../api/kinds/reservations/allocated-resources.ts';
import { Node, Task } from '../../api/kinds/resources.ts';
import { hasDedicatedCapacity } from '../../api/kinds/scheduling/reclaimed-resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { nodeIndex, nodeIndexKeys } from '../../api/kinds/tasks/tasks-by-node.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type ResourceList, resourceAmounts } from '../../api/meta/quantity.ts';
import { type ControllerDefinition, controller } from '../../client/controller.ts';
import { newMargin } from '../overcommit/margin.ts';
import { reclaimable, told } from '../overcommit/reclaimable.ts';
import { unusedUnits } from '../overcommit/unused-reservations.ts';
import { type Amounts, quantities } from '../stats/usage-window.ts';

const usedShare = 1 / 3;

/**
 * Returns the resources that a simulated node offers for overcommit. `tasks` must be all tasks bound to the
 * node.
 */
export function simulatedReclaimable({ status }: Pick<Node, 'status'>, tasks: readonly Task[]): ResourceList {
  const live = tasks.filter((task) => !isTerminal(task.status.phase));
  const owners = live
    .filter(({ spec }) => hasDedicatedCapacity(spec) && spec.reservation === undefined)
    .map((task) => ({ uid: task.metadata.uid ?? '', requests: amountsOf(sumAllocatedResources([task])) }));
  const forecasts = Object.fromEntries(
    owners.map(({ uid, requests: { cpuMilli, memoryBytes } }) => [
      uid,
      {
        cpuMilli: initialForecast(cpuMilli * usedShare, 0),
        memoryBytes: initialForecast(memoryBytes * usedShare, 0),
      },
    ]),
  );
  const { surging } = newMargin(0);
  const [idle, kept] = [
    reclaimable(forecasts, owners, { ...defaultForecastSafety, surging }),
    unusedUnits(live),
  ];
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

export const simulatedOvercommit: ControllerDefinition = controller(Node)
  .index(Task, nodeIndex, nodeIndexKeys)
  .watches(Task, nodeIndexKeys)
  // Batch task changes, so that a burst causes only one update per node.
  .options({ name: 'simulated-lending', concurrency: 8, gatherMs: 1000 })
  .reconcile(async (node, { cache, client }) => {
    const { name, labels } = node.metadata;
    if (labels?.[simulatedLabel] === undefined || node.status.allocatable === undefined) return;
    const loan = simulatedReclaimable(node, cache(Task).by(nodeIndex, name));
    const { cpu = '0', memory = '0' } = node.status.reclaimable ?? {};
    if (loan['cpu'] === cpu && loan['memory'] === memory) return;
    const body = { status: { reclaimable: loan } };
    await client
      .patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' })
      .catch(undefinedIfNotFound);
  });
