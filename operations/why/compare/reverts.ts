/** Builds the commands that revert changes, with the restarts without which tasks would keep a wrong value. Pure functions. */
import { applicationAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { Application, Job, PersistentVolumeClaim, type Task } from '../../../api/kinds/resources.ts';
import { containerStatusesOf } from '../../../api/kinds/tasks/container-health.ts';
import { splitKey } from '../../../api/meta/object-meta.ts';
import { inSequence, Remedies, templateRemedies } from '../causes/remedies.ts';
import { idKey, type Remedy } from '../diagnosis.ts';
import { configOf } from '../failure.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { alteredSettings, lastStartMs } from './onset.ts';
import type { RecentChange } from './recent-changes.ts';

/** After this many restarts, the agent waits for more than a minute before the next one. */
const slowRestarts = 4;

export function restartOf(object: Task | Job, graph: ObjectGraph): Remedy | undefined {
  return templateRemedies(object, graph)?.run('Restart the tasks', 'rollout restart');
}

/** Returns undefined if an undo would not bring back what was lost. */
export function revertOf(changes: readonly RecentChange[], graph: ObjectGraph): Remedy | undefined {
  if (changes.length === 0 || changes.some(({ object }) => object.kind === PersistentVolumeClaim.kind))
    return undefined;
  if (changes.some((change) => wentWithApplication(change, graph))) return undefined;
  // Revert settings first, because the undo of a workload starts tasks that read them.
  const hasSpec = ({ before }: RecentChange): number => Number(before?.spec !== undefined);
  const undos = changes
    .toSorted((left, right) => hasSpec(left) - hasSpec(right))
    .map(({ before, after, fields, undoTo }) => {
      const remedies = new Remedies((before ?? after)!, graph);
      if (!before) return remedies.run('Delete the new object', 'delete');
      if (!after) return remedies.run('Restore what was deleted', 'undo');
      if (fields.length === 1 && fields[0]?.path === 'spec.replicas')
        return remedies.run('Scale it back', 'scale', '--replicas', `${fields[0].before}`);
      return undoTo
        ? remedies.run('Revert the change and those after it', 'undo', '--to', undoTo)
        : remedies.run('Revert the change', 'undo');
    });
  return inSequence([...undos, ...changes.flatMap((change) => restartsAfter(change, graph))]);
}

/** An undo would bring back only this object, and not the rest of its application. */
function wentWithApplication({ before, after }: RecentChange, graph: ObjectGraph): boolean {
  const owner = before?.metadata.annotations?.[applicationAnnotation];
  if (!before || after || owner === undefined) return false;
  return graph.isMissing(Application, before, splitKey(owner).name);
}

/** Restarts each job that has read the wrong value, unless it has `update.follow: settings`. */
function restartsAfter(change: RecentChange, graph: ObjectGraph): Remedy[] {
  const { object, before, after, timeMs } = change;
  if (!before || !after) return [];
  const hasRead = (task: Task): boolean =>
    lastStartMs(task) >= timeMs && alteredSettings(change, task).length > 0;
  return graph
    .list(Job, after)
    .filter(
      (job) =>
        job.spec.update.follow !== 'settings' && configOf(job).some((id) => idKey(id) === idKey(object)),
    )
    .filter((job) => graph.tasksOf(job).some(hasRead))
    .flatMap((job) => restartOf(job, graph) ?? []);
}

/** Adds a restart of the clients that would otherwise wait for minutes after their dependency is repaired. */
export function withClientRestarts(fix: Remedy, clients: readonly Task[], graph: ObjectGraph): Remedy {
  const waiting = clients.filter((task) =>
    containerStatusesOf(task).some(
      ({ state, restartCount }) => state.waiting && restartCount >= slowRestarts,
    ),
  );
  return inSequence([fix, ...waiting.flatMap((task) => restartOf(task, graph) ?? [])]);
}
