/**
 * Keeps the tasks of a long-running job that have exited and that their restart rule does not restart, as with
 * `restart: "no"` in a Compose file (design 0079). Pure functions.
 *
 * Invariant: such a task holds its index until the template changes or the task is deleted.
 */
import type { Job } from '../../../api/kinds/resources.ts';
import { containerStatusesOf } from '../../../api/kinds/tasks/container-health.ts';
import { containerSettingsOf } from '../../../api/kinds/tasks/container-settings.ts';
import type { TaskFacts } from './task-facts.ts';

/** The reasons of a failed task whose program ended it. Other failures, such as an eviction, are replaced. */
const ownFailures = ['Error', 'OOMKilled'];

function hasExited({ task, succeeded, failed, disrupted, isTerminating }: TaskFacts): boolean {
  if (
    isTerminating ||
    !(succeeded || (failed && !disrupted && ownFailures.includes(task.status.reason ?? '')))
  )
    return false;
  return task.spec.containers.some(({ name }) => containerSettingsOf(task, name).retries !== undefined);
}

/** A task with a readiness probe is meant to serve, so even exit code 0 does not complete it. */
function isComplete({ task, succeeded }: TaskFacts): boolean {
  return succeeded && task.spec.containers.every(({ readinessProbe }) => !readinessProbe);
}

/** Presents the exited tasks as live, so that they are not replaced, and the complete ones as available. */
export function keepingExited(job: Job, facts: readonly TaskFacts[]): readonly TaskFacts[] {
  if (job.spec.type !== 'Service') return facts;
  return facts.map((fact) =>
    fact.over && hasExited(fact)
      ? { ...fact, live: true, over: false, available: fact.updated && isComplete(fact) }
      : fact,
  );
}

export interface Exits {
  /** The number of tasks of the current template that have done their work. */
  complete: number;
  /** Describes a task of the current template that has exited without doing its work. */
  failure: string | undefined;
}

export function exitsOf(job: Job, facts: readonly TaskFacts[]): Exits {
  const exited = job.spec.type === 'Service' ? facts.filter((fact) => fact.latest && hasExited(fact)) : [];
  const { task } = exited.find((fact) => !isComplete(fact)) ?? {};
  const ends = task ? containerStatusesOf(task).flatMap(({ state }) => state.terminated ?? []) : [];
  const { exitCode = 0, reason } = ends.find((end) => end.exitCode !== 0) ?? {};
  return {
    complete: exited.filter(isComplete).length,
    failure:
      task &&
      `task ${task.metadata.name} ${reason === 'OOMKilled' ? 'ran out of memory' : `exited with code ${exitCode}`}, and its restart rule does not restart it; run 'gantry rollout restart job/${job.metadata.name}', or set "restart: unless-stopped" in the Compose file`,
  };
}
