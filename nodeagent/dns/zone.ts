/**
 * Resolves cluster DNS names. The result depends only on the node's view of Services and tasks. These names
 * are supported:
 *
 *    <service>.<ns>.svc.<zone>          the cluster IP, or the endpoints of a headless Service
 *    <host>.<service>.<ns>.svc.<zone>   one endpoint, by host name or by address (10-0-0-7)
 *    <index>.<job>.<ns>.task.<zone>     one task of a job (its IPv4 address, if it has one)
 *    <job>.<ns>.task.<zone>             all tasks of a job
 *    <address>.<ns>.pod.<zone>          that address, written as 10-0-0-7 or fd00--7
 *    _<port>._<protocol>.<any above>    SRV records for that port; without the prefix, for all ports
 *    dns-version.cluster.local          a TXT record with the version of the Kubernetes DNS specification
 *
 * Every name exists in two zones. The first is cluster.local, which Kubernetes manifests expect. The server
 * is authoritative for all of that zone, and PTR records point into it. The second zone is named after the
 * cluster. There the server answers only for names of the forms above, because the cluster's name may also be
 * a public domain, such as `dev` or `app`.
 */
import { isIP } from 'node:net';
import type { Answer } from 'dns-packet';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { EndpointSlice, Service } from '../../api/kinds/resources.ts';
import type { Endpoint, EndpointPort } from '../../api/kinds/services/endpoint-slice.ts';
import { hostAliasesAnnotation, serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import type { NameKey } from '../../api/kinds/services/task-names.ts';
import { withinShares } from '../../api/kinds/services/traffic-share.ts';
import { hostAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { canonicalAddress } from '../../lib/ip-address.ts';
import { type Random, shuffled } from '../../lib/random.ts';
import { composeHost } from './compose-names.ts';

export interface ServiceNames {
  /**
   * Whether the node's cache of Services and endpoints is complete. If so, a name that is not in the cache
   * does not exist.
   */
  readonly isKnown: boolean;
  service(namespace: string, name: string): Service | undefined;
  serviceAt(address: string): Service | undefined;
  slicesOf(namespace: string, service: string): EndpointSlice[];
  slicesOfJob(namespace: string, job: string): EndpointSlice[];
  /** Returns the EndpointSlices that have an endpoint with this address. */
  slicesAt(address: string): EndpointSlice[];
  /** Returns whether the cluster DNS has any names in this Kubernetes namespace. */
  hasNames(namespace: string): boolean;
}

export interface ZoneOptions {
  names: ServiceNames;
  /** Returns the task names that `names` lacks, or undefined if the API server has not answered for the key. */
  lookedUp?: (key: NameKey) => readonly EndpointSlice[] | undefined;
  /** The DNS zones, such as `cluster.local` and `dev`. */
  zones: readonly string[];
  /**
   * Whether this node forwards traffic for the cluster IPs of Services. If not, a Service's name resolves to
   * the addresses of its endpoints.
   */
  hasVirtualIps: () => boolean;
  random: Random;
}

export interface Question {
  type: string;
  name: string;
}

/**
 * The result of a lookup. `code` is the DNS response code. NOERROR without answers means that the name exists
 * but has no record of the requested type.
 */
export interface ZoneAnswer {
  code: 'NOERROR' | 'NXDOMAIN' | 'SERVFAIL';
  answers: Answer[];
  additionals: Answer[];
  authorities: Answer[];
  /** The CNAME target, which the caller must resolve next. */
  alias?: string;
}

export const kubernetesZone = 'cluster.local';
const ttl = 5;
const specificationVersion = '1.1.0';

/** Answers a query from the cluster's zones. Returns undefined if the name is not a cluster name. */
export function answerFromZone(options: ZoneOptions, { type, name }: Question): ZoneAnswer | undefined {
  const lowered = name.toLowerCase().replace(/\.$/, '');
  const reversed = reversedAddress(lowered);
  if (reversed !== undefined) return answerReverse(options, { type, name }, reversed);
  const zone = options.zones.find((each) => lowered === each || lowered.endsWith(`.${each}`));
  if (zone === undefined) return undefined;
  const labels = lowered === zone ? [] : lowered.slice(0, -zone.length - 1).split('.');
  if (zone !== kubernetesZone && !isClusterName(options, labels)) return undefined;
  if (!options.names.isKnown) return failure;
  return negative(zone, answerLabels(options, { type, name, labels, zone }));
}

const nothing: ZoneAnswer = { code: 'NOERROR', answers: [], additionals: [], authorities: [] };
const unknown: ZoneAnswer = { ...nothing, code: 'NXDOMAIN' };
const failure: ZoneAnswer = { ...nothing, code: 'SERVFAIL' };

interface ZoneQuery extends Question {
  labels: string[];
  zone: string;
}

/**
 * One IP address that a DNS name resolves to. Also holds the host name and ports of the endpoint that has
 * this address.
 */
interface Target extends Pick<Endpoint, 'hints'> {
  host: string;
  /** The name of the endpoint's task, if it has one. */
  task?: string | undefined;
  address: string;
  ports: readonly EndpointPort[];
}

type Root = 'svc' | 'task' | 'pod';

const isRoot = (label: string | undefined): label is Root =>
  label === 'svc' || label === 'task' || label === 'pod';

/**
 * Returns whether a DNS name, given as a list of labels, has the form of an in-cluster name.
 *
 * Checking the DNS zone is not enough. The zone is named after the cluster, and that name may also be a
 * public top-level domain. For example, in a cluster named `dev`, `www.svc.dev` may be a public name.
 */
function isClusterName(options: ZoneOptions, labels: readonly string[]): boolean {
  const [namespace = '', root] = labels.slice(-2);
  return isRoot(root) && (labels.length > 2 || hasNames(options, namespace, root));
}

function hasNames({ names, lookedUp }: ZoneOptions, namespace: string, root: Root): boolean {
  // Search domains turn every unknown short name into `NAME.svc`, which must cause no lookup.
  return names.hasNames(namespace) || (root !== 'svc' && !!lookedUp?.(`namespace/${namespace}`)?.length);
}

/** Returns undefined if the node cannot tell whether the job exists. */
function slicesOfJob(
  { names, lookedUp }: ZoneOptions,
  namespace: string,
  job: string,
): readonly EndpointSlice[] | undefined {
  const published = names.slicesOfJob(namespace, job);
  return published.length > 0 || !lookedUp ? published : lookedUp(`job/${namespace}/${job}`);
}

function answerLabels(options: ZoneOptions, asked: ZoneQuery): ZoneAnswer {
  const labels = [...asked.labels];
  const root = labels.pop();
  if (root === undefined) return apex(asked);
  if (root === 'dns-version' && labels.length === 0) return versionAnswer(asked);
  if (!isRoot(root)) return unknown;
  const namespace = labels.pop();
  if (namespace === undefined) return nothing;
  const { name: composeName, taskPrefix = '' } =
    (root === 'svc' ? composeHost(options.names, namespace, labels.join('.')) : undefined) ?? {};
  if (composeName) labels.splice(0, labels.length, composeName);
  const name = labels.pop();
  // Return NXDOMAIN for an unknown namespace. Some resolvers take an empty NOERROR as final and skip the
  // remaining search domains.
  if (name === undefined) return hasNames(options, namespace, root) ? nothing : unknown;
  if (root === 'pod') return labels.length === 0 ? writtenAddress(asked, name) : unknown;
  const port = portOf(labels);
  const host = labels.pop();
  if (labels.length > 0) return unknown;
  const service = root === 'svc' ? options.names.service(namespace, name) : undefined;
  if (service?.spec.type === 'ExternalName' && host === undefined && !port)
    return aliasAnswer(asked.name, service.spec.externalName ?? '');
  const ofJob = root === 'task' ? slicesOfJob(options, namespace, name) : [];
  if (!ofJob) return failure;
  const all =
    root === 'svc'
      ? service && serviceTargets(options, service).filter(({ task = '' }) => task.startsWith(taskPrefix))
      : readyTargets(ofOneFamily(ofJob), options.random);
  // Return an empty answer. After NXDOMAIN, resolvers would retry `db.internal` as Service db in namespace `internal`.
  if (composeName && all?.length === 0) return nothing;
  if (!all || (all.length === 0 && (!service || isHeadless(service)))) return unknown;
  const places =
    host === undefined
      ? withinTrafficShares(all)
      : targetsWithHost(all, host, options.names.slicesOf(namespace, name), root);
  if (host !== undefined && places.length === 0) return unknown;
  if (!port && asked.type !== 'SRV') return addressAnswer(asked, places);
  return serviceRecords(asked, { places, port, parent: `${name}.${namespace}.${root}.${asked.zone}` });
}

const isHeadless = (service: Service | undefined): boolean => service?.spec.clusterIP === 'None';

interface NamedPort {
  name: string;
  protocol: string;
}

/** Removes a leading `_http._tcp` from the labels and returns its port name and protocol. */
function portOf(labels: string[]): NamedPort | undefined {
  const [name, protocol] = labels;
  if (!name?.startsWith('_') || !protocol?.startsWith('_')) return undefined;
  labels.splice(0, 2);
  return { name: name.slice(1), protocol: protocol.slice(1).toUpperCase() };
}

/**
 * Returns the Service's cluster IPs (one per IP family) if this node routes Service IPs. Otherwise returns
 * the Service's endpoints.
 */
function serviceTargets({ names, hasVirtualIps, random }: ZoneOptions, service: Service): Target[] {
  const { metadata, spec } = service;
  const { clusterIP = 'None', clusterIPs = [clusterIP] } = spec;
  if (clusterIP !== 'None' && hasVirtualIps()) {
    const ports = (spec.ports ?? []).map(({ name = '', protocol, port }) => ({ name, protocol, port }));
    return clusterIPs.map((address) => ({ host: '', address, ports }));
  }
  const slices = names.slicesOf(metadata.namespace ?? '', metadata.name);
  const ready = readyTargets(slices, random);
  if (ready.length > 0 || !metadata.annotations?.[hostAnnotation]) return ready;
  // In Compose, a service may need its own name, or those of its peers, to become healthy.
  return slices.flatMap(({ endpoints, ports }) =>
    endpoints
      .filter(({ conditions }) => !conditions.terminating)
      .map((endpoint) => targetOf(endpoint, ports)),
  );
}

/**
 * Selects the EndpointSlices for DNS lookups of a job's name. Returns the IPv4 slices if there are any, and
 * otherwise all slices. IPv4 is preferred because many programs listen only on IPv4, and some clients try
 * only the first address of a DNS answer. Users who need both IP families can create a dual-stack Service.
 */
function ofOneFamily(slices: readonly EndpointSlice[]): readonly EndpointSlice[] {
  const first = slices.filter(({ addressType }) => addressType !== 'IPv6');
  return first.length > 0 ? first : slices;
}

/** Returns the ready endpoints, shuffled to spread the load. */
function readyTargets(slices: readonly EndpointSlice[], random: Random): Target[] {
  const targets = slices.flatMap(({ endpoints, ports }) =>
    endpoints.filter(isReady).map((endpoint) => targetOf(endpoint, ports)),
  );
  return shuffled(targets, random);
}

/** Limits a staged release's new tasks to their share of the answer, because A and AAAA records have no weights. */
function withinTrafficShares(targets: readonly Target[]): readonly Target[] {
  if (!targets.some(({ hints }) => hints)) return targets;
  const byFamily = Map.groupBy(targets, ({ address }) => isIP(address));
  return [...byFamily.values()].flatMap((ofFamily) => withinShares(ofFamily));
}

/** Returns whether an endpoint is ready. An unset condition means ready, as in Kubernetes. */
export function isReady({ conditions }: Endpoint): boolean {
  return conditions.ready !== false;
}

function targetOf(
  { addresses: [address = ''], hostname, hints, targetRef }: Endpoint,
  ports: readonly EndpointPort[],
): Target {
  return { host: hostname ?? writtenWithDashes(address), task: targetRef?.name, address, ports, hints };
}

/**
 * Returns the endpoints that a DNS host label refers to. The label is either an endpoint's host name, or its
 * IP address written with dashes, such as `10-0-0-7`. Endpoints have DNS names even if their Service has a
 * cluster IP.
 */
function targetsWithHost(
  all: readonly Target[],
  host: string,
  slices: readonly EndpointSlice[],
  root: 'svc' | 'task',
): Target[] {
  const candidates = root === 'task' ? all : slices.flatMap((slice) => readyTargetsWithAlias(slice, host));
  return candidates.filter((place) => place.host === host || writtenWithDashes(place.address) === host);
}

/** Returns the ready endpoints of a slice. Those that have `host` as an alias get it as their host name. */
function readyTargetsWithAlias({ metadata, endpoints, ports }: EndpointSlice, host: string): Target[] {
  const aliases = new Set(metadata.annotations?.[hostAliasesAnnotation]?.split(','));
  return endpoints.filter(isReady).map((endpoint) => {
    const target = targetOf(endpoint, ports);
    return aliases.has(`${endpoint.targetRef?.name}=${host}`) ? { ...target, host } : target;
  });
}

function writtenWithDashes(address: string): string {
  return address.replace(/[.:]/g, '-');
}

/**
 * Resolves a name such as `10-0-0-7` to the address that it spells, 10.0.0.7. Does not check that any task
 * has this address. Such names exist because certificates and cookies need a host name.
 */
function writtenAddress({ type, name }: ZoneQuery, written: string): ZoneAnswer {
  const [record] = [written.replaceAll('-', '.'), written.replaceAll('-', ':')].flatMap((data) =>
    addressRecords(name, data),
  );
  if (!record) return unknown;
  return type === record.type || type === 'ANY' ? { ...nothing, answers: [record] } : nothing;
}

function addressAnswer({ type, name }: ZoneQuery, places: readonly Target[]): ZoneAnswer {
  const addresses = [...new Set(places.map(({ address }) => address))];
  const records = addresses.flatMap((address) => addressRecords(name, address));
  return { ...nothing, answers: records.filter((record) => type === 'ANY' || record.type === type) };
}

/**
 * Returns an A or AAAA record, or none if `data` is not an IP address. Manually written endpoints may contain
 * host names.
 */
function addressRecords(name: string, data: string): Answer[] {
  const type = ({ 4: 'A', 6: 'AAAA' } as const)[isIP(data)];
  return type === undefined ? [] : [{ type, name, ttl, data }];
}

/**
 * Returns the SRV records of one named port, or of all ports if the query names none. Clustered programs use
 * the second form to find their members.
 */
function serviceRecords(
  { type, name }: ZoneQuery,
  { places, port, parent }: { places: readonly Target[]; port: NamedPort | undefined; parent: string },
): ZoneAnswer {
  const isAsked = (each: EndpointPort): boolean =>
    !port || (each.name !== '' && each.name === port.name && each.protocol === port.protocol);
  const found = places.flatMap(({ host, address, ports }) =>
    ports
      .filter((each) => isAsked(each) && each.port !== undefined)
      .map((each) => ({ target: host === '' ? parent : `${host}.${parent}`, address, port: each.port ?? 0 })),
  );
  if (found.length === 0) return port ? unknown : nothing;
  if (type !== 'SRV' && type !== 'ANY') return nothing;
  // A dual-stack endpoint gets one SRV record, not one per address.
  const records = new Map(found.map((each) => [`${each.target} ${each.port}`, each]));
  const targets = new Map(found.map((each) => [`${each.target} ${each.address}`, each]));
  return {
    ...nothing,
    answers: [...records.values()].map(({ target, port: number }) => ({
      type: 'SRV',
      name,
      ttl,
      data: { priority: 0, weight: 100, port: number, target },
    })),
    additionals: [...targets.values()].flatMap(({ target, address }) => addressRecords(target, address)),
  };
}

function versionAnswer({ type, name }: ZoneQuery): ZoneAnswer {
  if (type !== 'TXT' && type !== 'ANY') return nothing;
  return { ...nothing, answers: [{ type: 'TXT', name, ttl, data: specificationVersion }] };
}

function aliasAnswer(name: string, externalName: string): ZoneAnswer {
  const alias = externalName.replace(/\.$/, '');
  return { ...nothing, answers: [{ type: 'CNAME', name, ttl, data: alias }], alias };
}

/**
 * Extracts the IP address from a reverse lookup name. Such a name looks like `7.0.0.10.in-addr.arpa` for
 * IPv4, and has 32 hex digits under `ip6.arpa` for IPv6. Returns undefined for any other name.
 */
function reversedAddress(name: string): string | undefined {
  const [, written = '', root] = /^(.*)\.(in-addr|ip6)\.arpa$/.exec(name) ?? [];
  if (root === undefined) return undefined;
  const parts = written.split('.').reverse();
  return root === 'in-addr' ? parts.join('.') : canonicalAddress(parts.join('').replace(/.{4}(?=.)/g, '$&:'));
}

/**
 * Answers reverse lookups for Service and endpoint addresses. Returns undefined for other addresses, so that
 * the query is forwarded.
 */
function answerReverse(
  options: ZoneOptions,
  { type, name }: Question,
  address: string,
): ZoneAnswer | undefined {
  const found = namesAt(options, address);
  if (found.length === 0) return undefined;
  if (type !== 'PTR' && type !== 'ANY') return nothing;
  return { ...nothing, answers: found.map((data) => ({ type: 'PTR', name, ttl, data })) };
}

/**
 * Returns the DNS names of an endpoint's IP address, for a reverse lookup. The names are based on the
 * Services that include the endpoint. If no Service includes the endpoint, its name is based on the job of
 * the endpoint's task. Headless Services come first, because most clients use only the first name, and a
 * StatefulSet's pod takes its own name from such a Service.
 */
function namesAt({ names, lookedUp }: ZoneOptions, address: string): string[] {
  const service = names.serviceAt(address)?.metadata;
  if (service) return [`${service.name}.${service.namespace}.svc.${kubernetesZone}`];
  const rank = ({ metadata: { namespace = '', labels = {} } }: EndpointSlice): number =>
    isHeadless(names.service(namespace, labels[serviceNameLabel] ?? '')) ? 0 : 1;
  const slices = [...names.slicesAt(address)].sort((left, right) => rank(left) - rank(right));
  const below = (among: readonly EndpointSlice[], label: string, root: string): string[] =>
    among.flatMap(({ metadata: { labels = {}, namespace }, endpoints, ports }) =>
      endpoints
        .filter((endpoint) => labels[label] !== undefined && isReady(endpoint))
        .map((endpoint) => targetOf(endpoint, ports))
        .filter((place) => place.address === address)
        .map(({ host }) => `${host}.${labels[label]}.${namespace}.${root}.${kubernetesZone}`),
    );
  const ofServices = below(slices, serviceNameLabel, 'svc');
  if (ofServices.length > 0) return [...new Set(ofServices)];
  const others = (isIP(address) && lookedUp?.(`address/${address}`)) || [];
  return [...new Set(below([...slices, ...others], jobNameLabel, 'task'))];
}

function apex({ type, name, zone }: ZoneQuery): ZoneAnswer {
  return type === 'SOA' || type === 'ANY' ? { ...nothing, answers: [{ ...authority(zone), name }] } : nothing;
}

/** Adds the SOA record to an empty response, which tells the client how long to cache the negative result. */
function negative(zone: string, answer: ZoneAnswer): ZoneAnswer {
  return answer.answers.length > 0 || answer === failure
    ? answer
    : { ...answer, authorities: [authority(zone)] };
}

function authority(zone: string): Extract<Answer, { type: 'SOA' }> {
  return {
    type: 'SOA',
    name: zone,
    ttl,
    data: {
      mname: `ns.dns.${zone}`,
      rname: `hostmaster.${zone}`,
      serial: 1,
      refresh: 7200,
      retry: 1800,
      expire: 86_400,
      minimum: ttl,
    },
  };
}
