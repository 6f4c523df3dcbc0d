/**
 * Plans the most useful task moves for rebalancing, and describes the benefit of each. It simulates the moves
 * one after another on a copy of the cluster, and has no side effects.
 *
 * Invariants: no task moves twice. The objectives, such as spreading or packing, are ordered by importance. A
 * move for one objective never undoes progress on a more important objective. Planning therefore terminates,
 * and nothing remains to do once all moves are made.
 */
import { taskSlotKey } from '../../api/kinds/disruptions/surge-replacement.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { PlanInput } from '../what-if/plan-tasks.ts';
import { WhatIfCluster } from '../what-if/what-if-cluster.ts';
import { even } from './even.ts';
import { freeCapacityFor } from './free-capacity.ts';
import { movablesOf } from './movable.ts';
import { MoveSimulation } from './move-simulation.ts';
import type { Objective, RebalanceStep } from './objective.ts';
import { pack } from './pack.ts';
import { spread } from './spread.ts';

/**
 * The goals for which the rebalancer moves tasks, most important first:
 * - `room`: free capacity for a pending task.
 * - `spread`: spread tasks over zones and nodes.
 * - `pack`: empty a node whose tasks all fit on other nodes.
 * - `even`: even out node utilization. This goal conflicts with `pack`.
 */
export const objectiveNames = ['room', 'spread', 'pack', 'even'] as const;
export type ObjectiveName = (typeof objectiveNames)[number];

export interface Move {
  task: Task;
  from: string;
  to: string;
  objective: ObjectiveName;
  gain: string;
  /** Whether a replacement task is started before this task terminates. */
  standIn: boolean;
}

export interface RebalanceOptions {
  objectives: ReadonlySet<ObjectiveName>;
  atMost: number;
  allowGaps?: boolean;
  /**
   * The tasks that must not be moved. Each is identified by its namespace, job and index (see `taskSlotKey`).
   */
  staying?: ReadonlySet<string>;
}

export function planMoves(
  cluster: PlanInput & { jobs: readonly Job[] },
  waiting: readonly Task[],
  { objectives, atMost, allowGaps = false, staying = new Set() }: RebalanceOptions,
): Move[] {
  const fork = new WhatIfCluster(cluster.nodes ?? [], cluster.tasks, cluster);
  const movables = movablesOf({ tasks: fork.tasks, jobs: cluster.jobs }, { allowGaps });
  const moving = new MoveSimulation(
    fork,
    movables,
    fork.tasks.filter((task) => staying.has(taskSlotKey(task))),
  );
  const ofNodes = new Set(cluster.jobs.filter(({ spec }) => spec.type === 'PerNode').map(keyOf));
  const packable = fork.tasks.filter((task) => !ofNodes.has(`${task.metadata.namespace}/${task.spec.job}`));
  const capacity = freeCapacityFor(waiting);
  const all: Record<ObjectiveName, Objective> = { room: capacity, spread, pack: pack(packable), even };
  const chosen = objectiveNames.filter((name) => objectives.has(name));
  const moves: Move[] = [];
  while (moves.length < atMost) {
    const made = nextStep(moving, { chosen, all, atMost: atMost - moves.length });
    if (!made) break;
    const { objective, step } = made;
    for (const { movable, from, to } of step.relocations)
      moves.push({ task: movable.task, from, to, objective, gain: step.gain, standIn: movable.standIn });
  }
  return moves;
}

interface Choice {
  chosen: readonly ObjectiveName[];
  all: Record<ObjectiveName, Objective>;
  atMost: number;
}

function nextStep(
  cluster: MoveSimulation,
  { chosen, all, atMost }: Choice,
): { objective: ObjectiveName; step: RebalanceStep } | undefined {
  for (const objective of chosen) {
    const step = all[objective].next(cluster, atMost);
    if (step) return { objective, step };
  }
  return undefined;
}
