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
import type { Value } from '../file/value.ts';
import {
  type ComposeObject,
  compact,
  composeObject,
  type Json,
  labelsOf,
  objectName,
} from './compose-object.ts';
import { isInternal } from './network-policies.ts';

/** The maximum number of ports in one Service object. */
const maxPorts = 1000;
/** A Service with more ports gets no node ports, of which the whole cluster has fewer than 3,000. */
const maxNodePorts = 100;
/** Resolvers use three nameservers, and the cluster's own is the first. */
const maxNameservers = 3;

export function serviceObjects(service: ComposeService, project: Project, local: boolean): ComposeObject[] {
  const { name, exposed, healthCheck, fields, network } = service;
  const isCutOff = network.type === 'none' || (network.type === 'own' && isInternal(service, project));
  if (isCutOff && fields.ports && service.ports.length > 0)
    project.warn(fields.ports, 'as in Docker, a service without a route to the outside publishes no ports');
  if (network.type === 'none') return [];
  if (network.type === 'host' && fields.network_mode && local)
    project.warn(
      fields.network_mode,
      "the service uses its node's network, not this machine's; only what it lists under ports is on localhost",
    );
  const ports = isCutOff ? [] : service.ports;
  const selector = { [jobNameLabel]: objectName(name) };
  const objectOf = (at: Value, metadata: Json, { ports, ...spec }: Json): ComposeObject =>
    composeObject(at, {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { ...metadata, labels: labelsOf(project, service) },
      spec: compact({ ...spec, selector, ports }),
    });
  const own = servicePorts([...service.ports, ...exposed].map((port) => ({ ...port, published: undefined })));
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
            {
              type,
              allocateLoadBalancerNodePorts:
                type === 'LoadBalancer' && list.length > maxNodePorts ? false : undefined,
              ports: servicePorts(list),
            },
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
function hostsOf({ name, at, fields }: ComposeService, { services, warn }: Project): [string, Value][] {
  const aliases = (fields.networks?.entries() ?? []).flatMap(([, network]) => {
    const keys =
      'driver_opts gw_priority interface_name ipv4_address ipv6_address link_local_ips mac_address priority';
    return network.fields(['aliases'], { keys, warn }).aliases?.list() ?? [];
  });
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

/** Returns the network settings of the service's tasks. */
export function taskNetwork(service: ComposeService, project: Project): Json {
  const { hostname, dns_search, dns_opt } = service.fields;
  const hostNetwork = service.network.type === 'host';
  const host = hostname?.text() || undefined;
  // A task in the host network cannot have a host name with dots.
  const isValid = host && !dnsSubdomainError(host) && !(hostNetwork && host.includes('.'));
  const validHost = host && !isValid ? objectName(host) : host;
  if (hostname && validHost !== host)
    project.warn(hostname, `is not a valid host name for a task, so the container sees "${validHost}"`);
  const options = dns_opt?.texts().map((option) => option.split(':'));
  const nameservers = nameserversOf(service, project);
  const aliases = extraHosts(service).filter(({ ip }) => ip !== hostGateway);
  for (const { at, ip } of aliases) requireRealAddress(at, ip, project);
  return {
    hostNetwork,
    offline: service.network.type === 'none' || undefined,
    [validHost?.includes('.') ? 'hostnameOverride' : 'hostname']: validHost,
    hostAliases: [...Map.groupBy(aliases, ({ ip }) => ip)].map(([ip, own]) => ({
      ip,
      hostnames: own.map(({ host }) => host),
    })),
    dnsPolicy: hostNetwork && nameservers.length > 0 ? 'None' : undefined,
    dnsConfig: compact({
      nameservers,
      searches: dns_search?.texts(),
      options: options?.map(([name, value]) => compact({ name, value })),
    }),
  };
}

function nameserversOf({ fields, network }: ComposeService, project: Project): string[] {
  const servers = fields.dns?.list() ?? [];
  for (const at of servers) {
    if (!isIP(at.text())) throw at.unexpected('an IP address');
    requireRealAddress(at, at.text(), project);
  }
  const room = network.type === 'host' ? maxNameservers : maxNameservers - 1;
  for (const at of servers.slice(room))
    project.warn(at, `is left out, because a container can ask only ${room} servers`);
  if (servers[0] && network.type === 'own' && project.services.length > 1)
    project.warn(
      servers[0],
      "resolvers that ask all servers at once, such as Alpine's, can now and then miss the name of a service",
    );
  return servers.slice(0, room).map((at) => at.text());
}

/** Throws if the address is the fixed one of a service, because tasks get their addresses from the cluster. */
function requireRealAddress(at: Value, address: string, { services }: Project): void {
  const holder = services.find(({ fields }) =>
    fields.networks
      ?.entries()
      .some(([, network]) =>
        ['ipv4_address', 'ipv6_address'].some((key) => network.get(key)?.text() === address),
      ),
  );
  if (holder)
    throw at.error(
      `${address} would be the address of ${holder.name}, but a task cannot have a fixed address`,
    );
}

const hostGateway = 'host-gateway';

/** Returns the names that stand for the machine. Only the agent knows its address. */
export function hostGatewayNames(service: ComposeService): string[] {
  return extraHosts(service).flatMap(({ host, ip }) => (ip === hostGateway ? [host] : []));
}

function extraHosts({ fields }: ComposeService): { at: Value; host: string; ip: string }[] {
  return (fields.extra_hosts?.list() ?? []).map((at) => {
    const [, host = '', ip = ''] = /^([\w.-]+)[=:]\[?(.*?)\]?$/.exec(at.text()) ?? [];
    if (!isIP(ip) && ip !== hostGateway) throw at.unexpected('HOST=IP');
    return { at, host: host.toLowerCase(), ip };
  });
}
