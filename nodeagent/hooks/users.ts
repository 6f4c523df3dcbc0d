/**
 * Runs the container in a user namespace, using the range of user IDs that is assigned to its task. This
 * applies only if the node supports user namespaces and the task's settings allow one.
 */

import { fileWithHighOwner } from '../images/file-owners.ts';
import { highestId } from '../rootless.ts';
import { userRangeSize } from '../runtime/oci/id-mapping.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import type { UserRange } from '../runtime/runtime.ts';
import { machineUsesUserNamespace, userRangeOf, usesUserNamespace } from '../task/user-range.ts';
import type { Postponement, Start, StartHook } from './hook.ts';

export const usersHook: StartHook = async (start) => {
  const { node, record, container, root, spec, tasks } = start;
  if (spec.machine) return mapMachineUsers(start, spec.machine.users);
  // gVisor has its own user IDs, so it needs no user namespace.
  if (runtimeTypeOf(spec.handler?.name).hasOwnKernel) return undefined;
  if (node.isRootless) return checkRootless(start);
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
    if (await suitsImage(start)) spec.userRange = userRangeOf(record, tasks);
    return undefined;
  }
  return record.task.spec.hostUsers === false
    ? refused(problem ?? "the node agent's --driver does not support user namespaces")
    : undefined;
};

/**
 * One virtiofsd serves all containers of a virtual machine, so either all of them have the user namespace or none. The
 * decision depends only on the task's spec, because the images of later containers may not be on the node yet.
 */
async function mapMachineUsers(start: Start, users: UserRange): Promise<Postponement | undefined> {
  const { node, record, spec } = start;
  const problem = node.userNamespaces
    ? node.userNamespaces.problem
    : 'its driver does not support user namespaces';
  if (!machineUsesUserNamespace(record.task.spec)) return undefined;
  if (problem !== undefined) return record.task.spec.hostUsers === false ? refused(problem) : undefined;
  const { uid = 0, gid = 0 } = spec.user ?? {};
  const path = await highOwnerPath(start);
  if (path === undefined && Math.max(uid, gid) < userRangeSize) {
    spec.userRange = users;
    return undefined;
  }
  const subject = path === undefined ? 'its user or group' : `the owner of ${path} in its image`;
  return {
    reason: 'CreateContainerConfigError',
    message: `the container cannot run in the virtual machine's user namespace, because ${subject} has an ID above 65535; set hostUsers: true`,
  };
}

/** Returns a file in the container's images whose owner a user namespace cannot map. */
async function highOwnerPath({ node, record, container, root }: Start): Promise<string | undefined> {
  const ofVolumes = (container.volumeMounts ?? []).flatMap(({ name }) => record.volumeImages?.[name] ?? []);
  const digests = [...(root.from === 'image' ? [root.digest] : []), ...ofVolumes];
  const paths = await Promise.all(digests.map((digest) => fileWithHighOwner(node.imageDirectory, digest)));
  return paths.find(Boolean);
}

/** All containers of a rootless node run in the agent's user namespace, and have only its IDs. */
function checkRootless({ node, record, root, spec, onEvent }: Start): Postponement | undefined {
  const { uid = 0, gid = 0 } = spec.user ?? {};
  const id = Math.max(uid, gid, ...(spec.security?.groups ?? []));
  if (id > highestId)
    return {
      reason: 'CreateContainerConfigError',
      message: `the container has the user or group ID ${id}, but rootless node ${node.name} has only the IDs up to ${highestId}; set a lower runAsUser, runAsGroup or fsGroup, or start the cluster as root`,
    };
  if (record.task.spec.hostUsers !== false || root.from !== 'image') return undefined;
  const problem = node.userNamespaces?.problem ?? '';
  // A local cluster belongs to one person, who tries out manifests that were written for other clusters.
  if (!node.sharedMachine) return refused(problem);
  onEvent(
    'Warning',
    'SharedUserNamespace',
    `hostUsers: false gives the task no user IDs of its own: ${problem}`,
  );
  return undefined;
}

/**
 * Reports whether the container should get a user namespace, given the owners of its images' files. In such a
 * namespace, even root cannot change or delete a file whose owner is outside the task's range.
 */
async function suitsImage(start: Start): Promise<boolean> {
  const { record, container, onEvent } = start;
  const path = await highOwnerPath(start);
  if (path === undefined) return true;
  const isRequired = record.task.spec.hostUsers === false;
  const cause = `an image of container ${container.name} has files with a user or group ID above 65535, such as ${path}`;
  const effect = isRequired
    ? 'with hostUsers: false, the container cannot change them, and may be unable to read them'
    : 'the container therefore runs without a user namespace';
  onEvent('Warning', 'ImageOwnerOutOfRange', `${cause}; ${effect}; change their owner in the image`);
  return isRequired;
}

function refused(why: string) {
  return {
    reason: 'CreateContainerConfigError',
    message: `the task requires a user namespace (hostUsers: false), which this node cannot provide: ${why}`,
  };
}
