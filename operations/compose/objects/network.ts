/**
 * Gives a service its names and published ports. Each name is a headless Service, which resolves to the tasks'
 * own addresses, so every port works without being declared.
 */
import { isIP } from 'node:net';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { hostAnnotation } from '../../../api/kinds/tasks/compose-annotations.ts';
import { dnsSubdomainError } from '../../../api/meta/names.ts';
import { isLoopback } from '../../../lib/ip-address.ts';
import type { Port } from '../file/ports.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import type { Value, Warn } from '../file/value.ts';
import {
  type ComposeObject,
  compact,
  composeObject,
  type Json,
  labelsOf,
  objectName,
} from './compose-object.ts';

/** The maximum number of ports in one Service object. */
const maxPorts = 100;

export function usesHostNetwork({ fields }: ComposeService): boolean {
  return fields.network_mode?.text() === 'host';
}

export function serviceObjects(service: ComposeService, project: Project, local: boolean): ComposeObject[] {
  const { name, ports, exposed, healthCheck, fields } = service;
  const selector = { [jobNameLabel]: objectName(name) };
  const objectOf = (at: Value, metadata: Json, { ports, ...spec }: Json): ComposeObject =>
    composeObject(at, {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { ...metadata, labels: labelsOf(project, service) },
      spec: compact({ ...spec, selector, ports }),
    });
  const own = servicePorts([...ports, ...exposed].map((port) => ({ ...port, published: undefined })));
  const named = ownHostsOf(service, project).map(([host, at]) => {
    const annotations = healthCheck || host !== objectName(host) ? { [hostAnnotation]: host } : {};
    return objectOf(at, { name: objectName(host), annotations }, { clusterIP: 'None', ports: own });
  });
  const publish = (suffix: string, type: string, list: readonly Port[]): ComposeObject[] =>
    fields.ports && list.length > 0
      ? [
          objectOf(
            fields.ports,
            { name: objectName(`${name}-${suffix}`) },
            { type, ports: servicePorts(list) },
          ),
        ]
      : [];
  const restricted = ports.filter(({ hostIp }) => hostIp && hostIp !== '0.0.0.0' && hostIp !== '::');
  for (const { at, hostIp = '' } of restricted)
    if (!local && !isLoopback(hostIp))
      project.warn(at, `cannot be published on ${hostIp} alone, so it gets only a cluster IP`);
  return [
    ...named,
    ...publish(
      'published',
      'LoadBalancer',
      ports.filter((port) => !restricted.includes(port)),
    ),
    ...publish('local', 'ClusterIP', restricted),
  ];
}

function servicePorts(ports: readonly Port[]): Json[] {
  const unique = new Map<string, Port>();
  for (const port of ports) {
    const name = `${port.protocol}-${port.published ?? port.target}`;
    const { target } = unique.get(name) ?? port;
    if (target !== port.target) throw port.at.error(`the published port already leads to port ${target}`);
    unique.set(name, port);
    if (unique.size > maxPorts)
      throw port.at.error(
        `a service can have at most ${maxPorts} ports; for more, use network_mode: host instead`,
      );
  }
  return [...unique].map(([name, { target, published = target, protocol, appProtocol }]) =>
    compact({
      name: unique.size > 1 ? name : undefined,
      port: published,
      targetPort: published === target ? undefined : target,
      protocol: protocol === 'tcp' ? undefined : protocol.toUpperCase(),
      appProtocol,
    }),
  );
}

/** Returns the host names that resolve to this service. A service's name wins over an alias, then the first alias. */
function ownHostsOf(service: ComposeService, project: Project): [string, Value][] {
  const { services, warn } = project;
  return hostsOf(service, project).filter(([host, at]) => {
    const isSame = (other: string): boolean => objectName(other) === objectName(host);
    const owner =
      [service, ...services].find(({ name }) => isSame(name)) ??
      services.find((each) => hostsOf(each, project).some(([other]) => isSame(other)));
    if (owner !== service) warn(at, `the name ${host} resolves only to the service ${owner?.name}`);
    return owner === service;
  });
}

/** Returns the names by which other services reach this one, each with its place in the file. */
function hostsOf(
  { name, at, fields }: ComposeService,
  { services, definitions, warn }: Project,
): [string, Value][] {
  const aliases = (fields.networks?.entries() ?? []).flatMap(([source, network]) => {
    definitions.checkNetwork({ at: network, source });
    const keys =
      'driver_opts gw_priority interface_name ipv4_address ipv6_address link_local_ips mac_address priority';
    return network.fields(['aliases'], { keys, warn }).aliases?.list() ?? [];
  });
  if (!fields.networks) definitions.checkNetwork({ at, source: 'default' });
  const links = services
    .flatMap((other) => other.fields.links?.list() ?? [])
    .filter((link) => link.text().startsWith(`${name}:`))
    .map((link) => link.with(link.text().slice(name.length + 1)));
  const hosts = new Map<string, [string, Value]>();
  for (const value of [at.with(name), fields.container_name, fields.hostname, ...aliases, ...links]) {
    const host = value?.text().toLowerCase();
    // The Service my-db answers to my_db too, so one object serves both spellings.
    if (value && host && (!hosts.has(objectName(host)) || host !== objectName(host)))
      hosts.set(objectName(host), [host, value]);
  }
  return [...hosts.values()];
}

export function warnOfSeparateNetworks({ services, warn }: Project): void {
  const networksOf = ({ fields }: ComposeService): string[] =>
    fields.networks?.entries().map(([name]) => name) ?? ['default'];
  for (const service of services) {
    const own = networksOf(service);
    const other = services.find((each) => !networksOf(each).some((network) => own.includes(network)));
    if (!other || !service.fields.networks) continue;
    warn(
      service.fields.networks,
      `networks do not isolate services, so ${other.name} can reach ${service.name}; use a NetworkPolicy to prevent that`,
    );
    return;
  }
}

/** Returns the network settings of the service's tasks. */
export function taskNetwork(service: ComposeService, warn: Warn): Json {
  const { network_mode, hostname, extra_hosts, dns_search, dns_opt } = service.fields;
  const hostNetwork = usesHostNetwork(service);
  if (network_mode && !['host', 'bridge', 'default'].includes(network_mode.text()))
    warn(
      network_mode,
      'only "host" and "bridge" are supported; the service gets its own address in the cluster network',
    );
  const host = hostname?.text() || undefined;
  const validHost = host && dnsSubdomainError(host) ? objectName(host) : host;
  if (hostname && validHost !== host)
    warn(hostname, `is not a valid host name, so the container sees "${validHost}"`);
  const options = dns_opt?.texts().map((option) => option.split(':'));
  return {
    hostNetwork,
    [validHost?.includes('.') ? 'hostnameOverride' : 'hostname']: validHost,
    hostAliases: extra_hosts?.list().flatMap((entry) => hostAlias(entry, warn)),
    dnsConfig: compact({
      searches: dns_search?.texts(),
      options: options?.map(([name, value]) => compact({ name, value })),
    }),
  };
}

function hostAlias(at: Value, warn: Warn): Json[] {
  const [, host, ip = ''] = /^([^=:]+)[=:]\[?(.*?)\]?$/.exec(at.text()) ?? [];
  if (isIP(ip)) return [{ ip, hostnames: [host] }];
  if (ip !== 'host-gateway') throw at.error(`expected HOST=IP, got ${JSON.stringify(at.text())}`);
  warn(at, "host-gateway is not supported, and has no effect; write the machine's IP address");
  return [];
}
