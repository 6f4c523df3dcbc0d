/** Converts a Framework object to the Mesos FrameworkInfo message that operators and executors receive. */
import type { Framework } from '../api/kinds/resources.ts';
import type { FrameworkInfo } from '../client/mesos/messages.ts';

/**
 * Returns the FrameworkInfo. `checkpoint` is always true, because executors survive an agent restart
 * regardless of what the framework requested.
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
