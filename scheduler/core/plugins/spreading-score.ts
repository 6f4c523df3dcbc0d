/**
 * The score that the JobSpreading and DomainSpreading plugins share.
 *
 * A task avoids the tasks of its own template most, because those of an older one are about to be replaced. If
 * they counted the same, all nodes would tie during a rolling update, and packing would gather the new tasks on
 * one. All older tasks in a place together count as half a task, because a canary or a partition can keep
 * them for long.
 */
import { versionKeyOf } from '../snapshot/job-table.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Tally } from '../snapshot/tally.ts';

export interface Spread {
  /** All tasks of the job, by node or topology domain. */
  all: Tally;
  /** The tasks with the same template, or all tasks if there is none yet. */
  same: Tally;
}

/** `tallyOf` counts the tasks of a job, or of one of its versions. */
export function spreadOf(task: SchedulingTask, job: string, tallyOf: (key: string) => Tally): Spread {
  const all = tallyOf(job);
  const version = versionKeyOf(task);
  const same = version === undefined ? all : tallyOf(version);
  return { all, same: same.most > 0 ? same : all };
}

/** Returns how many fewer tasks a node or domain has than the one with the most, from 0 to `same.most`. */
export function vacanciesOf({ all, same }: Spread, place: number): number {
  const own = same.counts.get(place) ?? 0;
  const count = own + ((all.counts.get(place) ?? 0) > own ? 0.5 : 0);
  return Math.max(0, same.most - count);
}
