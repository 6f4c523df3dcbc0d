/**
 * Holds a task's shared PID namespace with a plain process, which needs neither conmon nor runc (design 0008).
 * The process is in the task's user and network namespaces and in a child of its cgroup. It has no capabilities and no
 * open files, its root is an empty directory, and the task's containers cannot inspect it.
 *
 * Invariant: the process is in the task's cgroup before it starts, so it ends with the task even if the agent dies
 * before it has recorded the PID.
 */
import { existsSync, mkdirSync, rmdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { callWorker, hasWorkers } from '../../syscalls/workers.ts';
import { identify, type ProcessId } from '../process-id.ts';
import type { ContainerSpec } from '../runtime.ts';
import { idMapOf } from './id-mapping.ts';
import type { OciContainer } from './runtimes/container-runtime.ts';

type Holder = Pick<OciContainer, 'cid' | 'runDirectory'>;

const rootOf = ({ runDirectory }: Holder): string => resolve(runDirectory, 'pause');

/**
 * Starts the pause process for the task of the container `spec`. Returns undefined if the task needs a holder
 * container, because it has a runtime class, or no user namespace or cgroup, or because the worker has failed.
 */
export async function startPauseProcess(
  holder: Holder,
  { sharedProcesses, networkNamespace, handler }: ContainerSpec,
): Promise<ProcessId | undefined> {
  const { userRange, cgroupDirectory } = sharedProcesses ?? {};
  if (handler || !userRange || cgroupDirectory === undefined || !hasWorkers()) return undefined;
  mkdirSync(holder.runDirectory, { recursive: true, mode: 0o711 });
  mkdirSync(rootOf(holder), { mode: 0o500 });
  const [pid] = await callWorker(
    'startPause',
    join(cgroupDirectory, holder.cid),
    rootOf(holder),
    networkNamespace?.path ?? '',
    networkNamespace?.users ?? '',
    idMapOf(userRange),
  ).catch(() => []);
  if (pid !== undefined) return identify(Number(pid));
  rmdirSync(rootOf(holder));
  return undefined;
}

export function isPauseProcess(holder: Holder): boolean {
  return existsSync(rootOf(holder));
}
