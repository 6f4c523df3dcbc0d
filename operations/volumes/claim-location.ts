/** Maps a path in a task to a path on a claim, where the file outlives the task. Pure functions. */
import { posix } from 'node:path';
import type { Task } from '../../api/kinds/resources.ts';
import { claimSourceOf } from '../../api/kinds/tasks/task-claims.ts';

interface WantedFile {
  path: string;
  container: string | undefined;
}

/** Returns the `pvc/NAME:PATH` of a path in a task's container, or undefined if the path is not on a claim. */
export function claimLocationOf(task: Task, { path, container }: WantedFile): string | undefined {
  const { containers, volumes = [] } = task.spec;
  const { workingDir = '/', volumeMounts = [] } =
    containers.find(({ name }) => name === (container ?? name)) ?? {};
  const absolute = posix.resolve('/', workingDir, path);
  const [mount] = volumeMounts
    .filter(({ mountPath }) => `${absolute}/`.startsWith(posix.join('/', mountPath, '/')))
    .sort((left, right) => right.mountPath.length - left.mountPath.length);
  const volume = volumes.find(({ name }) => name === mount?.name);
  const claim = volume && claimSourceOf(task, volume);
  if (!mount || !claim) return undefined;
  // Fall back to the volume's root, because only the node knows what a subPathExpr expanded to.
  if (mount.subPathExpr) return `pvc/${claim.claimName}:/`;
  const inside = posix.relative(posix.join('/', mount.mountPath), absolute);
  return `pvc/${claim.claimName}:${posix.join('/', mount.subPath ?? '', inside)}`;
}
