/**
 * Gives the containers of a task one /dev/shm and one IPC namespace, as a container engine's sandbox does. Both
 * are mounted in `<volumes>/<uid>/ipc/`, so they outlive the containers and the agent, and end with the task.
 * Must run after the hooks that set up the network and user namespaces.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { makeNamespace, type NamespaceOwner } from '../namespaces.ts';
import { type ContainerSpec, sharedMemoryBytes } from '../runtime/runtime.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { isMounted, mountTmpfs, taskDirectory } from '../volumes/task-directory.ts';
import type { StartHook } from './hook.ts';

/** One lock for each task, because its containers start concurrently and only the first may create the mounts. */
const locks = new WeakMap<TaskRecord, InFlightLimit>();

export const ipcHook: StartHook = async ({ driver, node, record, spec }) => {
  const { containers, initContainers = [], hostIPC } = record.task.spec;
  // A task with one container, the usual case, starts faster without these mounts.
  if (driver !== 'oci' || hostIPC || spec.machine || containers.length + initContainers.length === 1)
    return undefined;
  const directory = join(taskDirectory(node, record.uid), 'ipc');
  const source = join(directory, 'shm');
  const lock = locks.get(record) ?? new InFlightLimit(1);
  locks.set(record, lock);
  await lock.run(async () => {
    await mkdir(source, { recursive: true, mode: 0o711 });
    await mountTmpfs(source, ['mode=1777', `size=${sharedMemoryBytes}`]);
    await joinNamespace(directory, spec);
  });
  // Put this mount before the volumes, so that a volume at /dev/shm covers it.
  spec.mounts = [{ source, destination: '/dev/shm', readOnly: false, noExec: true }, ...(spec.mounts ?? [])];
  return undefined;
};

/**
 * Message queues work only in the user namespace that owns the IPC namespace. Containers that run as the node's
 * users therefore share one IPC namespace, and those in the task's user namespace share another.
 */
async function joinNamespace(directory: string, spec: Partial<ContainerSpec>): Promise<void> {
  const { userRange: range, networkNamespace, sharedProcesses } = spec;
  // With a user namespace and shared processes, containers join the IPC namespace of the pause container instead.
  if (range && sharedProcesses) return;
  const path = join(directory, range ? 'of-task-users' : 'of-node-users');
  const users = networkNamespace?.users;
  const owner: NamespaceOwner | undefined =
    range && (users === undefined ? { path: join(directory, 'users'), range } : { path: users });
  if (!(await isMounted(path))) await makeNamespace('ipc', path, owner);
  spec.ipcNamespace = { path, ...(owner ? { users: owner.path } : {}) };
}
