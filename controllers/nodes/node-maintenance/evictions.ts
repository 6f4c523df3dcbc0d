/** Evicts the tasks of a node by the rules of `gantry drain`, without keeping any state in memory. */
import { needsForce, replacementProblem } from '../../../api/kinds/disruptions/drain-rules.ts';
import { isLeaving } from '../../../api/kinds/disruptions/surge-replacement.ts';
import type { ActiveNode } from '../../../api/kinds/maintenance/node-maintenance.ts';
import { Job, type NodeMaintenance, Task } from '../../../api/kinds/resources.ts';
import { effectivePriority, nextBandToEvict } from '../../../api/kinds/scheduling/priority-bands.ts';
import { isDataTask } from '../../../api/kinds/storage/volume-names.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { evictTask } from '../../../client/evict-task.ts';

interface Drain {
  maintenance: NodeMaintenance;
  entry: ActiveNode;
}

/** Evicts the tasks of the lowest priority band. If a task cannot leave yet, returns the reason. */
export async function evictNextBand(
  tasks: readonly Task[],
  drain: Drain,
  context: ReconcileContext,
): Promise<string | undefined> {
  const problems: string[] = [];
  for (const task of nextBandToEvict(tasks, ({ spec }) => effectivePriority(spec))?.tasks ?? []) {
    if (isDataTask(task) || task.metadata.deletionTimestamp !== undefined) continue;
    const problem = await evict(task, drain, context);
    if (problem !== undefined) problems.push(`task ${keyOf(task)} cannot leave: ${problem}`);
  }
  return problems.sort()[0];
}

async function evict(
  task: Task,
  { maintenance, entry }: Drain,
  { cache, client, clock }: ReconcileContext,
): Promise<string | undefined> {
  const { namespace, uid = '' } = task.metadata;
  if (needsForce(task) && !maintenance.spec.drain.force)
    return 'no controller would recreate it; set spec.drain.force to evict it';
  const job = cache(Job).get(`${namespace}/${task.spec.job}`);
  const stopsFirst = entry.stopFirst?.includes(uid) ?? false;
  if (job && !stopsFirst && isLeaving(job, task, clock.now()))
    return replacementProblem(task, cache(Task).ownedBy(job));
  try {
    const reason = `node ${entry.name} is drained for maintenance ${maintenance.metadata.name}`;
    await evictTask(client, task, { reason, stopsFirst, preconditions: { uid } });
    return undefined;
  } catch (error) {
    if (hasReason(error, 'NotFound', 'Conflict')) return undefined;
    if (!(error instanceof ApiError)) throw error;
    return error.message;
  }
}
