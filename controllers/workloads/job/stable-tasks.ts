/**
 * Keeps a task of the stable version running while a new version may get only a part of the traffic
 * (traffic-limit.ts). Pure functions.
 *
 * A job with one replica runs the new version as a surge task at the same index. If the stable task there is lost,
 * its replacement gets the next index, which has the stable template and its own retry backoff.
 */
import { admittedTasks, firstIndex } from '../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { versionOfTask } from './release-step.ts';
import type { TaskFacts } from './task-facts.ts';
import { needsExtraTask, trafficLimitOf } from './traffic-limit.ts';

interface IndexedTasks {
  indexes: ReadonlySet<number>;
  facts: readonly TaskFacts[];
}

/** Returns the indexes that should have a task, and the facts with `isLastStable` set. */
export function keepingStableTask(job: Job, { indexes: wanted, facts }: IndexedTasks): IndexedTasks {
  const limit = trafficLimitOf(job);
  if (!limit || limit.percent === 100 || wanted.size === 0) return { indexes: wanted, facts };
  const stable = facts.filter(({ live, task }) => live && versionOfTask(job, task) === limit.stableVersion);
  const first = firstIndex(job);
  const needsIndex =
    needsExtraTask(job) &&
    admittedTasks(job) > 1 &&
    !stable.some(({ index, leaving }) => index === first && !leaving);
  const indexes = needsIndex ? new Set([first, first + 1]) : wanted;
  const isStaying = ({ index, updated, leaving }: TaskFacts): boolean =>
    indexes.has(index) && updated && !leaving;
  const staying = stable.filter(isStaying);
  if (staying.some(({ available }) => available)) return { indexes, facts };
  // Keep an extra stable task only if the queue also has room for a surge task. Otherwise the update could not proceed.
  const hasSpareRoom = admittedTasks(job) > indexes.size + 1;
  const candidates = stable.filter((fact) => !isStaying(fact) && (hasSpareRoom || indexes.has(fact.index)));
  const rankOf = ({ mayServe, index }: TaskFacts): number =>
    2 * Number(mayServe) + Number(indexes.has(index));
  const [best] = candidates.sort((left, right) => rankOf(right) - rankOf(left) || left.index - right.index);
  if (!best || (!best.mayServe && staying.length > 0)) return { indexes, facts };
  return { indexes, facts: facts.map((fact) => (fact === best ? { ...fact, isLastStable: true } : fact)) };
}
