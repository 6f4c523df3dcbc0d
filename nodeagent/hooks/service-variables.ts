/** Builds the environment variables for a namespace's Services, as Kubernetes does. Pure functions. */
import type { Service } from '../../api/kinds/resources.ts';

interface Form {
  /**
   * Whether to add Docker link variables, such as `WEB_PORT=tcp://10.96.0.7:80` and `WEB_PORT_80_TCP_ADDR`.
   */
  withLinks: boolean;
}

/**
 * Returns variables such as `WEB_SERVICE_HOST`, `WEB_SERVICE_PORT` and `WEB_SERVICE_PORT_<NAME>` for each
 * Service with a cluster IP.
 */
export function serviceVariables(services: readonly Service[], { withLinks }: Form): Record<string, string> {
  const variables: Record<string, string> = {};
  for (const { metadata, spec } of services) {
    const { clusterIP = 'None', ports: [first, ...others] = [] } = spec;
    if (clusterIP === 'None' || !first) continue;
    const name = variableName(metadata.name);
    variables[`${name}_SERVICE_HOST`] = clusterIP;
    variables[`${name}_SERVICE_PORT`] = `${first.port}`;
    for (const port of [first, ...others])
      if (port.name !== undefined)
        variables[`${name}_SERVICE_PORT_${variableName(port.name)}`] = `${port.port}`;
    if (!withLinks) continue;
    variables[`${name}_PORT`] = linkTo(clusterIP, first);
    for (const port of [first, ...others]) Object.assign(variables, linkVariables(name, clusterIP, port));
  }
  return variables;
}

type Port = NonNullable<Service['spec']['ports']>[number];

function linkVariables(service: string, clusterIP: string, port: Port): Record<string, string> {
  const { protocol = 'TCP' } = port;
  const link = `${service}_PORT_${port.port}_${protocol}`;
  return {
    [link]: linkTo(clusterIP, port),
    [`${link}_PROTO`]: protocol.toLowerCase(),
    [`${link}_PORT`]: `${port.port}`,
    [`${link}_ADDR`]: clusterIP,
  };
}

function linkTo(clusterIP: string, { port, protocol = 'TCP' }: Port): string {
  const host = clusterIP.includes(':') ? `[${clusterIP}]` : clusterIP;
  return `${protocol.toLowerCase()}://${host}:${port}`;
}

export function variableName(name: string): string {
  return name.toUpperCase().replaceAll('-', '_');
}
