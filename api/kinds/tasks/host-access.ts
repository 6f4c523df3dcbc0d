/**
 * The fields with which a task reaches into its node: `hostPID`, `hostIPC`, `sysctls`, and the
 * `mountPropagation` and `recursiveReadOnly` of a volume mount. Validates them as Kubernetes does. Pure
 * functions.
 */
import type { Cause } from '../../meta/api-error.ts';
import { forbidden, unsupported } from '../causes.ts';
import type { TaskSecurity } from './security-context.ts';
import { validateSysctls } from './sysctls.ts';
import type { Container } from './task-container.ts';
import type { VolumeMount } from './task-volume-mounts.ts';

const propagationModes = ['None', 'HostToContainer', 'Bidirectional'];
const recursiveReadOnlyModes = ['Disabled', 'IfPossible', 'Enabled'];
const hostNamespaces = ['hostPID', 'hostIPC'] as const;

interface HostAccessSpec {
  hostPID?: boolean;
  hostIPC?: boolean;
  hostNetwork?: boolean;
  hostUsers?: boolean;
  shareProcessNamespace?: boolean;
  securityContext?: TaskSecurity;
}

/** Validates the task-level fields. `path` is the field path of the spec in its object. */
export function validateHostAccess(spec: HostAccessSpec, path: string): Cause[] {
  const causes = validateSysctls(
    spec.securityContext?.sysctls ?? [],
    spec,
    `${path}.securityContext.sysctls`,
  );
  if (spec.hostPID && spec.shareProcessNamespace)
    causes.push({ field: `${path}.shareProcessNamespace`, message: 'cannot be true together with hostPID' });
  for (const field of hostNamespaces)
    if (spec[field] && spec.hostUsers === false)
      causes.push(forbidden(`${path}.${field}`, 'cannot be true when hostUsers is false'));
  return causes;
}

/** Validates the propagation and recursion of a container's mounts. `path` is the container's field path. */
export function validateMountModes(
  { volumeMounts = [], securityContext }: Pick<Container, 'volumeMounts' | 'securityContext'>,
  path: string,
): Cause[] {
  return volumeMounts.flatMap((mount, index) => {
    const at = `${path}.volumeMounts[${index}]`;
    return [
      ...propagationCauses(mount, securityContext?.privileged ?? false, `${at}.mountPropagation`),
      ...recursionCauses(mount, `${at}.recursiveReadOnly`),
    ];
  });
}

function propagationCauses(
  { mountPropagation: mode = 'None' }: VolumeMount,
  isPrivileged: boolean,
  field: string,
): Cause[] {
  if (!propagationModes.includes(mode)) return [unsupported(field, mode, propagationModes)];
  return mode === 'Bidirectional' && !isPrivileged
    ? [forbidden(field, 'Bidirectional mount propagation is available only to privileged containers')]
    : [];
}

function recursionCauses(mount: VolumeMount, field: string): Cause[] {
  const { recursiveReadOnly: mode = 'Disabled', mountPropagation = 'None', readOnly } = mount;
  if (!recursiveReadOnlyModes.includes(mode)) return [unsupported(field, mode, recursiveReadOnlyModes)];
  if (mode === 'Disabled') return [];
  if (!readOnly) return [forbidden(field, 'may only be specified when readOnly is true')];
  return mountPropagation === 'None'
    ? []
    : [forbidden(field, 'may only be specified when mountPropagation is None or not specified')];
}

type Mounting = Pick<Container, 'name' | 'volumeMounts'>;
type ContainerLists = { [List in 'containers' | 'initContainers' | 'ephemeralContainers']?: Mounting[] };

/**
 * Returns the spec without the host access fields for which `isRemoved` returns true. It receives a key that
 * identifies the field in any version of the same spec.
 *
 * Stored Pods and pod templates can hold these fields without ever having been validated or admitted with
 * them, because earlier versions of Gantry stored and ignored them (docs/design/0057).
 */
export function withoutHostAccess<T extends HostAccessSpec & ContainerLists>(
  spec: T,
  isRemoved: (key: string) => boolean = () => true,
): T {
  const without = <O extends object>(owner: O, fields: readonly string[], prefix = ''): O =>
    Object.fromEntries(
      Object.entries(owner).filter(([field]) => !(fields.includes(field) && isRemoved(prefix + field))),
    ) as O;
  const ofContainer = (container: Mounting): Mounting => {
    const volumeMounts = container.volumeMounts?.map((mount, index) =>
      without(mount, ['mountPropagation', 'recursiveReadOnly'], `${container.name}/${index}/`),
    );
    return volumeMounts ? { ...container, volumeMounts } : container;
  };
  const result: HostAccessSpec & ContainerLists = without(spec, hostNamespaces);
  if (spec.securityContext) result.securityContext = without(spec.securityContext, ['sysctls']);
  for (const list of ['containers', 'initContainers', 'ephemeralContainers'] as const)
    if (spec[list]) result[list] = spec[list].map(ofContainer);
  return result as T;
}

/** Returns the keys, as in `withoutHostAccess`, of the host access fields that a spec has. */
export function hostAccessKeys(spec: HostAccessSpec & ContainerLists): Set<string> {
  const keys = new Set<string>();
  withoutHostAccess(spec, (key) => keys.add(key).has(key));
  return keys;
}
