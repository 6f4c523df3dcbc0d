/** Builds the data tasks that create and delete the subdirectory of a volume, and reads their outcome. Pure functions. */
import { posix } from 'node:path';
import type { PersistentVolume, Task } from '../../../../api/kinds/resources.ts';
import { directoryMarker } from '../../../../api/kinds/storage/directory-volume.ts';
import { pathOfVolume } from '../../../../api/kinds/storage/volume-names.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Draft } from '../../../../client/client.ts';
import { dataTask } from '../data-task.ts';

export type DirectoryOperation = 'create-directory' | 'delete-directory';

const preamble = `cd /shared
if [ ! -e ${directoryMarker} ]; then
  echo "$DIRECTORY has no file ${directoryMarker}; mount the shared directory, or create that file in it" >&2
  exit 1
fi`;

const scripts: Record<DirectoryOperation, string> = {
  'create-directory': `${preamble}\n[ -d "./$VOLUME" ] || mkdir -m 777 "./$VOLUME"`,
  'delete-directory': `${preamble}\nrm -rf --one-file-system "./$VOLUME"`,
};

export function directoryTask(
  volume: PersistentVolume,
  { operation, attempt, node }: { operation: DirectoryOperation; attempt: number; node: string },
): Draft<Task> {
  const path = pathOfVolume(volume) ?? '';
  const directory = posix.dirname(path);
  const task = dataTask({
    name: `${operation}-${volume.metadata.uid}-${attempt}`,
    purpose: operation,
    node,
    script: scripts[operation],
    env: { DIRECTORY: directory, VOLUME: posix.basename(path) },
    mounts: { '/shared': { hostPath: { path: directory, type: 'Directory' } } },
  });
  // The garbage collector deletes the last task together with the volume.
  return { ...task, metadata: { ...task.metadata, ownerReferences: [ownerReference(volume)] } };
}

export function attemptOf({ metadata: { name } }: Task): number {
  return Number(name.slice(name.lastIndexOf('-') + 1));
}

/** Returns why the task has failed or cannot start, or undefined if it may still succeed. */
export function failureOf({ status }: Task): string | undefined {
  const { waiting, terminated } = status.containerStatuses?.[0]?.state ?? {};
  if (status.phase === 'Failed') return (terminated?.message || status.message || 'the task failed').trim();
  return waiting?.reason === 'FailedMount' ? (waiting.message ?? waiting.reason) : undefined;
}
