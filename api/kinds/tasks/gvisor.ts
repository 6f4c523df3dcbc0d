/** Says which tasks run under gVisor, and which of their fields cannot take effect there. Pure functions. */
import { noHostAccess, type Sandbox } from './sandbox-restrictions.ts';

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

const noSeccomp = 'the sandbox does not apply Localhost seccomp profiles';

export const gvisorSandbox: Sandbox = {
  serves: isGvisor,
  place: 'under gVisor',
  taskRestrictions: ({ hostUsers, securityContext: { sysctls, seccompProfile } = {} }) => [
    ['hostUsers', hostUsers === false, 'the sandbox has its own users, but does not map file owners'],
    ['securityContext.sysctls', sysctls?.length, "the sandbox does not use the node's kernel parameters"],
    ['securityContext.seccompProfile', seccompProfile?.type === 'Localhost', noSeccomp],
  ],
  containerRestrictions: ({ securityContext = {} }) => [
    ['securityContext.privileged', securityContext.privileged, noHostAccess],
    ['securityContext.seccompProfile', securityContext.seccompProfile?.type === 'Localhost', noSeccomp],
  ],
  // The sandbox has a limit only if the task or each of its containers has one.
  warnings(spec, path) {
    const all = [...(spec.initContainers ?? []), ...spec.containers];
    return ['cpu', 'memory'].flatMap((resource) => {
      const unlimited = all.filter(({ resources }) => !resources?.limits?.[resource]).map(({ name }) => name);
      if (spec.resources?.limits?.[resource] && unlimited.length < all.length)
        return `${path}.containers: the ${resource} limits have no effect: gVisor limits the containers together, to ${path}.resources.limits[${resource}]`;
      if (unlimited.length === 0 || unlimited.length === all.length) return [];
      return `${path}.containers: the ${resource} limits have no effect: gVisor limits the containers together; also set a ${resource} limit on ${unlimited.join(', ')}`;
    });
  },
};
