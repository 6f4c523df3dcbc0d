/**
 * Finds terminating tasks that still write to the PersistentVolumeClaims of a new task. The new task waits
 * until they have stopped. Otherwise a recreated database could start while the old instance is still writing
 * to the same files. Pure functions.
 */

import { basename } from 'node:path';
import { isSingleNode } from '../../api/kinds/storage/volume-access.ts';
import { dataTaskVolumes } from '../../api/kinds/storage/volume-names.ts';
import { claimSourceOf } from '../../api/kinds/tasks/task-claims.ts';
import { referenceOf } from '../../api/kinds/tasks/volume-references.ts';
import { allContainersTerminated, type TaskRecord } from '../task/task-record.ts';

export interface ClaimUser {
  claim: string;
  task: string;
}

/**
 * Finds another task that is terminating and may still write to one of this task's PersistentVolumeClaims.
 * Returns undefined if there is none, or if this task has already started.
 */
export function terminatingClaimUser(
  record: TaskRecord,
  others: readonly TaskRecord[],
): ClaimUser | undefined {
  if (record.containers.some(({ starts }) => starts > 0)) return undefined;
  const ending = others.filter(
    (other) => other.uid !== record.uid && other.stop && !allContainersTerminated(other),
  );
  for (const [claim, volume] of exclusiveClaims(record)) {
    const user = ending.find((other) => exclusiveClaims(other).some(([, taken]) => taken === volume));
    if (user) return { claim, task: user.task.metadata.name };
  }
  return undefined;
}

/** Returns each single-node claim that the task may write to, with the path or the name of its volume. */
function exclusiveClaims(record: TaskRecord): [claim: string, volume: string][] {
  const { volumes = [], claimVolumes = {} } = record.task.spec;
  const isWritten = (claim: string): boolean =>
    volumes
      .map((volume) => referenceOf(volume, 'PersistentVolumeClaim'))
      .some((one) => one?.name === claim && !one.readOnly);
  const mounted = Object.entries(claimVolumes).flatMap(
    ([claim, { volumeName, accessMode }]): [string, string][] =>
      isSingleNode(accessMode) && isWritten(claim) ? [[claim, volumeName]] : [],
  );
  return [...writtenClaims(record), ...mounted];
}

/** Returns the tasks that use the local volume at `path`, through a claim or as data tasks. */
export function usersOfPath(path: string, records: readonly TaskRecord[]): TaskRecord[] {
  return records.filter(
    ({ cleaned, task }) =>
      !cleaned &&
      (Object.values(task.spec.claimPaths ?? {}).includes(path) ||
        dataTaskVolumes(task).includes(basename(path))),
  );
}

/** Returns the name and volume path of each claim that the task may write to. */
export function writtenClaims({ task }: Pick<TaskRecord, 'task'>): [claim: string, path: string][] {
  const { volumes = [], claimPaths = {} } = task.spec;
  return volumes.flatMap((volume): [string, string][] => {
    const { claimName = '', readOnly = false } = claimSourceOf(task, volume) ?? {};
    const path = claimPaths[claimName];
    return path === undefined || readOnly ? [] : [[claimName, path]];
  });
}
