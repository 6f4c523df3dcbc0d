/**
 * Deletes runc's part of a container that has exited: its cgroups and its state directory. `runc delete --force`
 * does the same, but takes 10 ms of CPU time and then sleeps for 100 ms (docs/design/0008).
 *
 * Invariant: runc's state is deleted only after all of the container's cgroups, which the kernel refuses to remove
 * while they have a process.
 */
import { basename, join, resolve } from 'node:path';
import { readStateSync } from '../../../lib/state-file.ts';
import { tryWorker } from '../../syscalls/workers.ts';
import type { OciContainer } from './runtimes/container-runtime.ts';

/** Returns false if runc must delete the container: it has processes or hooks, or its state has an unknown format. */
export async function deleteExited(runcRoot: string, { cid, bundle }: OciContainer): Promise<boolean> {
  const directory = resolve(runcRoot, cid);
  const config = readStateSync<{ hooks?: object }>(join(bundle, 'config.json'));
  if (!config || Object.keys(config.hooks ?? {}).length > 0) return false;
  const state = readStateSync<{ cgroup_paths?: object }>(join(directory, 'state.json'));
  const cgroups = Object.values(state?.cgroup_paths ?? {}).map(String);
  if (cgroups.length === 0 || cgroups.some((path) => basename(path) !== cid)) return false;
  return (await tryWorker('removeEmpty', ...cgroups)) && tryWorker('unmountAndRemove', directory);
}
