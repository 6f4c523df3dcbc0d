/**
 * The access to a node that an administrator can grant to one job, in a namespace that does not allow it otherwise
 * (docs/design/0079). A grant is a list of entries such as `hostPath:/srv/media:ro`. Pure functions.
 */
import { capabilityName } from './capabilities-and-signals.ts';
import { isSafeSysctl } from './sysctls.ts';
import type { TaskSpec } from './task.ts';
import type { Container } from './task-spec.ts';

/**
 * Annotation on Job, set by administrators. A JSON list of the host paths and privileges that the job's tasks may use
 * in a namespace without a Pod Security label, such as `["hostPath:/srv/media:ro","capability:NET_ADMIN"]`.
 */
export const hostAccessAnnotation = 'gantry.dev/host-access';

/** The Linux capabilities that the baseline level allows a container to add. */
export const baselineCapabilities: ReadonlySet<string> = new Set(
  (
    'AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID ' +
    'SYS_CHROOT'
  ).split(' '),
);

type IsGranted = (entry: string) => boolean;

/** Returns the entries that a grant needs for this spec. */
export function hostAccessOf(spec: TaskSpec): string[] {
  const entries = new Set<string>();
  withoutGrantedAccess(spec, (entry) => Boolean(entries.add(entry)));
  return [...entries];
}

/** Returns a copy of the spec that lacks the granted settings, for Pod Security to check. Volumes keep their index. */
export function withoutGrantedAccess(spec: TaskSpec, isGranted: IsGranted): TaskSpec {
  const rest = structuredClone(spec);
  const containers = [
    ...rest.containers,
    ...(rest.initContainers ?? []),
    ...(rest.ephemeralContainers ?? []),
  ];
  const mounts = containers.flatMap(({ volumeMounts = [] }) => volumeMounts);
  for (const volume of rest.volumes ?? []) {
    const isWritten = mounts.some(({ name, readOnly }) => name === volume.name && !readOnly);
    if (volume.hostPath && isGranted(`hostPath:${volume.hostPath.path}:${isWritten ? 'rw' : 'ro'}`))
      delete volume.hostPath;
  }
  for (const field of ['hostPID', 'hostIPC'] as const)
    if (rest[field] && isGranted(field)) delete rest[field];
  const { securityContext: common } = rest;
  if (common?.sysctls)
    common.sysctls = common.sysctls.filter(
      ({ name = '' }) => isSafeSysctl(name) || !isGranted(`sysctl:${name}`),
    );
  for (const container of containers) removeGranted(container, isGranted);
  return rest;
}

function removeGranted({ securityContext: context }: Container, isGranted: IsGranted): void {
  if (context?.privileged && isGranted('privileged')) delete context.privileged;
  if (context?.seccompProfile?.type === 'Unconfined' && isGranted('seccomp:Unconfined'))
    delete context.seccompProfile;
  if (context?.capabilities?.add)
    context.capabilities.add = context.capabilities.add
      .map(capabilityName)
      .filter((name) => baselineCapabilities.has(name) || !isGranted(`capability:${name}`));
}
