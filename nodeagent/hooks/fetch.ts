/**
 * A container start hook that makes Gantry's helper programs available to containers that have no image. It
 * mounts the programs and Node.js into the container. It must run after the hooks that mount volumes and
 * shared directories.
 *
 * If the container runs `gantry-fetch` (nodeagent/fetch), the hook also mounts the download cache of the
 * task's namespace. No other command gets write access to that cache.
 */
import { join } from 'node:path';
import { builderCommand } from '../../api/kinds/images/builder-task.ts';
import { messageOf } from '../../lib/errors.ts';
import { shellQuoted } from '../../lib/shell-quote.ts';
import type { Start, StartHook } from './hook.ts';
import { isPlainProcess } from './hook.ts';
import { nodeRuntime } from './node-runtime.ts';

const fetchName = 'gantry-fetch';
const ownPrograms = new Map([
  [fetchName, 'nodeagent/fetch/main.js'],
  // `gantry-ingress` configures HAProxy in the cluster's ingress proxy. It has nothing to do with downloads,
  // but the node provides it to containers in the same way as `gantry-fetch`.
  ['gantry-ingress', 'controllers/ingress/proxy/main.js'],
  ['gantry-deploy', 'operations/apps/deployer/main.js'],
  ['gantry-storage', 'controllers/shared-storage/main.js'],
  [builderCommand, 'operations/builder/main.js'],
]);
const place = '/run/gantry-fetch';

export const fetchHook: StartHook = async (start) => {
  const { container, node, record, spec } = start;
  const name = container.command?.[0] ?? '';
  const program = ownPrograms.get(name);
  if (container.image !== undefined || program === undefined) return undefined;
  const { programs } = node;
  if (!programs)
    return {
      reason: 'ContainerCannotRun',
      message: `cannot run the container's command: Gantry's helper program ${name} is not available on this node`,
    };
  const words = spec.args?.slice(1) ?? [];
  spec.args = [...(await mountProgram(start, programs, program)), ...words];
  if (isPlainProcess(start) || name !== fetchName || !words.includes('--cache')) return undefined;
  const cache = await node.fetchCaches?.open(record.task).catch((error: unknown) => {
    const message = `the node's download cache is unavailable, so ${fetchName} downloads the task's files without caching them: ${messageOf(error)}`;
    start.onEvent('Warning', 'FetchCacheUnavailable', message);
  });
  if (!cache) return undefined;
  spec.mounts = [...(spec.mounts ?? []), { source: cache, destination: `${place}/cache`, readOnly: false }];
  spec.env = [...(spec.env ?? []), `GANTRY_FETCH_CACHE=${place}/cache`];
  return undefined;
};

/** Sets GANTRY_BLOCK_COPY, if the container declares it, to the command of the helper that volume moves use. */
export const blockCopyHook: StartHook = async (start) => {
  const { container, node, spec } = start;
  const prefix = 'GANTRY_BLOCK_COPY=';
  const index = spec.env?.findIndex((entry) => entry.startsWith(prefix)) ?? -1;
  if (index < 0 || container.image !== undefined || !node.programs) return undefined;
  const command = await mountProgram(start, node.programs, 'controllers/volumes/block-copy/main.js');
  spec.env = spec.env?.with(index, prefix + command.map(shellQuoted).join(' '));
  return undefined;
};

/** Mounts Node.js and Gantry's helper programs, and returns the command line that runs `program` in the container. */
export async function mountProgram(
  start: Start,
  { node, directory }: { node: string; directory: string },
  program: string,
): Promise<string[]> {
  if (isPlainProcess(start)) return [node, join(directory, program)];
  const runtime = await nodeRuntime(node, place, { hasImage: start.container.image !== undefined });
  start.spec.mounts = [
    ...(start.spec.mounts ?? []),
    ...runtime.mounts,
    { source: directory, destination: `${place}/programs`, readOnly: true },
  ];
  return [...runtime.command, `${place}/programs/${program}`];
}
