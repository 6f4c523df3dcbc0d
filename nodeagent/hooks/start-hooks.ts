/**
 * Hooks: what must be in place before a container can be made, one file per concern. The runner calls
 * them in the order of `startHooks`; each adds its part to the plan of the container.
 *
 * Invariant: a hook may be killed at any point and run again; what it made, the task runner or the driver removes.
 */
import { taskHostName } from '../../api/kinds/tasks/task-address.ts';
import { messageOf } from '../../lib/errors.ts';
import type { ContainerSpec } from '../runtime/runtime.ts';
import { argumentsHook } from './arguments.ts';
import { cgroupHook } from './cgroup.ts';
import { cpusHook } from './cpus.ts';
import { devicesHook } from './devices.ts';
import { environmentHook } from './environment.ts';
import { executorHook } from './executor.ts';
import { fenceHook } from './fence.ts';
import { fetchHook } from './fetch.ts';
import type { Postponement, Start, StartHook } from './hook.ts';
import { imageHook } from './image.ts';
import { limitsHook } from './limits.ts';
import { logHook } from './logs.ts';
import { namesHook } from './names.ts';
import { networkHook } from './network.ts';
import { portsHook } from './ports.ts';
import { processHook } from './process.ts';
import { sharedDirectoriesHook } from './shared-directories.ts';
import { terminationHook } from './termination.ts';
import { usersHook } from './users.ts';
import { volumesHook } from './volumes.ts';

/** Cheap refusals first; the group last, so that a refused start leaves nothing behind. */
export const startHooks: readonly StartHook[] = [
  portsHook,
  devicesHook,
  imageHook,
  processHook,
  networkHook,
  usersHook,
  executorHook,
  environmentHook,
  argumentsHook,
  limitsHook,
  cpusHook,
  logHook,
  volumesHook,
  sharedDirectoriesHook,
  fetchHook,
  namesHook,
  terminationHook,
  fenceHook,
  cgroupHook,
];

/** Runs the hooks; gives the whole specification, or the first refusal. What a hook throws (a full disk) is one, too. */
export async function prepare(start: Start): Promise<{ spec: ContainerSpec } | { refusal: Postponement }> {
  for (const hook of startHooks) {
    const refusal = await hook(start).catch(
      (error: unknown): Postponement => ({ reason: 'CreateContainerError', message: messageOf(error) }),
    );
    if (refusal) return { refusal };
  }
  const { cid, root, record, container, spec } = start;
  const hostname = taskHostName(record.task);
  const readOnlyRoot = container.securityContext?.readOnlyRootFilesystem ?? false;
  return { spec: { mounts: [], ...spec, cid, root, hostname, readOnlyRoot } as ContainerSpec };
}
