/** Says which tasks run under gVisor, and which of their fields cannot take effect there. Pure functions. */
import type { Cause } from '../../meta/api-error.ts';
import { forbidden } from '../causes.ts';
import type { Container } from './task-container.ts';
import type { TaskSpec } from './task-schema.ts';

/** Recognizes gVisor by the handler's name, because the API server cannot inspect the program behind a handler. */
export function isGvisor(handler: string | undefined): boolean {
  return handler !== undefined && /^(runsc|gvisor)(-|$)/.test(handler);
}

/**
 * Reports whether a runtime handler uses gVisor's network stack. A handler whose name ends in `-hostinet` passes
 * sockets through to the node's kernel instead, within the task's network namespace.
 */
export function usesNetstack(handler: string | undefined): boolean {
  return isGvisor(handler) && !handler?.endsWith('-hostinet');
}

/** A field's path below its owner, whether the spec uses it, and why gVisor cannot honour it. */
type Restriction = [field: string, isUsed: unknown, reason: string];

const noHostAccess = 'the sandbox has no access to the node';
const noSeccomp = 'the sandbox does not apply Localhost seccomp profiles';

export function gvisorCauses(spec: TaskSpec, path: string): Cause[] {
  const { sysctls, seccompProfile } = spec.securityContext ?? {};
  const own: Restriction[] = [
    ['hostNetwork', spec.hostNetwork, 'the sandbox needs its own network; use a Service or a hostPort'],
    ['hostPID', spec.hostPID, noHostAccess],
    ['hostIPC', spec.hostIPC, noHostAccess],
    ['hostUsers', spec.hostUsers === false, 'the sandbox has its own users, but does not map file owners'],
    ['securityContext.sysctls', sysctls?.length, "the sandbox does not use the node's kernel parameters"],
    ['securityContext.seccompProfile', seccompProfile?.type === 'Localhost', noSeccomp],
  ];
  const ofContainers = (['initContainers', 'containers', 'ephemeralContainers'] as const).flatMap((list) =>
    (spec[list] ?? []).flatMap((container, index) =>
      causesOf(containerRestrictions(container), `${path}.${list}[${index}]`),
    ),
  );
  return [...causesOf(own, path), ...ofContainers];
}

function containerRestrictions(container: Container & { targetContainerName?: string }): Restriction[] {
  const { image, securityContext = {}, volumeMounts = [], lifecycle } = container;
  const { startupProbe, livenessProbe, readinessProbe } = container;
  const hooks = { 'lifecycle.postStart': lifecycle?.postStart, 'lifecycle.preStop': lifecycle?.preStop };
  return [
    ['image', !image, "a container without an image uses the node's files; set an image"],
    ['securityContext.privileged', securityContext.privileged, noHostAccess],
    ['securityContext.seccompProfile', securityContext.seccompProfile?.type === 'Localhost', noSeccomp],
    ['targetContainerName', container.targetContainerName, 'set shareProcessNamespace on the task instead'],
    ...volumeMounts.map(
      ({ mountPropagation = 'None' }, index): Restriction => [
        `volumeMounts[${index}].mountPropagation`,
        mountPropagation !== 'None',
        noHostAccess,
      ],
    ),
    ...Object.entries({ startupProbe, livenessProbe, readinessProbe, ...hooks }).map(
      ([field, action]): Restriction => [
        field,
        action?.httpGet?.host || action?.tcpSocket?.host,
        'the agent cannot connect from inside the sandbox; remove host, or use exec',
      ],
    ),
  ];
}

function causesOf(restrictions: readonly Restriction[], path: string): Cause[] {
  return restrictions.flatMap(([field, isUsed, reason]) =>
    isUsed ? [forbidden(`${path}.${field}`, `not supported under gVisor: ${reason}`)] : [],
  );
}

/** Warns about limits without effect. The sandbox has a limit only if the task or each container has one. */
export function gvisorWarnings(spec: TaskSpec, path: string): string[] {
  const all = [...(spec.initContainers ?? []), ...spec.containers];
  return ['cpu', 'memory'].flatMap((resource) => {
    const unlimited = all.filter(({ resources }) => !resources?.limits?.[resource]).map(({ name }) => name);
    if (spec.resources?.limits?.[resource] && unlimited.length < all.length)
      return `${path}.containers: the ${resource} limits have no effect: gVisor limits the containers together, to ${path}.resources.limits[${resource}]`;
    if (unlimited.length === 0 || unlimited.length === all.length) return [];
    return `${path}.containers: the ${resource} limits have no effect: gVisor limits the containers together; also set a ${resource} limit on ${unlimited.join(', ')}`;
  });
}
