/**
 * The Kubernetes Pod Security Standards, applied to tasks. Reports the violations of each level with the
 * offending field. Pure functions.
 *
 * There are three differences from Kubernetes (docs/design/0007). First, tasks use the host network by default,
 * so `baseline` allows it; only `restricted` or a namespace label forbids it. Second, `restricted` does not
 * require a task to explicitly disable privilege escalation or set a seccomp profile, because both are the
 * defaults in Gantry. Third, `baseline` forbids `nfs` volumes (docs/design/0069).
 */

import { baselineCapabilities } from '../../kinds/tasks/access-grant.ts';
import { capabilityName } from '../../kinds/tasks/capabilities-and-signals.ts';
import { isSafeSysctl } from '../../kinds/tasks/sysctls.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import type { Container } from '../../kinds/tasks/task-spec.ts';
import { inlineSourcesOf } from '../../kinds/tasks/volume-types/volume-types.ts';
import type { Cause } from '../../meta/api-error.ts';

export const securityLevels = ['privileged', 'baseline', 'restricted'] as const;
export type SecurityLevel = (typeof securityLevels)[number];

type Spec = Pick<
  TaskSpec,
  | 'containers'
  | 'initContainers'
  | 'ephemeralContainers'
  | 'securityContext'
  | 'volumes'
  | 'hostNetwork'
  | 'hostPID'
  | 'hostIPC'
>;

/**
 * Returns the violations of a security level in a task spec. `path` is the field path of the spec within its
 * object.
 */
export function securityViolations(level: SecurityLevel, spec: Spec, path: string): Cause[] {
  if (level === 'privileged') return [];
  const restricted = level === 'restricted';
  return [
    ...hostAccessViolations(spec, path),
    ...volumeViolations(level, spec, path),
    ...unconfined(spec.securityContext?.seccompProfile?.type, `${path}.securityContext`),
    ...containersOf(spec, path).flatMap(([container, field]) => [
      ...baselineViolations(container, `${field}.securityContext`),
      ...(restricted ? restrictedViolations(container, spec, `${field}.securityContext`) : []),
    ]),
  ];
}

/**
 * Returns a violation if a task spec sets `hostNetwork`, and one for each fixed `hostPort`. A fixed
 * `hostPort` is not allowed because it redirects the node's port to the task, even if another process is
 * listening on that port.
 */
export function hostNetworkViolations(spec: Spec, path: string): Cause[] {
  const ports = containersOf(spec, path).flatMap(([{ ports = [] }, field]) =>
    ports.flatMap(({ hostPort }, index) =>
      hostPort
        ? [
            violation(
              `${field}.ports[${index}].hostPort`,
              `must not be ${hostPort}, or any other fixed port; use a Service, or set hostPort to 0, which in Gantry allocates any free port`,
            ),
          ]
        : [],
    ),
  );
  return [...(spec.hostNetwork ? [violation(`${path}.hostNetwork`, 'must not be true')] : []), ...ports];
}

export function imagelessViolations(spec: Spec, path: string): Cause[] {
  return containersOf(spec, path).flatMap(([{ image }, field]) =>
    image ? [] : [violation(`${field}.image`, 'is required')],
  );
}

function containersOf(spec: Spec, path: string): [Container, string][] {
  return (['initContainers', 'containers', 'ephemeralContainers'] as const).flatMap((field) =>
    (spec[field] ?? []).map((each, index): [Container, string] => [each, `${path}.${field}[${index}]`]),
  );
}

function volumeViolations(level: 'baseline' | 'restricted', { volumes = [] }: Spec, path: string): Cause[] {
  return volumes.flatMap((volume, index) =>
    inlineSourcesOf(volume).flatMap(({ name, type: { podSecurity } }) =>
      podSecurity.level === 'restricted' || podSecurity.level === level
        ? []
        : violation(
            `${path}.volumes[${index}].${name}`,
            `${name} volumes are not allowed; ${podSecurity.advice}`,
          ),
    ),
  );
}

function hostAccessViolations(spec: Spec, path: string): Cause[] {
  const namespaces = (['hostPID', 'hostIPC'] as const).filter((field) => spec[field]);
  return [
    ...namespaces.map((field) => violation(`${path}.${field}`, 'must not be true')),
    ...(spec.securityContext?.sysctls ?? []).flatMap(({ name = '' }, index) =>
      isSafeSysctl(name)
        ? []
        : [violation(`${path}.securityContext.sysctls[${index}].name`, `${name} is not a safe sysctl`)],
    ),
  ];
}

function baselineViolations({ securityContext = {} }: Container, path: string): Cause[] {
  const { privileged, capabilities, procMount, seccompProfile } = securityContext;
  const added = (capabilities?.add ?? []).filter((name) => !baselineCapabilities.has(capabilityName(name)));
  return [
    ...(privileged ? [violation(`${path}.privileged`, 'must not be true')] : []),
    ...(procMount === 'Unmasked' ? [violation(`${path}.procMount`, 'must be Default')] : []),
    ...(added.length > 0
      ? [violation(`${path}.capabilities.add`, `must not include ${added.join(', ')}`)]
      : []),
    ...unconfined(seccompProfile?.type, path),
  ];
}

function restrictedViolations(
  { securityContext: own = {} }: Container,
  { securityContext: common = {} }: Spec,
  path: string,
): Cause[] {
  const { allowPrivilegeEscalation, capabilities: { add = [], drop = [] } = {} } = own;
  const added = add.filter((name) => capabilityName(name) !== 'NET_BIND_SERVICE');
  return [
    ...(allowPrivilegeEscalation ? [violation(`${path}.allowPrivilegeEscalation`, 'must be false')] : []),
    ...((own.runAsNonRoot ?? common.runAsNonRoot) === true
      ? []
      : [
          violation(
            `${path}.runAsNonRoot`,
            'must be true, either on the container or in the task-level securityContext',
          ),
        ]),
    ...((own.runAsUser ?? common.runAsUser) === 0 ? [violation(`${path}.runAsUser`, 'must not be 0')] : []),
    ...(drop.map(capabilityName).includes('ALL')
      ? []
      : [violation(`${path}.capabilities.drop`, 'must include ALL')]),
    ...(added.length > 0 ? [violation(`${path}.capabilities.add`, 'may only include NET_BIND_SERVICE')] : []),
  ];
}

function unconfined(type: string | undefined, path: string): Cause[] {
  return type === 'Unconfined' ? [violation(`${path}.seccompProfile.type`, 'must not be Unconfined')] : [];
}

function violation(field: string, message: string): Cause {
  return { field, message, reason: 'FieldValueForbidden' };
}
