/** A framework as Mesos' messages have it, to operators and to its executors. Pure. */
import type { Framework } from '../api/kinds/resources.ts';
import type { FrameworkInfo } from '../client/mesos/messages.ts';

/** Executors outlive the agent, whatever their framework asked for: so it always says `checkpoint`. */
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
