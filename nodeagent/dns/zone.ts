/**
 * The names of the cluster, as a pure function of what the node knows of services:
 *
 *   <service>.<ns>.svc.<zone>                 its address; of a headless one, its endpoints'
 *   <host>.<service>.<ns>.svc.<zone>          one endpoint, by host name or by address (10-0-0-7)
 *   <index>.<job>.<ns>.task.<zone>            a task of a job, by its IPv4 address if it has one;  <job>.<ns>.task.<zone> all of them
 *   <address>.<ns>.pod.<zone>                 that address, written 10-0-0-7 or fd00--7
 *   _<port>._<protocol>.<any of the above>    SRV: where that port is
 *
 * Every name exists in the zone of the cell and, for manifests made for Kubernetes, in cluster.local. That zone is ours
 * alone; what a cell is called may well be a domain of the internet (dev, app): there, only names such as these are ours.
 */
import { isIP } from 'node:net';
import type { Answer } from 'dns-packet';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { EndpointSlice, Service } from '../../api/kinds/resources.ts';
import type { Endpoint, EndpointPort } from '../../api/kinds/services/endpoint-slice.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { canonicalAddress } from '../../lib/ip-address.ts';
import type { Random } from '../../lib/random.ts';

export interface ServiceNames {
  /** Whether what is not here does not exist. */
  readonly isKnown: boolean;
  service(namespace: string, name: string): Service | undefined;
  serviceAt(address: string): Service | undefined;
  slicesOf(namespace: string, service: string): EndpointSlice[];
  slicesOfJob(namespace: string, job: string): EndpointSlice[];
  /** Those with an endpoint there. */
  slicesAt(address: string): EndpointSlice[];
  /** Whether the namespace has anything with a name. */
  hasNames(namespace: string): boolean;
}

export interface ZoneOptions {
  names: ServiceNames;
  /** `dev`, `cluster.local`: the first is the one that answers name. */
  zones: readonly string[];
  /** Whether addresses of services lead anywhere on this node; if not, their names lead to endpoints. */
  hasVirtualIps: () => boolean;
  random: Random;
}

export interface Question {
  type: string;
  name: string;
}

/** `code` is the DNS response code; NOERROR without answers means: the name has no such record. */
export interface ZoneAnswer {
  code: 'NOERROR' | 'NXDOMAIN' | 'SERVFAIL';
  answers: Answer[];
  additionals: Answer[];
  authorities: Answer[];
  /** The name is an alias of this one, which is elsewhere. */
  alias?: string;
}

export const kubernetesZone = 'cluster.local';
const ttl = 5;

/** Undefined when the name is none of the cluster's. */
export function answerFromZone(options: ZoneOptions, { type, name }: Question): ZoneAnswer | undefined {
  const lowered = name.toLowerCase().replace(/\.$/, '');
  const reversed = reversedAddress(lowered);
  if (reversed !== undefined) return answerReverse(options, { type, name }, reversed);
  const zone = options.zones.find((each) => lowered === each || lowered.endsWith(`.${each}`));
  if (zone === undefined) return undefined;
  const labels = lowered === zone ? [] : lowered.slice(0, -zone.length - 1).split('.');
  if (zone !== kubernetesZone && !isOurs(options.names, labels)) return undefined;
  if (!options.names.isKnown) return { ...nothing, code: 'SERVFAIL' };
  return negative(zone, answerLabels(options, { type, name, labels, zone }));
}

const nothing: ZoneAnswer = { code: 'NOERROR', answers: [], additionals: [], authorities: [] };
const unknown: ZoneAnswer = { ...nothing, code: 'NXDOMAIN' };

interface Asked extends Question {
  labels: string[];
  zone: string;
}

/** Where a port or an address of a name is. */
interface Place {
  host: string;
  address: string;
  ports: readonly EndpointPort[];
}

type Root = 'svc' | 'task' | 'pod';

const isRoot = (label: string | undefined): label is Root =>
  label === 'svc' || label === 'task' || label === 'pod';

/** What could be the name of something here; `svc.dev` itself, and `www.svc.dev`, may be somebody else's. */
function isOurs(names: ServiceNames, labels: readonly string[]): boolean {
  const [namespace = '', root] = labels.slice(-2);
  return isRoot(root) && (labels.length > 2 || names.hasNames(namespace));
}

function answerLabels(options: ZoneOptions, asked: Asked): ZoneAnswer {
  const labels = [...asked.labels];
  const root = labels.pop();
  if (root === undefined) return apex(asked);
  if (!isRoot(root)) return unknown;
  const namespace = labels.pop();
  if (namespace === undefined) return nothing;
  const name = labels.pop();
  // Not "no such record": some resolvers would take that for an answer, and try no other domain.
  if (name === undefined) return options.names.hasNames(namespace) ? nothing : unknown;
  if (root === 'pod') return labels.length === 0 ? writtenAddress(asked, name) : unknown;
  const port = portOf(labels);
  const host = labels.pop();
  if (labels.length > 0) return unknown;
  const service = root === 'svc' ? options.names.service(namespace, name) : undefined;
  if (service?.spec.type === 'ExternalName' && host === undefined && !port)
    return aliasAnswer(asked.name, service.spec.externalName ?? '');
  const all =
    root === 'svc'
      ? service && placesOfService(options, service)
      : placesOf(ofOneFamily(options.names.slicesOfJob(namespace, name)), options.random);
  if (!all || (root === 'task' && all.length === 0)) return unknown;
  const places =
    host === undefined ? all : placesWithHost(all, host, options.names.slicesOf(namespace, name), root);
  if (host !== undefined && places.length === 0) return unknown;
  if (!port) return addressAnswer(asked, places);
  return serviceRecords(asked, { places, port, parent: `${name}.${namespace}.${root}.${asked.zone}` });
}

/** Takes `_http._tcp` off the front. */
function portOf(labels: string[]): { name: string; protocol: string } | undefined {
  const [name, protocol] = labels;
  if (!name?.startsWith('_') || !protocol?.startsWith('_')) return undefined;
  labels.splice(0, 2);
  return { name: name.slice(1), protocol: protocol.slice(1).toUpperCase() };
}

/** Its own addresses, one of each IP family that it has, when these lead anywhere, else its endpoints. */
function placesOfService({ names, hasVirtualIps, random }: ZoneOptions, service: Service): Place[] {
  const { metadata, spec } = service;
  const { clusterIP = 'None', clusterIPs = [clusterIP] } = spec;
  if (clusterIP !== 'None' && hasVirtualIps()) {
    const ports = (spec.ports ?? []).map(({ name = '', protocol, port }) => ({ name, protocol, port }));
    return clusterIPs.map((address) => ({ host: '', address, ports }));
  }
  return placesOf(names.slicesOf(metadata.namespace ?? '', metadata.name), random);
}

/** Many programs listen on IPv4 alone, and some clients try no second address. Who wants both has a service with both. */
function ofOneFamily(slices: readonly EndpointSlice[]): readonly EndpointSlice[] {
  const first = slices.filter(({ addressType }) => addressType !== 'IPv6');
  return first.length > 0 ? first : slices;
}

/** Those that are ready, in an order that spreads clients. */
function placesOf(slices: readonly EndpointSlice[], random: Random): Place[] {
  const places = slices.flatMap(({ endpoints, ports }) =>
    endpoints.filter(isReady).map((endpoint) => placeOf(endpoint, ports)),
  );
  for (let at = places.length - 1; at > 0; at--) {
    const other = Math.floor(random.next() * (at + 1));
    [places[at], places[other]] = [places[other]!, places[at]!];
  }
  return places;
}

/** An endpoint that does not say is ready, as in Kubernetes. */
export function isReady({ conditions }: Endpoint): boolean {
  return conditions.ready !== false;
}

function placeOf({ addresses: [address = ''], hostname }: Endpoint, ports: readonly EndpointPort[]): Place {
  return { host: hostname ?? writtenWithDashes(address), address, ports };
}

/** Also of a service with an address of its own, endpoints have names. */
function placesWithHost(
  all: readonly Place[],
  host: string,
  slices: readonly EndpointSlice[],
  root: 'svc' | 'task',
): Place[] {
  const candidates =
    root === 'task'
      ? all
      : slices.flatMap(({ endpoints, ports }) =>
          endpoints.filter(isReady).map((endpoint) => placeOf(endpoint, ports)),
        );
  return candidates.filter((place) => place.host === host || writtenWithDashes(place.address) === host);
}

function writtenWithDashes(address: string): string {
  return address.replace(/[.:]/g, '-');
}

/** Whoever has the address: it is for certificates and cookies that want a name. */
function writtenAddress({ type, name }: Asked, written: string): ZoneAnswer {
  const [record] = [written.replaceAll('-', '.'), written.replaceAll('-', ':')].flatMap((data) =>
    addressRecords(name, data),
  );
  if (!record) return unknown;
  return type === record.type || type === 'ANY' ? { ...nothing, answers: [record] } : nothing;
}

function addressAnswer({ type, name }: Asked, places: readonly Place[]): ZoneAnswer {
  const addresses = [...new Set(places.map(({ address }) => address))];
  const records = addresses.flatMap((address) => addressRecords(name, address));
  return { ...nothing, answers: records.filter((record) => type === 'ANY' || record.type === type) };
}

/** None for what is no address: endpoints that people write may be names. */
function addressRecords(name: string, data: string): Answer[] {
  const type = ({ 4: 'A', 6: 'AAAA' } as const)[isIP(data)];
  return type === undefined ? [] : [{ type, name, ttl, data }];
}

function serviceRecords(
  { type, name }: Asked,
  {
    places,
    port,
    parent,
  }: { places: readonly Place[]; port: { name: string; protocol: string }; parent: string },
): ZoneAnswer {
  const found = places.flatMap(({ host, address, ports }) =>
    ports
      .filter((each) => each.name === port.name && each.protocol === port.protocol && each.port !== undefined)
      .map((each) => ({ target: host === '' ? parent : `${host}.${parent}`, address, port: each.port ?? 0 })),
  );
  if (found.length === 0) return unknown;
  if (type !== 'SRV' && type !== 'ANY') return nothing;
  // Who has an address of each family is one place.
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

function aliasAnswer(name: string, externalName: string): ZoneAnswer {
  const alias = externalName.replace(/\.$/, '');
  return { ...nothing, answers: [{ type: 'CNAME', name, ttl, data: alias }], alias };
}

/** `7.0.0.10.in-addr.arpa`, and in 32 hexadecimal digits `….ip6.arpa`; undefined for other names. */
function reversedAddress(name: string): string | undefined {
  const [, written = '', root] = /^(.*)\.(in-addr|ip6)\.arpa$/.exec(name) ?? [];
  if (root === undefined) return undefined;
  const parts = written.split('.').reverse();
  return root === 'in-addr' ? parts.join('.') : canonicalAddress(parts.join('').replace(/.{4}(?=.)/g, '$&:'));
}

/** Addresses of services and endpoints; of others somebody else may know. */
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

/** An endpoint is called as its services call it, or else its job. */
function namesAt({ names, zones }: ZoneOptions, address: string): string[] {
  const service = names.serviceAt(address)?.metadata;
  if (service) return [`${service.name}.${service.namespace}.svc.${zones[0]}`];
  const slices = names.slicesAt(address);
  const below = (label: string, root: string): string[] =>
    slices.flatMap(({ metadata: { labels = {}, namespace }, endpoints, ports }) =>
      endpoints
        .filter((endpoint) => labels[label] !== undefined && isReady(endpoint))
        .map((endpoint) => placeOf(endpoint, ports))
        .filter((place) => place.address === address)
        .map(({ host }) => `${host}.${labels[label]}.${namespace}.${root}.${zones[0]}`),
    );
  const ofServices = below(serviceNameLabel, 'svc');
  return [...new Set(ofServices.length > 0 ? ofServices : below(jobNameLabel, 'task'))];
}

function apex({ type, name, zone }: Asked): ZoneAnswer {
  return type === 'SOA' || type === 'ANY' ? { ...nothing, answers: [{ ...authority(zone), name }] } : nothing;
}

/** Who gets no answer is told for how long that is so. */
function negative(zone: string, answer: ZoneAnswer): ZoneAnswer {
  return answer.answers.length > 0 ? answer : { ...answer, authorities: [authority(zone)] };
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
