/**
 * Mounts the node directories that the user specified with `gantry up --mount`. They are mounted only into
 * containers that have no image. Each directory has the same path in the container as on the node.
 */
import { stat } from 'node:fs/promises';
import type { StartHook } from './hook.ts';

export const sharedDirectoriesHook: StartHook = async ({ node, root, spec }) => {
  // The directories are meant for containers without an image, which run the node's own programs in an
  // isolated file system. A node without cgroups does not isolate its tasks. They already see all of the
  // node's files, and need no mounts.
  if (!node.cgroups || root.from !== 'host') return undefined;
  const mounts = spec.mounts ?? [];
  for (const { path, writable } of node.sharedDirectories ?? []) {
    if (mounts.some(({ destination }) => destination === path)) continue;
    const isThere = await stat(path).catch(() => undefined);
    if (!isThere)
      return {
        reason: 'FailedMount',
        message: `the path ${path}, specified with 'gantry up --mount', does not exist on the node`,
      };
    mounts.push({ source: path, destination: path, readOnly: !writable });
  }
  // Sort by path, so that a parent is mounted before anything nested in it.
  spec.mounts = mounts.sort((a, b) => (a.destination < b.destination ? -1 : 1));
  return undefined;
};
