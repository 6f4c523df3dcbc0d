/**
 * A copy of a cell in which tasks change places, as the scheduler's core would have it: a stand-in finds its node while
 * the task is still there; without one, the task is made anew when it has gone.
 *
 * Invariant: what was moved can be taken back, last first, and the cell is as it was.
 */
import { awayFrom } from '../../api/kinds/disruptions/detour.ts';
import type { Node, Task } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import { unbound } from '../placed-task.ts';
import type { ForkedCell } from '../what-if/forked-cell.ts';
import type { Movable } from './movable.ts';

/** One task that changes its place; `from` is where it was before. */
export interface Relocation {
  movable: Movable;
  from: string;
  to: string;
}

/** What counts for how full a node is. */
const measured = ['cpu', 'memory'] as const;

export class MovingCell {
  readonly movables: readonly Movable[];
  /** By uid. */
  readonly #places = new Map<string, string>();
  readonly #nodes: ReadonlyMap<string, { node: Node; room: ResourceAmounts; used: ResourceAmounts }>;
  readonly #moved: Set<Task>;
  readonly #cell: ForkedCell;
  /** By key of their job. */
  readonly jobs = new Map<string, Movable[]>();

  /** `staying`: tasks that have their place. */
  constructor(cell: ForkedCell, movables: readonly Movable[], staying: Iterable<Task>) {
    this.#cell = cell;
    this.#moved = new Set(staying);
    this.movables = [...movables].sort((left, right) => (keyOf(left.task) < keyOf(right.task) ? -1 : 1));
    for (const movable of this.movables) {
      const key = keyOf(movable.job);
      const members = this.jobs.get(key);
      if (members) members.push(movable);
      else this.jobs.set(key, [movable]);
    }
    const rooms = cell.nodes.map((node) => {
      const room = resourceAmounts(node.status.allocatable);
      return [node.metadata.name, { node, room, used: { cpu: 0, memory: 0 } as ResourceAmounts }] as const;
    });
    this.#nodes = new Map(rooms);
    for (const task of cell.tasks) this.#count(task, task.spec.nodeName ?? '', 1);
    for (const { task } of movables) this.#places.set(task.metadata.uid ?? '', task.spec.nodeName ?? '');
  }

  get nodes(): readonly Node[] {
    return this.#cell.nodes;
  }

  labelsOf(node: string): Readonly<Record<string, string>> {
    return this.#nodes.get(node)?.node.metadata.labels ?? {};
  }

  /** Where the task is by now. */
  placeOf({ metadata }: Task): string {
    return this.#places.get(metadata.uid ?? '') ?? '';
  }

  /** Each task moves once at most. */
  mayMove({ task }: Movable): boolean {
    return !this.#moved.has(task);
  }

  /** From 0 to 1: of the resource that is scarcest there. */
  fullness(node: string): number {
    const { room = {}, used = {} } = this.#nodes.get(node) ?? {};
    return Math.max(...measured.map((name) => (room[name] ? (used[name] ?? 0) / room[name] : 0)));
  }

  /** The node a waiting task would get now. */
  nodeFor(task: Task): string | undefined {
    return this.#cell.decide(task).node;
  }

  place(task: Task, node: string): void {
    this.#cell.place(task, node);
    this.#count(task, node, 1);
  }

  /** Moves the task to where the core would have it; undefined, and nothing has changed, when that is nowhere else. */
  move(movable: Movable): Relocation | undefined {
    const { task, standIn } = movable;
    const from = this.placeOf(task);
    const fresh = unbound(task);
    const to = standIn
      ? this.#cell.decide({
          ...fresh,
          metadata: { ...fresh.metadata, uid: `stand-in/${task.metadata.uid}` },
          spec: awayFrom(from, fresh.spec),
        }).node
      : this.#cell.decide(fresh, [{ ended: [task] }]).node;
    if (to === undefined || to === from) return undefined;
    this.#moved.add(task);
    this.#relocate(task, to);
    return { movable, from, to };
  }

  takeBack({ movable: { task } }: Relocation): void {
    this.#moved.delete(task);
    this.#count(task, this.placeOf(task), -1);
    this.#cell.restore(task);
    this.#places.set(task.metadata.uid ?? '', task.spec.nodeName ?? '');
    this.#count(task, task.spec.nodeName ?? '', 1);
  }

  #relocate(task: Task, to: string): void {
    this.#count(task, this.placeOf(task), -1);
    this.#cell.relocate(task, to);
    this.#places.set(task.metadata.uid ?? '', to);
    this.#count(task, to, 1);
  }

  #count({ spec }: Task, node: string, times: number): void {
    const used = this.#nodes.get(node)?.used;
    if (!used) return;
    const requests = taskRequests(spec);
    for (const name of measured) used[name] = (used[name] ?? 0) + times * (requests[name] ?? 0);
  }
}
