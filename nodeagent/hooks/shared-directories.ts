/**
 * Mounts the node directories that the user specified with `gantry up --mount`. They are mounted only into
 * containers that have no image. Each directory has the same path in the container as on the node.
 */
import { stat } from 'node:fs/promises';
import { runsContainers } from '../node/node-facts.ts';
import type { StartHook } from './hook.ts';

export const sharedDirectoriesHook: StartHook = async ({ node, root, spec }) => {
  // Skip the `gantry up --mount` directories in three cases:
  // - The node has no cgroups. It does not isolate its tasks, so they already see all of the node's files.
  // - The container has an image. The mounts are meant for containers that run the node's own programs.
  // - The container is a builder, which needs no file of the node.
  if (!runsContainers(node) || root.from !== 'host' || spec.security?.nestsContainers) return undefined;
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
