/**
 * Finds the tasks of a job without a scan of its namespace. The job controller lists them before each action, so
 * with scans, running many small jobs would take quadratic time. The index catches up when it is read, and adds
 * no cost to writes.
 */
import { jobNameLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindCache } from './kind-cache.ts';
import type { Selection } from './selection.ts';

interface Index {
  /** The value of the cache's change counter that the index reflects. */
  changes: number;
  /** The keys of tasks by the value of their job label, across all namespaces. */
  tasksByJob: Map<string, Set<string>>;
  jobByTask: Map<string, string>;
}

const indexes = new WeakMap<KindCache, Index>();

/**
 * If the selection is limited to the tasks of one job, returns the objects that may match it, in key order.
 * Otherwise returns undefined.
 */
export function jobTaskCandidates(cache: KindCache, { kind, labels }: Selection): CachedObject[] | undefined {
  if (kind.kind !== names.Task.kind || kind.group !== names.Task.group) return undefined;
  const jobs = labels.find(({ key, operator }) => key === jobNameLabel && operator === 'In')?.values;
  if (jobs?.length !== 1) return undefined;
  const known = indexes.get(cache);
  const changed = known && cache.keysChangedAfter(known.changes);
  const index: Index = known && changed ? known : { changes: 0, tasksByJob: new Map(), jobByTask: new Map() };
  for (const key of changed ?? cache.keys) setJob(index, key, cache.get(key)?.labels(kind)[jobNameLabel]);
  index.changes = cache.changes;
  indexes.set(cache, index);
  return [...(index.tasksByJob.get(jobs[0]!) ?? [])].sort().map((key) => cache.get(key)!);
}

function setJob({ tasksByJob, jobByTask }: Index, key: string, job: string | undefined): void {
  const before = jobByTask.get(key);
  if (before === job) return;
  if (before !== undefined) {
    const tasks = tasksByJob.get(before)!;
    tasks.delete(key);
    if (tasks.size === 0) tasksByJob.delete(before);
    jobByTask.delete(key);
  }
  if (job === undefined) return;
  jobByTask.set(key, job);
  tasksByJob.set(job, (tasksByJob.get(job) ?? new Set<string>()).add(key));
}
