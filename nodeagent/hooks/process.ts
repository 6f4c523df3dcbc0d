/**
 * Sets the container's user, security settings, PID and IPC namespaces, terminal and stdin.
 * The task's settings override the image's.
 */
import { userAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { containerSettingsOf } from '../../api/kinds/tasks/container-settings.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { groupIdOf, groupsOf, userOf } from '../images/image-config.ts';
import { runsContainers } from '../node/node-facts.ts';
import { containerSecurity } from '../task/container-security.ts';
import type { ContainerRecord } from '../task/task-record.ts';
import type { Start, StartHook } from './hook.ts';

const retryMs = 500;

export const processHook: StartHook = async (start) => {
  const { container, imageConfig, root, spec, node, record } = start;
  if (!runsContainers(node) && container.tty)
    return {
      reason: 'ContainerCannotRun',
      message: 'tty is not supported on this node, which runs tasks as plain processes (--driver=unconfined)',
    };
  const security = { ...record.task.spec.securityContext, ...container.securityContext };
  const rootfs = root.from === 'image' ? root.rootfs : undefined;
  const settings = containerSettingsOf(record.task, container.name);
  const named = settings.user ?? record.task.metadata.annotations?.[userAnnotation];
  const user = userOf(security, named ? { User: named } : imageConfig, rootfs);
  if (!user)
    return {
      reason: 'ContainerCannotRun',
      message: named
        ? `the user ${named} was not found in the image's /etc/passwd or /etc/group`
        : `the image's USER ${imageConfig.User ?? ''} was not found in its /etc/passwd or /etc/group`,
    };
  const { shareProcessNamespace: isShared, hostPID, hostIPC } = record.task.spec;
  if (hostPID) spec.hostPID = true;
  if (hostIPC) spec.hostIPC = true;
  if (isShared) spec.sharedProcesses = {};
  const target = isShared || hostPID ? undefined : targetOf(start);
  if (target?.life.state === 'running') spec.processesOf = target.life.pid;
  else if (target)
    return {
      reason: 'ContainerCreating',
      message: `waiting for container ${target.name} to run, because it is this ephemeral container's targetContainerName`,
      retryAtMs: start.nowMs() + retryMs,
    };
  if (security.runAsNonRoot && user.uid === 0)
    return {
      reason: 'CreateContainerConfigError',
      message: `container ${container.name} has runAsNonRoot and would run as root: set runAsUser`,
    };
  spec.terminal = container.tty ?? false;
  if (container.stdin) spec.stdin = container.stdinOnce ? 'once' : 'open';
  spec.user = user;
  spec.security = containerSecurity(record.task.spec, container);
  if (rootfs !== undefined && security.supplementalGroupsPolicy !== 'Strict')
    spec.security.groups = [...new Set([...spec.security.groups, ...groupsOf(user, rootfs)])];
  for (const group of settings.groups ?? []) {
    const gid = groupIdOf(group, rootfs);
    if (gid === undefined)
      return {
        reason: 'ContainerCannotRun',
        message: `the group ${group} was not found in the image's /etc/group`,
      };
    spec.security.groups.push(gid);
  }
  // CDI forbids a device to add the root group.
  const ofDevices = (spec.deviceEdits ?? [])
    .flatMap(({ additionalGids = [] }) => additionalGids)
    .filter((gid) => gid !== 0);
  spec.security.groups = [...new Set([...spec.security.groups, ...ofDevices])];
  spec.workingDir = container.workingDir ?? (imageConfig.WorkingDir || '/');
  return undefined;
};

/** Returns the target of an ephemeral container: the container whose process namespace it joins. */
function targetOf({ record, container }: Start): ContainerRecord | undefined {
  const { targetContainerName: name } = container as Container & { targetContainerName?: string };
  return name === undefined ? undefined : record.containers.find((each) => each.name === name);
}
