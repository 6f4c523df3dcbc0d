/** Pure functions that validate a scheduler's FrameworkInfo and convert it to a Framework spec. */
import { defaultMesosRole } from '../../api/kinds/jobs/job-labels.ts';
import type { Framework } from '../../api/kinds/resources.ts';
import type { FrameworkInfo } from '../../client/mesos/messages.ts';

/** Failover timeouts are capped at one year, which is effectively unlimited. */
const longestFailoverSeconds = 366 * 24 * 3600;

export function frameworkSpec(info: FrameworkInfo, principal: string | undefined): Framework['spec'] {
  const capabilities = (info.capabilities ?? []).flatMap(({ type }) => type ?? []);
  const { user, hostname, webui_url: webUrl, failover_timeout: failoverSeconds = 0 } = info;
  const owner = principal ?? info.principal;
  return {
    roles: rolesOf(info, capabilities),
    capabilities,
    failoverTimeoutSeconds: Math.ceil(Math.min(Math.max(failoverSeconds, 0), longestFailoverSeconds)),
    ...(user ? { user } : {}),
    ...(owner ? { principal: owner } : {}),
    ...(hostname ? { hostname } : {}),
    ...(webUrl ? { webUrl } : {}),
  };
}

function rolesOf({ role, roles = [] }: FrameworkInfo, capabilities: readonly string[]): string[] {
  if (capabilities.includes('MULTI_ROLE')) return [...new Set(roles)];
  return [role || defaultMesosRole];
}

/**
 * Returns the Mesos error message if the FrameworkInfo is invalid, or undefined if the framework may
 * subscribe.
 */
export function frameworkProblem(info: FrameworkInfo): string | undefined {
  const isMultiRole = (info.capabilities ?? []).some(({ type }) => type === 'MULTI_ROLE');
  if (isMultiRole && info.role !== undefined && info.role !== defaultMesosRole)
    return "'FrameworkInfo.role' must not be set when the framework is MULTI_ROLE capable";
  if (!isMultiRole && (info.roles ?? []).length > 0)
    return "'FrameworkInfo.roles' must not be set when the framework is not MULTI_ROLE capable";
  const invalid = [...(info.roles ?? []), ...(info.role ? [info.role] : [])].find((role) => !isRole(role));
  return invalid === undefined ? undefined : `Role '${invalid}' is invalid`;
}

function isRole(role: string): boolean {
  return (
    role === defaultMesosRole || role.split('/').every((part) => /^(?!\.{1,2}$)[^-*\s][^\s*]*$/.test(part))
  );
}
