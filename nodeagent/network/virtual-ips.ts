/**
 * Where connections to the addresses of services lead: to a ready endpoint. Pure: services and endpoints in, rules out, of
 * which service-table.ts makes the kernel's.
 */
import type { EndpointSlice, Service } from '../../api/kinds/resources.ts';
import type { Endpoint } from '../../api/kinds/services/endpoint-slice.ts';
import { externalAddresses } from '../../api/kinds/services/external-addresses.ts';
import { allottedAddresses, balancedAddresses } from '../../api/kinds/services/load-balancer.ts';
import { wokenJobs } from '../../api/kinds/services/service-labels.ts';
import {
  canonicalAddress,
  familyNames,
  familyOf,
  networkOf,
  rangeFamily,
  rangeText,
} from '../../lib/ip-address.ts';
import { isReady } from '../dns/zone.ts';
import { familyWords } from './ip-family.ts';

export interface VirtualIpInput {
  services: readonly Service[];
  slicesOf: (namespace: string, service: string) => readonly EndpointSlice[];
  /** For services that only want endpoints of their client's own node. */
  node: string;
  /** The node's own, on which services have ports: one, or one of each IP family. */
  nodeAddresses: readonly string[];
}

type Target = string;

export interface ServicePortRule {
  /** Those that the rule leads to are of the same family. */
  address: string;
  protocol: string;
  port: number;
  /** `10.0.0.1 . 8080`, in their order. */
  targets: Target[];
  /** Whose clients stay with the endpoint they had, and for how long after they were last heard of. */
  clients?: { of: string; seconds: number };
  /** Connections come from the node: their answers find back through it, whichever node the endpoint is on. */
  fromNode?: boolean;
  /** Where connections from outside the cluster lead instead: endpoints of this node alone, which see the client's address. */
  outside?: Target[];
  /** Who may connect; absent: everybody. Ranges such as `10.0.0.0/8`. */
  sources?: string[];
  /** The address is the cluster's own to give: nobody else listens there. */
  isAllotted?: boolean;
  /** Jobs behind it that may have no tasks, `default/web`: who connects then waits for one. */
  wakes?: string[];
}

/** In an order of their own. A node leads addresses of the families that it has some of itself. */
export function servicePortRules(input: VirtualIpInput): ServicePortRule[] {
  const families = new Set(input.nodeAddresses.map((address) => familyWords(address).family));
  const rules = input.services.flatMap((service) =>
    [...rulesOf(service, input), ...nodePortRules(service, input), ...leadRules(service, input)].filter(
      ({ address }) => families.has(familyWords(address).family),
    ),
  );
  return rules.sort((left, right) => (sortKey(left) < sortKey(right) ? -1 : 1));
}

function rulesOf({ metadata, spec }: Service, { slicesOf, node }: VirtualIpInput): ServicePortRule[] {
  const { type, clusterIP = 'None', clusterIPs = [clusterIP], ports = [], internalTrafficPolicy } = spec;
  if (type === 'ExternalName' || clusterIP === 'None') return [];
  const slices = slicesOf(metadata.namespace ?? '', metadata.name);
  const isNear = ({ nodeName }: Endpoint): boolean => internalTrafficPolicy !== 'Local' || nodeName === node;
  const waking = wakesOf({ metadata });
  return clusterIPs.map(canonicalAddress).flatMap((address) =>
    ports.map(({ name = '', protocol, port }) => ({
      address,
      protocol,
      port,
      targets: targetsOf(slices, { address, name, protocol, isNear, waking }),
      ...waking,
      ...affinityOf({ metadata, spec }, `${protocol}/${port}`),
    })),
  );
}

function wakesOf({ metadata }: Pick<Service, 'metadata'>): Pick<ServicePortRule, 'wakes'> {
  const wakes = wokenJobs(metadata);
  return wakes.length > 0 ? { wakes } : {};
}

/** A port without an endpoint is one nobody listens on: the kernel refuses by itself. */
function nodePortRules(
  { metadata, spec }: Service,
  { slicesOf, node, nodeAddresses }: VirtualIpInput,
): ServicePortRule[] {
  const { ports = [], externalTrafficPolicy, ipFamilies = ['IPv4'] } = spec;
  const addresses = nodeAddresses.filter((address) =>
    ipFamilies.includes(familyNames[familyWords(address).family]),
  );
  const slices = slicesOf(metadata.namespace ?? '', metadata.name);
  const isLocal = externalTrafficPolicy === 'Local';
  const waking = wakesOf({ metadata });
  const isNear = ({ nodeName }: Endpoint): boolean => !isLocal || nodeName === node;
  return addresses.flatMap((address) =>
    ports.flatMap(({ name = '', protocol, port, nodePort }): ServicePortRule[] => {
      const targets = targetsOf(slices, { address, name, protocol, isNear, waking });
      if (!nodePort || (targets.length === 0 && !waking.wakes)) return [];
      const affinity = affinityOf({ metadata, spec }, `${protocol}/${port}`);
      return [{ address, protocol, port: nodePort, targets, ...affinity, ...waking, fromNode: !isLocal }];
    }),
  );
}

/** As in Kubernetes, the older annotation applies when the field is empty. */
function sourceRangesOf({ metadata, spec }: Service): readonly string[] {
  if (spec.loadBalancerSourceRanges?.length) return spec.loadBalancerSourceRanges;
  const annotated = metadata.annotations?.['service.beta.kubernetes.io/load-balancer-source-ranges']?.trim();
  return annotated ? annotated.split(',') : [];
}

/** Connections to addresses that somebody else leads here: of a load balancer, or others that the service has. */
function leadRules(service: Service, { slicesOf, node }: VirtualIpInput): ServicePortRule[] {
  const { metadata, spec } = service;
  const { ports = [], externalTrafficPolicy, ipFamilies = ['IPv4'] } = spec;
  const loadBalancerSourceRanges = sourceRangesOf(service);
  const isOfFamily = (address: string): boolean => {
    const family = familyOf(address);
    return family !== undefined && ipFamilies.includes(familyNames[family]);
  };
  // Somebody else's balancer may lead from one family to the other.
  const balanced = balancedAddresses(service).filter(isOfFamily);
  const others = externalAddresses(service).filter((each) => isOfFamily(each) && !balanced.includes(each));
  if (balanced.length + others.length === 0) return [];
  const slices = slicesOf(metadata.namespace ?? '', metadata.name);
  const waking = wakesOf({ metadata });
  const sourcesOf = (address: string): string[] =>
    loadBalancerSourceRanges.flatMap((range) => {
      const network = networkOf(range.trim());
      return network && rangeFamily(network) === familyWords(address).family ? [rangeText(network)] : [];
    });
  return [...others, ...balanced].flatMap((address) =>
    ports.map(({ name = '', protocol, port }) => {
      const wanted = { address, name, protocol, waking };
      const targets = targetsOf(slices, { ...wanted, isNear: () => true });
      const near = targetsOf(slices, { ...wanted, isNear: ({ nodeName }) => nodeName === node });
      const isRestricted = loadBalancerSourceRanges.length > 0 && balanced.includes(address);
      return {
        address,
        protocol,
        port,
        targets,
        ...waking,
        fromNode: true,
        ...affinityOf({ metadata, spec }, `${protocol}/${port}`),
        ...(externalTrafficPolicy === 'Local' ? { outside: near } : {}),
        ...(isRestricted ? { sources: sourcesOf(address) } : {}),
        ...(allottedAddresses(service).includes(address) ? { isAllotted: true } : {}),
      };
    }),
  );
}

const usualAffinitySeconds = 10_800;

/** One memory for all ways to the same port of a service. */
function affinityOf(
  { metadata, spec }: Pick<Service, 'metadata' | 'spec'>,
  port: string,
): Pick<ServicePortRule, 'clients'> {
  if (spec.sessionAffinity !== 'ClientIP') return {};
  const seconds = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? usualAffinitySeconds;
  return { clients: { of: `${metadata.namespace}/${metadata.name}:${port}`, seconds } };
}

interface Wanted {
  /** That leads there. */
  address: string;
  name: string;
  protocol: string;
  isNear: (endpoint: Endpoint) => boolean;
  waking: Pick<ServicePortRule, 'wakes'>;
}

/** The ready ones; when there are none, those that still serve while they end, unless a new one can be had. */
function targetsOf(slices: readonly EndpointSlice[], wanted: Wanted): Target[] {
  const { family } = familyWords(wanted.address);
  const among = (isGood: (endpoint: Endpoint) => boolean): Target[] =>
    slices.flatMap(({ endpoints, ports }) => {
      const port = ports.find(
        ({ name, protocol }) => name === wanted.name && protocol === wanted.protocol,
      )?.port;
      if (port === undefined) return [];
      return (
        endpoints
          .filter((endpoint) => wanted.isNear(endpoint) && isGood(endpoint))
          // Slices that people write may have names, and addresses of the other family: rules with these are none.
          .flatMap(({ addresses: [address = ''] }) =>
            familyOf(address) === family ? [`${address} . ${port}`] : [],
          )
      );
    });
  const ready = among(isReady);
  const targets =
    ready.length > 0 || wanted.waking.wakes ? ready : among(({ conditions }) => conditions.serving === true);
  return [...new Set(targets)].sort();
}

function sortKey({ address, protocol, port }: ServicePortRule): string {
  return `${address} ${protocol} ${port}`;
}
