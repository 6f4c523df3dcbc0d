/**
 * Derives the steps to execute for a pool's machines from their phases in the pool's status. Pure functions.
 */
import { leavingAnnotation } from '../../../api/kinds/nodes/cordon-owner.ts';
import type { Machine, Node, PersistentVolume, Task } from '../../../api/kinds/resources.ts';
import { usersOf } from '../../../api/kinds/storage/move-rules.ts';
import { isReadyNode } from './machine-step.ts';
import type { Match } from './matching.ts';
import type { PoolView } from './view.ts';

export type Step =
  | { do: 'provision' | 'release'; machine: Machine }
  /** Applies the pool template's labels and taints to the node. */
  | { do: 'configureNode'; node: Node; machine: Machine }
  | { do: 'cordon' | 'uncordon'; node: Node }
  | { do: 'evict'; task: Task }
  | { do: 'moveVolume'; volume: PersistentVolume; node: Node }
  /** Deletes the drained node, unless a task has been bound to it in the meantime. */
  | { do: 'deleteEmpty'; node: Node }
  /** Deletes a node whose machine has been deprovisioned. */
  | { do: 'delete'; node: Node };

/**
 * Annotation on Node, set by the node pool controller. The ID of the node's machine in the pool's
 * `status.machines`. It records that the pool's labels and taints were applied, which happens only once.
 */
export const joinedAsAnnotation = 'gantry.dev/joined-as';

export function decideSteps(matches: readonly Match[], view: PoolView): Step[] {
  return matches.flatMap((match) => stepsFor(match, view));
}

function stepsFor({ machine, node }: Match, view: PoolView): Step[] {
  switch (machine.phase) {
    case 'Asked':
      return isDue(machine, view) ? [{ do: 'provision', machine }] : [];
    case 'Arriving':
      return [];
    case 'Joined':
      return node ? [...configureNode(node, machine), ...uncordon(node)] : [];
    case 'Leaving':
      return node ? drainSteps(node, view) : [];
    case 'Returning': {
      if (node && view.resultOf(machine)?.ok) return [{ do: 'delete', node }];
      // If the node becomes Ready again while its machine is being deprovisioned, cordon the node. No task
      // should start there while the machine may still be removed.
      const keptFree = node && isReadyNode(node) ? cordon(node) : [];
      return isDue(machine, view) ? [{ do: 'release', machine }] : keptFree;
    }
  }
}

function isDue(machine: Machine, view: PoolView): boolean {
  if (view.problem !== undefined || view.isCallInFlight(machine) || view.resultOf(machine)) return false;
  return machine.retryTime === undefined || Date.parse(machine.retryTime) <= view.nowMs;
}

function configureNode(node: Node, machine: Machine): Step[] {
  const isDone = node.metadata.annotations?.[joinedAsAnnotation] === machine.id;
  return isDone ? [] : [{ do: 'configureNode', node, machine }];
}

function cordon(node: Node): Step[] {
  return node.spec.unschedulable ? [] : [{ do: 'cordon', node }];
}

function uncordon(node: Node): Step[] {
  return node.metadata.annotations?.[leavingAnnotation] === undefined ? [] : [{ do: 'uncordon', node }];
}

/**
 * Returns the next steps to drain a node: cordon it, then move its volumes and evict its tasks, then delete it.
 * A move evicts its own tasks. Tasks without a controller are not evicted, because nothing would recreate them;
 * the drain waits for them to finish.
 */
function drainSteps(node: Node, view: PoolView): Step[] {
  if (!node.spec.unschedulable) return cordon(node);
  const tasks = view.tasksOn(node.metadata.name);
  const volumes = view.movableOn?.(node.metadata.name) ?? [];
  if (tasks.length === 0 && volumes.length === 0) return [{ do: 'deleteEmpty', node }];
  const claims = volumes.map(({ spec: { claimRef } }) => `${claimRef?.namespace}/${claimRef?.name}`);
  const evictions = tasks
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined && hasController(metadata))
    .filter((task) => usersOf(claims, [task]).length === 0)
    .map((task): Step => ({ do: 'evict', task }));
  // Move one volume at a time, because a move takes the other volumes of its tasks with it.
  const [volume] = volumes
    .filter(({ status }) => status.phase === 'Bound')
    .sort((left, right) => left.metadata.name.localeCompare(right.metadata.name));
  return volume && !view.isMovingFrom?.(node.metadata.name)
    ? [...evictions, { do: 'moveVolume', volume, node }]
    : evictions;
}

const hasController = ({ ownerReferences = [] }: Task['metadata']): boolean =>
  ownerReferences.some(({ controller }) => controller);
