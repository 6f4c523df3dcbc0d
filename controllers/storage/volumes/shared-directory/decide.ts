/**
 * Decides the next step for a volume in a shared directory. Pure functions.
 *
 *   create-directory task ──▶ has data ──▶ (bound, released) ──▶ deleted ──▶ delete-directory task ──▶ gone
 *
 * If a task fails, the next attempt runs on another node, because the directory may be missing only on some nodes.
 */
import type { Node, PersistentVolume, Task } from '../../../../api/kinds/resources.ts';
import { directoryFinalizer } from '../../../../api/kinds/storage/directory-volume.ts';
import { reachOf, unmetCondition } from '../../../../api/kinds/storage/volume-access.ts';
import { dataTaskLabel, hasData, volumeProtection } from '../../../../api/kinds/storage/volume-names.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { awaitsStart } from '../data-task.ts';
import { attemptOf, type DirectoryOperation, failureOf } from './directory-task.ts';

export type DirectoryAction =
  | { do: 'run'; operation: DirectoryOperation; attempt: number; node: string }
  | { do: 'deleteTask'; task: Task }
  | { do: 'report'; operation: DirectoryOperation; problem: string }
  | { do: 'markCreated' | 'deleteVolume' | 'dropFinalizer' };

export interface DirectoryFacts {
  /** The data tasks that the volume owns. */
  tasks: readonly Task[];
  nodes: readonly Node[];
  nowMs: number;
}

/** The pause between attempts once every node has been tried. */
export const retryMs = 30_000;
/** A task that has not started after this long is waiting for an unresponsive file system. */
const startMs = 120_000;

export function decideDirectory(volume: PersistentVolume, facts: DirectoryFacts): DirectoryAction[] {
  const { deletionTimestamp, finalizers = [] } = volume.metadata;
  const deletesData = volume.spec.persistentVolumeReclaimPolicy === 'Delete';
  if (deletionTimestamp !== undefined && !finalizers.includes(volumeProtection)) {
    if (!finalizers.includes(directoryFinalizer)) return [];
    const done = { do: 'dropFinalizer' } as const;
    return deletesData && hasData(volume)
      ? operate(volume, { operation: 'delete-directory', done }, facts)
      : [done];
  }
  const isReleased = volume.status.phase === 'Released';
  if (!hasData(volume) && !isReleased)
    return operate(volume, { operation: 'create-directory', done: { do: 'markCreated' } }, facts);
  const isOver = isReleased && deletesData && deletionTimestamp === undefined;
  return [...deletions(facts.tasks), ...(isOver ? [{ do: 'deleteVolume' } as const] : [])];
}

function operate(
  volume: PersistentVolume,
  { operation, done }: { operation: DirectoryOperation; done: DirectoryAction },
  { tasks, nodes, nowMs }: DirectoryFacts,
): DirectoryAction[] {
  const [last, ...earlier] = tasks
    .filter(({ metadata }) => metadata.labels?.[dataTaskLabel] === operation)
    .sort((left, right) => attemptOf(right) - attemptOf(left));
  if (last?.status.phase === 'Succeeded') return [done];
  const usable = usableNodes(volume, nodes);
  const [first] = usable;
  if (first === undefined)
    return [{ do: 'report', operation, problem: 'no ready node can mount the volume' }];
  if (!last) return [{ do: 'run', operation, attempt: 0, node: first }];
  const { nodeName = '' } = last.spec;
  const ageMs = nowMs - Date.parse(last.metadata.creationTimestamp ?? '');
  const isStuck = !usable.includes(nodeName) || (awaitsStart(last) && ageMs > startMs);
  const failure = failureOf(last) ?? (isStuck ? 'the node or its file system does not respond' : undefined);
  if (failure === undefined) return deletions(earlier);
  const attempt = attemptOf(last) + 1;
  const next = {
    do: 'run',
    operation,
    attempt,
    node: usable.find((name) => name > nodeName) ?? first,
  } as const;
  if (attempt < usable.length) return [next, ...deletions(earlier)];
  const report = { do: 'report', operation, problem: `on node ${nodeName}: ${failure}` } as const;
  return [report, ...(ageMs >= retryMs ? [next] : []), ...deletions(earlier)];
}

function usableNodes(volume: PersistentVolume, nodes: readonly Node[]): string[] {
  const reach = reachOf(volume);
  return nodes
    .filter(({ status }) => isConditionTrue(status.conditions, 'Ready'))
    .filter(
      ({ metadata, status }) => !unmetCondition(reach, { ...metadata, volumeTypes: status.volumeTypes }),
    )
    .map(({ metadata }) => metadata.name)
    .sort();
}

function deletions(tasks: readonly Task[]): DirectoryAction[] {
  return tasks.flatMap((task) =>
    task.metadata.deletionTimestamp ? [] : [{ do: 'deleteTask', task } as const],
  );
}
