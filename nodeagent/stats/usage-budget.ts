/** Limits an agent's usage reports to the rate that the API servers of a large cluster ask for (design 0091). */
import type { Task } from '../../api/kinds/resources.ts';

export class UsageBudget {
  /** The part of a report that the agent has earned but not used. */
  #credit: number;
  #lastMs: number | undefined;

  /** `phase` is a random number below 1, so that agents that start together do not report together. */
  constructor(phase: number) {
    this.#credit = phase;
  }

  /** Returns those of the `due` tasks that may be reported now. The tasks with the oldest reports go first. */
  take<T extends { task: Task }>(due: readonly T[], gapMs: number, nowMs: number): readonly T[] {
    const elapsedMs = nowMs - (this.#lastMs ?? nowMs);
    this.#lastMs = nowMs;
    if (gapMs === 0) return due;
    const earned = this.#credit + elapsedMs / gapMs;
    this.#credit = earned % 1;
    if (earned < 1) return [];
    const reportedMs = ({ task }: T): number => Date.parse(task.status.usage?.time ?? '') || 0;
    return due.toSorted((left, right) => reportedMs(left) - reportedMs(right)).slice(0, Math.floor(earned));
  }
}
