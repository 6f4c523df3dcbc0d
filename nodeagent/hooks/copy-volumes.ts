/**
 * Replaces the mounts of the ConfigMap and Secret volumes that the task names with copies, which belong to the
 * container's user and can be writable. Must run after the volumes hook.
 *
 * Invariant: a copy appears only when it is complete, and the agent never writes to it afterwards.
 */
import { existsSync } from 'node:fs';
import { chmod, chown, copyFile, mkdir, readdir, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { copyAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { mountTmpfs, removeFiles, taskDirectory } from '../volumes/task-directory.ts';
import type { StartHook } from './hook.ts';

/** The copies are in memory, because they may hold secrets. */
const maxBytes = 64 * 1024 ** 2;

export const copyVolumesHook: StartHook = async ({ node, record, container, spec }) => {
  const names = record.task.metadata.annotations?.[copyAnnotation]?.split(',');
  if (!names) return undefined;
  const directory = join(taskDirectory(node, record.uid), 'copies');
  for (const { name, mountPath, readOnly } of container.volumeMounts ?? []) {
    const volume = record.task.spec.volumes?.find((each) => each.name === name);
    // An earlier hook may have a mount at the same path, such as /dev/shm, in which containers can put links.
    const mount = spec.mounts?.findLast(({ destination }) => destination === mountPath);
    if (!mount || !names.includes(name) || !(volume?.configMap ?? volume?.secret)) continue;
    await mkdir(directory, { recursive: true, mode: 0o711 });
    await mountTmpfs(directory, ['mode=0711', `size=${maxBytes}`]);
    const copy = join(directory, sha256Hex(`${container.name}:${mountPath}`, 32));
    if (!existsSync(copy)) {
      await removeFiles(`${copy}.partial`);
      await copyTree(mount.source, `${copy}.partial`, spec.user ?? { uid: 0, gid: 0 });
      await rename(`${copy}.partial`, copy);
    }
    Object.assign(mount, { source: copy, readOnly, volume: 'directory' });
  }
  return undefined;
};

/** Follows the links of a projected volume, which only the agent writes, and leaves out its `..data` directories. */
async function copyTree(from: string, to: string, owner: { uid: number; gid: number }): Promise<void> {
  const stats = await stat(from);
  if (stats.isDirectory()) {
    await mkdir(to);
    for (const name of await readdir(from))
      if (!name.startsWith('..')) await copyTree(join(from, name), join(to, name), owner);
  } else await copyFile(from, to);
  await chown(to, owner.uid, owner.gid);
  await chmod(to, stats.mode & 0o777);
}
