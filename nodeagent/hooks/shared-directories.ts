/**
 * Mounts the node directories given with `gantry up --mount` into containers without an image, at the same
 * paths.
 */
import { stat } from 'node:fs/promises';
import type { StartHook } from './hook.ts';

export const sharedDirectoriesHook: StartHook = async ({ node, root, spec }) => {
  // Skip two cases: containers that have an image, and tasks that run as plain host processes. A plain host
  // process already sees the node's file system.
  if (!node.cgroups || root.from !== 'host') return undefined;
  const mounts = spec.mounts ?? [];
  for (const { path, writable } of node.sharedDirectories ?? []) {
    if (mounts.some(({ destination }) => destination === path)) continue;
    const isThere = await stat(path).catch(() => undefined);
    if (!isThere)
      return {
        reason: 'FailedMount',
        message: `${path}, given with 'gantry up --mount', does not exist on the node`,
      };
    mounts.push({ source: path, destination: path, readOnly: !writable });
  }
  // Sort by path, so that a parent is mounted before anything nested in it.
  spec.mounts = mounts.sort((a, b) => (a.destination < b.destination ? -1 : 1));
  return undefined;
};
