/**
 * Gives the container a user namespace with its task's own ID range, if the node supports that and the task's
 * settings allow it.
 */
import { userRangeOf, usesUserNamespace } from '../task/user-range.ts';
import type { StartHook } from './hook.ts';

export const usersHook: StartHook = async ({ node, record, container, root, spec, tasks }) => {
  const problem = node.userNamespaces?.problem;
  const canHaveOwn = node.userNamespaces !== undefined && problem === undefined;
  // A shared process namespace uses the task's ID range, so that it is compatible with every container of the
  // task.
  if (spec.sharedProcesses && canHaveOwn && !record.task.spec.hostUsers)
    spec.sharedProcesses.userRange = userRangeOf(record, tasks);
  // Joining another container's process namespace requires privileges over its users, so use the same user
  // namespace or the host's.
  if (spec.processesOf !== undefined && spec.networkNamespace?.users === undefined) return undefined;
  // Devices belong to the host's users, so a container with devices stays in the host's user namespace.
  if (spec.deviceEdits?.length) return undefined;
  const user = spec.user ?? { uid: 0, gid: 0 };
  if (!usesUserNamespace(record.task.spec, container, { root, user })) return undefined;
  if (canHaveOwn) {
    spec.userRange = userRangeOf(record, tasks);
    return undefined;
  }
  return record.task.spec.hostUsers === false
    ? refused(problem ?? 'the driver does not support user namespaces')
    : undefined;
};

function refused(why: string) {
  return {
    reason: 'CreateContainerConfigError',
    message: `the task requires a user namespace (hostUsers: false), which this node cannot provide: ${why}`,
  };
}
