/**
 * Lets the image builder run containers inside its own (design 0080). The builder may create user namespaces and mount
 * file systems in them, and sees an unmasked /proc, without which the kernel refuses to mount another.
 *
 * Invariant: a container gets this only together with a user namespace, in which it has no privilege on the machine.
 * A rootless node has too few IDs for another range, so there it is the namespace that all of the node's tasks share.
 */
import { builderCommand, isBuilder } from '../../api/kinds/images/builder-task.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { userRangeOf } from '../task/user-range.ts';
import type { Start, StartHook } from './hook.ts';

export const builderHook: StartHook = async (start) => {
  const { node, container, record, spec, tasks } = start;
  if (!isBuilder(container)) return undefined;
  const problem = whyNotIsolated(start);
  if (problem !== undefined)
    return {
      reason: 'ContainerCannotRun',
      message: `${builderCommand} needs a user namespace and a network of its own, but ${problem}`,
      isFinal: true,
    };
  if (!node.isRootless) spec.userRange = userRangeOf(record, tasks);
  spec.security = { ...spec.security!, masked: false, nestsContainers: true };
  return undefined;
};

function whyNotIsolated({ node, record, spec }: Start): string | undefined {
  const { hostUsers, hostNetwork } = record.task.spec;
  if (hostUsers !== false || hostNetwork !== false)
    return 'the task does not set hostUsers and hostNetwork to false';
  if (!node.isRootless && (!node.userNamespaces || node.userNamespaces.problem !== undefined))
    return `node ${node.name} has no user namespaces: ${node.userNamespaces?.problem ?? 'its driver lacks them'}`;
  if (runtimeTypeOf(spec.handler?.name).hasOwnKernel) return 'the task runs in a sandbox';
  // With CAP_SYS_ADMIN, the container could make its mounts of the node's programs writable.
  if (spec.security?.capabilities.includes('CAP_SYS_ADMIN')) return 'the container has CAP_SYS_ADMIN';
  if (spec.deviceEdits?.length || spec.sharedProcesses || spec.processesOf !== undefined)
    return 'the container has devices, or shares its processes';
  return undefined;
}
