/**
 * Schemas and validation for the `securityContext` of a task and of its containers, with the same fields as
 * in Kubernetes.
 */
import Type, { type Static } from 'typebox';
import type { Message, Messages, Rule } from '../field-rules.ts';
import {
  choice,
  closedObject,
  count,
  describedObject,
  flag,
  list,
  oneOf,
  optional,
  text,
} from '../shapes.ts';
import { allCapabilities, capabilityName, capabilityNames } from './capabilities-and-signals.ts';

const seccompShape = describedObject(
  'The seccomp profile, which restricts the system calls that a container may make.',
  {
    type: oneOf(
      ['RuntimeDefault', 'Unconfined', 'Localhost'],
      "The type of profile. RuntimeDefault: the node's built-in profile, which also applies if no profile is set. Unconfined: no filtering. Localhost: a profile file on the node.",
    ),
    localhostProfile: optional(
      text(
        "The path of the profile, relative to the node's seccomp profile directory. Required if type is Localhost.",
      ),
    ),
  },
);

const sysctlsShape = list(
  closedObject({
    name: optional(text('The name of the parameter, such as net.ipv4.tcp_keepalive_time. Required.')),
    value: optional(text('The value of the parameter.')),
  }),
  "Kernel parameters of the task's network and IPC namespaces. Parameters outside the safe set need a privileged namespace and the node agent's --allowed-unsafe-sysctls flag.",
);

const userFields = {
  runAsUser: optional(
    count(
      "The UID to run the container process as. Defaults to the image's user or, if there is none, to root inside the container.",
    ),
  ),
  runAsGroup: optional(count('The GID to run the container process as.')),
  runAsNonRoot: optional(choice('If true, a container that would run as UID 0 (root) fails to start.')),
  seccompProfile: optional(seccompShape),
};

export const taskSecurityShape = describedObject(
  "The security settings for all containers of the task. A container's own securityContext takes precedence.",
  {
    ...userFields,
    fsGroup: optional(
      count(
        "The GID that owns the files in the task's volumes. It is added as a supplemental group to every container process.",
      ),
    ),
    fsGroupChangePolicy: optional(
      oneOf(
        ['Always', 'OnRootMismatch'],
        "When to change the group of all files in a volume to fsGroup: each time a task mounts it (Always), or only if the volume's root directory has a different group (OnRootMismatch).",
      ),
    ),
    supplementalGroups: optional(
      Type.Array(Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 }), {
        maxItems: 64,
        description: 'Additional GIDs for every container process.',
      }),
    ),
    supplementalGroupsPolicy: optional(
      oneOf(
        ['Merge', 'Strict'],
        "Whether processes also get the groups that their user has in the image's /etc/group (Merge) or not (Strict).",
      ),
    ),
    sysctls: optional(sysctlsShape),
  },
);

const capabilityList = (description: string) =>
  Type.Array(Type.String({ maxLength: 40 }), { maxItems: 64, description });

export const containerSecurityShape = describedObject(
  'The user, privileges and other security settings of the container.',
  {
    ...userFields,
    readOnlyRootFilesystem: optional(flag("If true, the container's root filesystem is mounted read-only.")),
    allowPrivilegeEscalation: optional(
      flag(
        'Whether a process can gain privileges, for example through a setuid program. Defaults to false, unlike in Kubernetes.',
      ),
    ),
    privileged: optional(
      flag(
        "If true, the container has full privileges on the node: all capabilities, access to the node's devices, and no masked paths.",
      ),
    ),
    capabilities: optional(
      describedObject('The Linux capabilities to add to or remove from the default set.', {
        add: optional(capabilityList('The Linux capabilities to add to the default set, such as NET_ADMIN.')),
        drop: optional(
          capabilityList(
            'The Linux capabilities to remove from the default set. ALL removes every capability.',
          ),
        ),
      }),
    ),
    procMount: optional(
      oneOf(
        ['Default', 'Unmasked'],
        'Whether sensitive paths in /proc are masked (Default) or visible (Unmasked).',
      ),
    ),
  },
);

export type TaskSecurity = Static<typeof taskSecurityShape>;
export type ContainerSecurityContext = Static<typeof containerSecurityShape>;
export type SeccompChoice = Static<typeof seccompShape>;

export const localhostProfileRule = ({ type, localhostProfile: name }: SeccompChoice): Messages => ({
  localhostProfile:
    type === 'Localhost'
      ? name === undefined && 'Required value: must be set when type is Localhost'
      : name !== undefined && 'may only be set when type is Localhost',
});

/** `grantsAdmin` tests an added capability. Kubernetes recognizes only one spelling of CAP_SYS_ADMIN. */
export const escalationRule =
  (grantsAdmin: (added: string) => boolean) =>
  ({ privileged, allowPrivilegeEscalation, capabilities }: ContainerSecurityContext): Messages => ({
    allowPrivilegeEscalation:
      allowPrivilegeEscalation === false &&
      (privileged || capabilities?.add?.some(grantsAdmin)) &&
      'cannot be false for a container that is privileged or has CAP_SYS_ADMIN',
  });

const profilePath = (path: string): Message =>
  /^\/|(^|\/)\.\.(\/|$)|\0/.test(path) && "must be a relative path and must not contain '..'";

const knownCapability = (name: string): Message =>
  ![allCapabilities, ...capabilityNames].includes(capabilityName(name)) &&
  `${JSON.stringify(name)} is not a valid Linux capability; expected a name such as NET_ADMIN`;

export const seccompRules: Rule<TaskSecurity> = {
  seccompProfile: [localhostProfileRule, { localhostProfile: profilePath }],
};

export const privilegeRules: Rule<ContainerSecurityContext> = [
  { capabilities: { 'add[]': knownCapability } },
  escalationRule((added) => ['SYS_ADMIN', allCapabilities].includes(capabilityName(added))),
];
