/**
 * Places tasks on a copy of the cell as the scheduler would, gangs together, and takes them off again: what is tried
 * here costs nobody anything.
 *
 * Invariant: after `takeBack`, the copy is as it was before the first `place`.
 */
import type { ClusterState } from '../cluster-state.ts';
import type { SchedulingTask } from '../core/cell/scheduling-task.ts';
import type { Explanation } from '../core/explain.ts';
import type { Plugin } from '../core/plugin.ts';
import { bestFit } from '../core/plugins/best-fit.ts';
import { Profile } from '../core/profile.ts';
import { Decider } from '../decider.ts';
import { SchedulingQueue } from '../queue.ts';

export interface Refused {
  task: SchedulingTask;
  explanation: Explanation;
}

/** Nobody waits here for a backoff. */
const stillClock = { monotonicMs: () => 0 };

export class Trial {
  readonly state: ClusterState;
  readonly profile: Profile;
  readonly #queue: SchedulingQueue;
  readonly #decider: Decider;
  /** By uid: the node. */
  readonly #places = new Map<string, string>();
  /** By node: how many were put there. */
  readonly #counts = new Map<string, number>();

  /** `profile` is the scheduler's own. */
  constructor(state: ClusterState, profile: Profile) {
    this.state = state;
    this.profile = packing(profile);
    this.#queue = new SchedulingQueue({ clock: stillClock, sort: this.profile.queueSort, hint: () => false });
    this.#decider = new Decider({ profile: this.profile, state, queue: this.#queue });
  }

  /** Where the task was put, if it was. */
  nodeOf(uid: string): string | undefined {
    return this.#places.get(uid);
  }

  get isEmpty(): boolean {
    return this.#places.size === 0;
  }

  /** Whether anybody was put there. */
  isUsed(node: string): boolean {
    return (this.#counts.get(node) ?? 0) > 0;
  }

  /** Who was put somewhere, and where. */
  get places(): Iterable<[uid: string, node: string]> {
    return this.#places;
  }

  /** Those that fit stay until they are taken back. Gives those that need more room than there is. */
  place(tasks: readonly SchedulingTask[]): Refused[] {
    for (const task of tasks) this.#queue.add(task);
    const { placed, refused } = this.#decider.decideBatch(tasks.length);
    for (const { queued, node } of placed) {
      this.#places.set(queued.task.uid, node);
      this.#counts.set(node, (this.#counts.get(node) ?? 0) + 1);
    }
    for (const { key } of tasks) this.#queue.remove(key);
    return refused.flatMap(({ queued, explanation }) =>
      lacksRoom(explanation) ? [{ task: queued.task, explanation }] : [],
    );
  }

  /** All of them, or those named. */
  takeBack(uids: Iterable<string> = [...this.#places.keys()]): void {
    for (const uid of uids) {
      const node = this.#places.get(uid);
      if (node === undefined) continue;
      this.#places.delete(uid);
      this.#counts.set(node, this.#counts.get(node)! - 1);
      this.state.forget(uid);
    }
  }
}

/** Others wait for something else: their gang, or a gate. */
function lacksRoom({ reason }: Explanation): boolean {
  return reason === 'Unschedulable' || reason === 'NoNodes';
}

/** What is spread out of preference would need a machine for each task: what must be holds, and full nodes come first. */
function packing(profile: Profile): Profile {
  const demands = profile.plugins.map(({ preScore: _preScore, score: _score, ...plugin }) => ({
    plugin: plugin as Plugin,
  }));
  return new Profile([...demands.filter(({ plugin }) => plugin.name !== bestFit.name), { plugin: bestFit }]);
}
