/**
 * Runs the container in a user namespace, using the range of user IDs that is assigned to its task. This
 * applies only if the node supports user namespaces and the task's settings allow one.
 */

import { isGvisor } from '../../api/kinds/tasks/gvisor.ts';
import { userRangeOf, usesUserNamespace } from '../task/user-range.ts';
import type { StartHook } from './hook.ts';

export const usersHook: StartHook = async ({ node, record, container, root, spec, tasks }) => {
  // gVisor creates its own user namespace.
  if (isGvisor(spec.handler?.name)) return undefined;
  const problem = node.userNamespaces?.problem;
  const canHaveOwn = node.userNamespaces !== undefined && problem === undefined;
  // With `shareProcessNamespace`, a pause container creates the task's PID namespace. Run that container in
  // the task's user namespace, so that the task's other containers have permission to join its PID namespace.
  if (spec.sharedProcesses && canHaveOwn && !record.task.spec.hostUsers)
    spec.sharedProcesses.userRange = userRangeOf(record, tasks);
  // A container can join another container's PID namespace only if it has privileges in that container's user
  // namespace. It must therefore run in that same user namespace, or in the host's.
  if (spec.processesOf !== undefined && spec.networkNamespace?.users === undefined) return undefined;
  // Do not give a container with devices its own user namespace, because the device files are owned by users
  // of the host.
  if (spec.deviceEdits?.length) return undefined;
  const user = spec.user ?? { uid: 0, gid: 0 };
  if (!usesUserNamespace(record.task.spec, container, { root, user })) return undefined;
  if (canHaveOwn) {
    spec.userRange = userRangeOf(record, tasks);
    return undefined;
  }
  return record.task.spec.hostUsers === false
    ? refused(problem ?? "the node agent's --driver does not support user namespaces")
    : undefined;
};

function refused(why: string) {
  return {
    reason: 'CreateContainerConfigError',
    message: `the task requires a user namespace (hostUsers: false), which this node cannot provide: ${why}`,
  };
}
