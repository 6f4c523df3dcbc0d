/**
 * What a Service of type LoadBalancer says of the address that the cluster itself has given it. Which one, and which node
 * answers for it, the controllers decide (controllers/load-balancer); the agents act on it (nodeagent/network/answering).
 *
 * Invariant: a status without the condition below was written by somebody else's balancer, and is theirs.
 */

import { canonicalAddress, familyOf, isNetwork } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import { withCondition } from '../../meta/conditions.ts';
import type { Claim } from '../define-kind.ts';
import { systemNamespace } from '../names.ts';
import type { Service } from './service-schema.ts';

/** A ConfigMap whose `addresses` are the pool, for all controllers of the cluster alike. */
export const poolRecord = { namespace: systemNamespace, name: 'gantry-load-balancer' } as const;

/** Condition of a service whose address in `status.loadBalancer` is from the cluster's own pool. */
export const allottedCondition = 'gantry.dev/AddressAllotted';

/** Condition of a service while it lacks an address that it asks for; its message says why. */
export const pendingCondition = 'gantry.dev/AddressPending';

/** Annotation of such a service: the node that answers for its addresses on their link. */
export const answeringNodeAnnotation = 'gantry.dev/answering-node';

/** `spec.loadBalancerClass` of services that are to have an address from the pool; so have those without a class. */
export const ownBalancerClass = 'gantry.dev/load-balancer';

/** Annotations of a node's Lease: networks on its links, `10.0.0.0/24,192.168.1.0/24`; and that it answers for addresses now. */
export const linksAnnotation = 'gantry.dev/links';
export const answersAnnotation = 'gantry.dev/answers';

/** A node that answers for addresses says so often that another can take over after this time without a word. */
export const answersForSeconds = 5;

type Balanced = Pick<Service, 'status'>;

/** One, or one of each IP family; none when it has those of another balancer. */
export function allottedAddresses({ status }: Balanced): string[] {
  const isOwn = status.conditions?.some(({ type }) => type === allottedCondition);
  const ingress = isOwn ? (status.loadBalancer?.ingress ?? []) : [];
  return ingress.slice(0, 2).flatMap(({ ip }) => (ip ? [canonicalAddress(ip)] : []));
}

/** Addresses at which nodes take connections for it, whoever balances; not where a proxy of theirs does (`ipMode: Proxy`). */
export function balancedAddresses({ spec, status }: Pick<Service, 'spec' | 'status'>): string[] {
  if (spec.type !== 'LoadBalancer') return [];
  const ingress = status.loadBalancer?.ingress ?? [];
  return ingress.flatMap(({ ip = '', ipMode = 'VIP' }) =>
    ipMode === 'VIP' && familyOf(ip) !== undefined ? [canonicalAddress(ip)] : [],
  );
}

/** Other balancers may well give one address to several services. */
export function allottedClaims(service: Partial<Balanced>): Claim[] {
  const addresses = service.status ? allottedAddresses({ status: service.status }) : [];
  return addresses.map((address, index) => ({
    key: `load-balancer-addresses/${address}`,
    field: `status.loadBalancer.ingress[${index}].ip`,
  }));
}

/** What was there before somebody looked at it stays as it is. */
export function validateBalancer({ spec }: Pick<Service, 'spec'>, old?: Service): Cause[] {
  const { type, loadBalancerClass, loadBalancerSourceRanges: ranges = [] } = spec;
  const known = old?.spec.loadBalancerSourceRanges ?? [];
  const causes = ranges.flatMap((range, index): Cause[] => {
    if (known.includes(range) || isNetwork(range.trim())) return [];
    const field = `spec.loadBalancerSourceRanges[${index}]`;
    return [
      { field, message: `Invalid value: ${JSON.stringify(range)}: must be a range such as 10.0.0.0/8` },
    ];
  });
  const hasMoved =
    type === 'LoadBalancer' && old?.spec.type === type && old.spec.loadBalancerClass !== loadBalancerClass;
  if (hasMoved) causes.push({ field: 'spec.loadBalancerClass', message: 'may not change once set' });
  return causes;
}

/** The service with these addresses; `node`: who answers for them, if anybody does. */
export function balanced(
  service: Service,
  { addresses, node }: { addresses: readonly string[]; node: string | undefined },
  nowMs: number,
): Service {
  const { conditions, ...status } = service.status;
  const condition = {
    type: allottedCondition,
    status: 'True',
    reason: 'FromPool',
    message: `${addresses.join(' and ')} ${addresses.length > 1 ? 'are' : 'is'} of the cluster's own pool`,
  } as const;
  return {
    ...service,
    metadata: withAnswering(service, node),
    status: {
      ...status,
      loadBalancer: { ingress: addresses.map((ip) => ({ ip, ipMode: 'VIP' })) },
      conditions: withCondition(conditions, condition, nowMs),
    },
  };
}

/** The service without the address that the cluster has given it. */
export function released(service: Service): Service {
  const { conditions = [], ...status } = service.status;
  const others = conditions.filter(({ type }) => type !== allottedCondition);
  return {
    ...service,
    metadata: withAnswering(service, undefined),
    status: { ...status, loadBalancer: {}, ...(others.length > 0 ? { conditions: others } : {}) },
  };
}

/** The service with why it lacks an address; without `message`, with nothing about that. */
export function explained(service: Service, message: string | undefined, nowMs: number): Service {
  const { conditions = [], ...status } = service.status;
  const next =
    message === undefined
      ? conditions.filter(({ type }) => type !== pendingCondition)
      : withCondition(
          conditions,
          { type: pendingCondition, status: 'True', reason: 'AllocationFailed', message },
          nowMs,
        );
  return { ...service, status: { ...status, ...(next.length > 0 ? { conditions: next } : {}) } };
}

function withAnswering({ metadata }: Service, node: string | undefined): Service['metadata'] {
  const { [answeringNodeAnnotation]: _before, ...others } = metadata.annotations ?? {};
  return { ...metadata, annotations: node ? { ...others, [answeringNodeAnnotation]: node } : others };
}
