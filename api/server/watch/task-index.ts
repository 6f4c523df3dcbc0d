/**
 * Finds the tasks of a job or a node without a scan. The job controller and every agent list theirs, so with
 * scans, many jobs or nodes would take quadratic time.
 */

import { anyKind } from '../../kinds/define-kind.ts';
import { jobNameLabel } from '../../kinds/jobs/job-labels.ts';
import { taskKind } from '../../kinds/tasks/task.ts';
import { splitKey } from '../../meta/object-meta.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId } from '../objects/keys.ts';
import { type Index, indexBy } from './cache-index.ts';
import type { KindCache } from './kind-cache.ts';
import type { Selection } from './selection.ts';

export const indexedKind = anyKind(taskKind);
const nodeField = 'spec.nodeName';

const tasksOfJob: Index = indexBy((task) => task.labels(indexedKind)[jobNameLabel]);
/** Indexes tasks by `namespace/job`, because many namespaces can have a job of the same name. */
const tasksOfJobKey: Index = indexBy((task) => {
  const job = task.labels(indexedKind)[jobNameLabel];
  return job === undefined ? undefined : `${splitKey(task.key).namespace}/${job}`;
});
export const tasksOnNode: Index = indexBy((task) => task.field(indexedKind, nodeField));

/**
 * If the selection is limited to the tasks or Pods of one job or node, returns a function that finds the objects
 * that may match it, in key order.
 */
export function indexLookupOf({
  kind,
  namespace,
  labels,
  fields,
}: Selection): ((tasks: KindCache) => CachedObject[]) | undefined {
  if (kindId(kind) !== kindId(indexedKind)) return undefined;
  const node = fields.find(({ field, equal }) => equal && field === nodeField)?.value;
  if (node) return (tasks) => tasksOnNode(tasks, node);
  const jobs = labels.find(({ key, operator }) => key === jobNameLabel && operator === 'In')?.values;
  if (jobs?.length !== 1) return undefined;
  if (namespace === undefined) return (tasks) => tasksOfJob(tasks, jobs[0]!);
  return (tasks) => tasksOfJobKey(tasks, `${namespace}/${jobs[0]}`);
}
