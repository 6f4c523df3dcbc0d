/** Converts a Framework object to the Mesos FrameworkInfo message that operators and executors receive. */
import type { Framework } from '../api/kinds/resources.ts';
import type { FrameworkInfo } from '../client/mesos/messages.ts';

/**
 * Converts a Framework object to a Mesos FrameworkInfo message. `checkpoint` is always true, whatever the
 * framework requested, because in Gantry executors always survive an agent restart.
 */
export function frameworkInfo({ metadata, spec }: Framework): FrameworkInfo {
  const { user = '', principal, hostname, webUrl } = spec;
  return {
    user,
    name: metadata.name,
    id: { value: metadata.uid ?? '' },
    failover_timeout: spec.failoverTimeoutSeconds,
    checkpoint: true,
    roles: spec.roles,
    capabilities: spec.capabilities.map((type) => ({ type })),
    ...(principal === undefined ? {} : { principal }),
    ...(hostname === undefined ? {} : { hostname }),
    ...(webUrl === undefined ? {} : { webui_url: webUrl }),
  };
}
