/**
 * Finds the tasks of a job or a node without a scan. The job controller and every agent list theirs, so with
 * scans, many jobs or nodes would take quadratic time. An index catches up when it is read, and adds no cost to
 * writes.
 */
import { anyKind } from '../../kinds/define-kind.ts';
import { jobNameLabel } from '../../kinds/jobs/job-labels.ts';
import { taskKind } from '../../kinds/tasks/task.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId } from '../objects/keys.ts';
import type { KindCache } from './kind-cache.ts';
import type { Selection } from './selection.ts';

interface Entries {
  /** The value of the cache's change counter that the entries reflect. */
  changes: number;
  /** The keys of tasks, across all namespaces. */
  keysByValue: Map<string, Set<string>>;
  valueByKey: Map<string, string>;
}

/** Returns the tasks that have a value, in key order. */
type Index = (tasks: KindCache, value: string) => CachedObject[];

export const indexedKind = anyKind(taskKind);
const nodeField = 'spec.nodeName';

const tasksOfJob: Index = indexBy((task) => task.labels(indexedKind)[jobNameLabel]);
export const tasksOnNode: Index = indexBy((task) => task.field(indexedKind, nodeField));

/**
 * If the selection is limited to the tasks or Pods of one job or node, returns a function that finds the objects
 * that may match it, in key order.
 */
export function indexLookupOf({
  kind,
  labels,
  fields,
}: Selection): ((tasks: KindCache) => CachedObject[]) | undefined {
  if (kindId(kind) !== kindId(indexedKind)) return undefined;
  const node = fields.find(({ field, equal }) => equal && field === nodeField)?.value;
  if (node) return (tasks) => tasksOnNode(tasks, node);
  const jobs = labels.find(({ key, operator }) => key === jobNameLabel && operator === 'In')?.values;
  return jobs?.length === 1 ? (tasks) => tasksOfJob(tasks, jobs[0]!) : undefined;
}

function indexBy(read: (task: CachedObject) => string | undefined): Index {
  const byCache = new WeakMap<KindCache, Entries>();
  return (tasks, value) => {
    const known = byCache.get(tasks);
    const changed = known && tasks.keysChangedAfter(known.changes);
    const entries: Entries =
      known && changed ? known : { changes: 0, keysByValue: new Map(), valueByKey: new Map() };
    for (const key of changed ?? tasks.keys) {
      const task = tasks.get(key);
      setValue(entries, key, task && read(task));
    }
    entries.changes = tasks.changes;
    byCache.set(tasks, entries);
    return [...(entries.keysByValue.get(value) ?? [])].sort().map((key) => tasks.get(key)!);
  };
}

function setValue({ keysByValue, valueByKey }: Entries, key: string, value: string | undefined): void {
  const before = valueByKey.get(key);
  if (before === value) return;
  if (before !== undefined) {
    const keys = keysByValue.get(before)!;
    keys.delete(key);
    if (keys.size === 0) keysByValue.delete(before);
    valueByKey.delete(key);
  }
  if (value === undefined) return;
  valueByKey.set(key, value);
  keysByValue.set(value, (keysByValue.get(value) ?? new Set<string>()).add(key));
}
