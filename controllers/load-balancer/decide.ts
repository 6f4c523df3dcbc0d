/**
 * Which addresses each service of type LoadBalancer has, one for each of its IP families, and which node answers for them. Pure.
 *
 * An address stays with its service, also when the pool shrinks, and with its node, as long as that can answer; otherwise
 * nodes are chosen by a digest of both, which spreads addresses over them.
 */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Service } from '../../api/kinds/resources.ts';
import {
  allottedAddresses,
  answeringNodeAnnotation,
  balancedAddresses,
  ownBalancerClass,
  pendingCondition,
} from '../../api/kinds/services/load-balancer.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import {
  type AddressRange,
  canonicalAddress,
  type Family,
  familyNames,
  familyOf,
  isInRange,
} from '../../lib/ip-address.ts';
import { byAge } from '../by-age.ts';
import { type AddressPool, freeAddress, isInPool, partOfFamily } from './address-pool.ts';

/** One that lives, and may answer. */
export interface AnsweringNode {
  name: string;
  /** Networks on its links. */
  links: readonly AddressRange[];
}

export interface BalancerView {
  services: readonly Service[];
  /** Absent: nobody has said any. */
  pool: AddressPool | undefined;
  nodes: readonly AnsweringNode[];
  /** Of machines: never a service's. */
  nodeAddresses: readonly string[];
  /** Nodes with a ready endpoint of the service. */
  endpointNodes: (service: Service) => ReadonlySet<string>;
}

/** What is to change of a service. */
export type BalancerStep =
  | { type: 'balance'; service: Service; addresses: string[]; node: string | undefined }
  | { type: 'release'; service: Service }
  | { type: 'wait'; service: Service; message: string }
  | { type: 'explain'; service: Service; message: string | undefined };

export function decideBalancing(view: BalancerView): BalancerStep[] {
  // One that is no load balancer any more has its address until it is released.
  const had = view.services.flatMap((each) => [...balancedAddresses(each), ...allottedAddresses(each)]);
  const taken = new Set([...view.nodeAddresses.map(canonicalAddress), ...had]);
  return [...view.services].sort(byAge).flatMap((service): BalancerStep[] => {
    const before = allottedAddresses(service);
    if (!isOurs(service)) return before.length === 0 ? [] : [{ type: 'release', service }];
    const { addresses, message } = addressesFor(service, view.pool ?? [], taken);
    const waiting: BalancerStep[] = message === undefined ? [] : [{ type: 'wait', service, message }];
    if (addresses.length === 0) return before.length === 0 ? waiting : [{ type: 'release', service }];
    for (const address of addresses) taken.add(address);
    const node = chooseNode(service, addresses, view);
    const isSame =
      isDeepStrictEqual(addresses, before) &&
      node === service.metadata.annotations?.[answeringNodeAnnotation];
    return isSame ? waiting : [{ type: 'balance', service, addresses, node }, ...waiting];
  });
}

/** For services whose status does not say why they wait, or still does. One that `steps` change has its turn after that. */
export function decideExplanations(
  services: readonly Service[],
  steps: readonly BalancerStep[],
): BalancerStep[] {
  const waiting = new Map(
    steps.flatMap((step) => (step.type === 'wait' ? [[step.service, step.message]] : [])),
  );
  const changing = new Set(steps.flatMap(({ type, service }) => (type === 'wait' ? [] : [service])));
  return services.flatMap((service): BalancerStep[] => {
    const message = waiting.get(service);
    const isSaid = conditionOf(service.status.conditions, pendingCondition)?.message === message;
    return isSaid || changing.has(service) ? [] : [{ type: 'explain', service, message }];
  });
}

/** Whether the cluster's own balancer is to look after it: nobody else does, as far as one can see. */
function isOurs(service: Service): boolean {
  const { spec, status, metadata } = service;
  if (spec.type !== 'LoadBalancer' || metadata.deletionTimestamp !== undefined) return false;
  if (spec.loadBalancerClass) return spec.loadBalancerClass === ownBalancerClass;
  return allottedAddresses(service).length > 0 || (status.loadBalancer?.ingress ?? []).length === 0;
}

/** `message`: why it lacks one. Who cannot have the address that it asks for has none. */
function addressesFor(
  service: Service,
  pool: AddressPool,
  taken: ReadonlySet<string>,
): { addresses: string[]; message?: string } {
  const { loadBalancerIP, ipFamilies = ['IPv4'], ipFamilyPolicy } = service.spec;
  const families = ipFamilies.map((name): Family => (name === 'IPv6' ? 6 : 4));
  const own = allottedAddresses(service).filter((each) =>
    families.some((family) => family === familyOf(each)),
  );
  const wish = loadBalancerIP ? canonicalAddress(loadBalancerIP) : undefined;
  const refusal =
    wish === undefined || own.includes(wish) ? undefined : whyNot(wish, { pool, taken, families });
  if (refusal) return { addresses: [], message: refusal };
  const found = new Map(own.map((address) => [familyOf(address), address]));
  if (wish) found.set(familyOf(wish), wish);
  for (const family of families.filter((each) => !found.has(each))) {
    const address = freeAddress(partOfFamily(pool, family), taken);
    if (address) found.set(family, address);
  }
  const addresses = [...found.values()];
  const mayLack = (family: Family): boolean =>
    addresses.length > 0 && ipFamilyPolicy === 'PreferDualStack' && partOfFamily(pool, family).length === 0;
  const lacking = families.find((family) => !found.has(family) && !mayLack(family));
  return lacking ? { addresses, message: whyNone(pool, lacking) } : { addresses };
}

function whyNot(
  wish: string,
  { pool, taken, families }: { pool: AddressPool; taken: ReadonlySet<string>; families: readonly Family[] },
): string | undefined {
  if (pool.length === 0) return whyNone(pool, 4);
  if (!isInPool(pool, wish))
    return `spec.loadBalancerIP: ${wish} is not among the addresses for load balancers`;
  if (!families.some((family) => family === familyOf(wish)))
    return `spec.loadBalancerIP: ${wish} is of none of the service's ipFamilies`;
  return taken.has(wish) ? `spec.loadBalancerIP: ${wish} is taken` : undefined;
}

function whyNone(pool: AddressPool, family: Family): string {
  const { length } = partOfFamily(pool, family);
  const which = length === pool.length ? 'addresses' : `${familyNames[family]} addresses`;
  return length === 0
    ? `the cluster has no ${which} for load balancers: say which (--load-balancer-addresses)`
    : `all ${which} for load balancers are taken (--load-balancer-addresses)`;
}

/** One that is on the links of most of the addresses; undefined when no node that could is on any. */
function chooseNode(
  service: Service,
  addresses: readonly string[],
  { nodes, endpointNodes }: Pick<BalancerView, 'nodes' | 'endpointNodes'>,
): string | undefined {
  const near = service.spec.externalTrafficPolicy === 'Local' ? endpointNodes(service) : undefined;
  const reach = ({ links }: AnsweringNode): number =>
    addresses.filter((address) => links.some((link) => isInRange(link, address))).length;
  const allowed = nodes.filter(({ name }) => near?.has(name) ?? true);
  const most = allowed.reduce((count, node) => Math.max(count, reach(node)), 1);
  const able = allowed.filter((node) => reach(node) === most).map(({ name }) => name);
  const before = service.metadata.annotations?.[answeringNodeAnnotation];
  if (before !== undefined && able.includes(before)) return before;
  const rank = (name: string): string => createHash('sha256').update(`${name} ${addresses[0]}`).digest('hex');
  return able
    .map((name) => ({ name, rank: rank(name) }))
    .sort((left, right) => (left.rank < right.rank ? -1 : 1))[0]?.name;
}
