/**
 * Reconstructs deleted tasks from the journal, which is the API server's log of changes and task events. Each
 * reconstructed task has enough detail to request its container logs from the node that ran it.
 */
import { names } from '../../api/kinds/names.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { journalOf } from '../../operations/history/journal.ts';
import type { Session } from '../session.ts';

/**
 * Uses the cluster's history to reconstruct deleted tasks. Returns them in the order in which they ended.
 * `wanted` selects them by job or by task name. `present` lists the tasks that still exist, which are left
 * out.
 */
export async function endedTasks(
  { client, namespace }: Session,
  wanted: { job: string } | { name: string },
  { from, present, signal }: { from: number; present: readonly Task[]; signal: AbortSignal },
): Promise<Task[]> {
  const uids = new Set(present.map(({ metadata }) => metadata.uid));
  const query = { from, namespace, kind: names.Task.kind, ...wanted };
  const ended: Task[] = [];
  for await (const { name, uid, node, what, containers = [], startTime } of journalOf(
    client,
    query,
    signal,
  )) {
    if (what !== 'Ended' || uid === undefined || uids.has(uid) || node === undefined) continue;
    uids.add(uid);
    const spec = { nodeName: node, containers: containers.map((container) => ({ name: container })) };
    const containerStatuses = containers.map((container) => ({
      name: container,
      restartCount: 0,
      state: { terminated: { exitCode: 0 } },
    }));
    const status = { phase: 'Succeeded', containerStatuses, startTime };
    ended.push({ metadata: { namespace, name, uid }, spec, status } as Task);
  }
  return ended;
}
