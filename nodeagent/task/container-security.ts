/** Computes a container's privileges from its own and its task's securityContext. Pure functions. */
import {
  allCapabilities,
  capabilityName,
  capabilityNames,
} from '../../api/kinds/tasks/capabilities-and-signals.ts';
import type { SeccompChoice } from '../../api/kinds/tasks/security-context.ts';
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';

export interface ContainerSecurity {
  /** The container's capabilities, with the CAP_ prefix. */
  capabilities: string[];
  noNewPrivileges: boolean;
  /**
   * Whether the container is privileged: it gets the host's devices, unmasked /proc and /sys, and no seccomp
   * filter.
   */
  privileged: boolean;
  /** Whether sensitive parts of /proc and /sys are hidden or read-only. */
  masked: boolean;
  seccomp: SeccompChoice;
  /** Whether the default seccomp profile lets the container create namespaces, and mount in them. */
  nestsContainers?: boolean;
  /** The supplementary group IDs. */
  groups: number[];
}

/**
 * The default capabilities. They are deliberately fewer than Docker's: MKNOD, SYS_CHROOT and AUDIT_WRITE are
 * omitted, and NET_RAW is granted only to tasks that do not use the host network.
 */
const defaultCapabilities: readonly string[] = [
  'CHOWN',
  'DAC_OVERRIDE',
  'FSETID',
  'FOWNER',
  'SETGID',
  'SETUID',
  'SETPCAP',
  'NET_BIND_SERVICE',
  'KILL',
];

/** Extra capabilities with hostPID, for node debugging tools: `chroot` into the node's files, and raw sockets. */
const hostPIDCapabilities: readonly string[] = ['SYS_CHROOT', 'NET_RAW'];

export function containerSecurity(
  spec: Pick<TaskSpec, 'securityContext' | 'hostNetwork' | 'hostPID'>,
  { securityContext: own = {} }: Pick<Container, 'securityContext'>,
): ContainerSecurity {
  const { securityContext: common = {} } = spec;
  const privileged = own.privileged ?? false;
  // Add NET_RAW if the task has its own network namespace, because simple ping implementations need raw
  // sockets.
  const usual = [
    ...defaultCapabilities,
    ...(spec.hostNetwork === false ? ['NET_RAW'] : []),
    ...(spec.hostPID ? hostPIDCapabilities : []),
  ];
  const { fsGroup, supplementalGroups = [] } = common;
  return {
    capabilities: (privileged ? capabilityNames : chosenCapabilities(own.capabilities ?? {}, usual)).map(
      (name) => `CAP_${name}`,
    ),
    noNewPrivileges: !(privileged || (own.allowPrivilegeEscalation ?? addsAdmin(own.capabilities?.add))),
    privileged,
    masked: !privileged && own.procMount !== 'Unmasked',
    seccomp: privileged
      ? { type: 'Unconfined' }
      : (own.seccompProfile ?? common.seccompProfile ?? { type: 'RuntimeDefault' }),
    groups: [...new Set([...(fsGroup === undefined ? [] : [fsGroup]), ...supplementalGroups])],
  };
}

/**
 * Applies `drop` to the default capabilities, then `add`. So `drop: [ALL], add: [CHOWN]` leaves only CHOWN.
 */
function chosenCapabilities(
  { add = [], drop = [] }: { add?: string[]; drop?: string[] },
  usual: readonly string[],
): string[] {
  const [added, dropped] = [add.map(capabilityName), drop.map(capabilityName)];
  const start = added.includes(allCapabilities) ? capabilityNames : usual;
  const kept = dropped.includes(allCapabilities) ? [] : start.filter((name) => !dropped.includes(name));
  return [...new Set([...kept, ...added.filter((name) => name !== allCapabilities)])];
}

function addsAdmin(add: readonly string[] = []): boolean {
  return add.some((name) => ['SYS_ADMIN', allCapabilities].includes(capabilityName(name)));
}
