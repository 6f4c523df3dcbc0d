/**
 * Which moves bring the most, and what each brings: tried by the scheduler's core on a copy of the cell, one after
 * the other. Pure.
 *
 * Invariants: a step for one objective undoes nothing of those before it in the order, so the steps come to an end, and
 * there is nothing left to do when all have been made. No task moves twice.
 */
import { placeKeyOf } from '../../api/kinds/disruptions/stand-in.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { ForkedCell } from '../what-if/forked-cell.ts';
import type { CellCopy } from '../what-if/plan-tasks.ts';
import { even } from './even.ts';
import { movablesOf } from './movable.ts';
import { MovingCell } from './moving-cell.ts';
import type { Objective, Step } from './objective.ts';
import { pack } from './pack.ts';
import { roomFor } from './room.ts';
import { spread } from './spread.ts';

/** In the order in which they matter. The last two undo each other. */
export const objectiveNames = ['room', 'spread', 'pack', 'even'] as const;
export type ObjectiveName = (typeof objectiveNames)[number];

export interface Move {
  task: Task;
  from: string;
  to: string;
  objective: ObjectiveName;
  gain: string;
  /** Its place is taken before it ends. */
  standIn: boolean;
}

export interface RebalanceOptions {
  objectives: ReadonlySet<ObjectiveName>;
  atMost: number;
  allowGaps?: boolean;
  /** Tasks that stay where they are, as `placeKeyOf` names them. */
  staying?: ReadonlySet<string>;
}

export function planMoves(
  cell: CellCopy & { jobs: readonly Job[] },
  waiting: readonly Task[],
  { objectives, atMost, allowGaps = false, staying = new Set() }: RebalanceOptions,
): Move[] {
  const fork = new ForkedCell(cell.nodes ?? [], cell.tasks, cell);
  const movables = movablesOf({ tasks: fork.tasks, jobs: cell.jobs }, { allowGaps });
  const moving = new MovingCell(
    fork,
    movables,
    fork.tasks.filter((task) => staying.has(placeKeyOf(task))),
  );
  const ofNodes = new Set(cell.jobs.filter(({ spec }) => spec.type === 'PerNode').map(keyOf));
  const packable = fork.tasks.filter((task) => !ofNodes.has(`${task.metadata.namespace}/${task.spec.job}`));
  const room = roomFor(waiting);
  const all: Record<ObjectiveName, Objective> = { room, spread, pack: pack(packable), even };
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
  cell: MovingCell,
  { chosen, all, atMost }: Choice,
): { objective: ObjectiveName; step: Step } | undefined {
  for (const objective of chosen) {
    const step = all[objective].next(cell, atMost);
    if (step) return { objective, step };
  }
  return undefined;
}
