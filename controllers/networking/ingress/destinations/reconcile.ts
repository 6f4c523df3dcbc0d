/**
 * The ingress-destinations controller resolves and checks the hosts that Ingresses name in `ExternalName`
 * Services and authentication URLs. It publishes the approved addresses in a ConfigMap that the proxies watch,
 * because they may not read the tasks and NetworkPolicies that the check needs.
 */
import { Resolver } from 'node:dns/promises';
import { isDeepStrictEqual } from 'node:util';
import { ingressDestinations } from '../../../../api/kinds/networking/ingress-names.ts';
import {
  ConfigMap,
  Ingress,
  IngressClass,
  Namespace,
  NetworkPolicy,
  Node,
  Service,
  Task,
} from '../../../../api/kinds/resources.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { familyOf } from '../../../../lib/ip-address.ts';
import { byAge } from '../../../toolkit/by-age.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { servedIngresses } from '../served-ingresses.ts';
import { isStatusOnlyChange } from '../summary.ts';
import { approveService, closedAddressesOf, HostApprover } from './decide.ts';
import {
  type Approval,
  anyOther,
  approvalsIn,
  type Destination,
  destinationKey,
  destinationsKey,
  foreignDestinations,
} from './destination.ts';

/** Returns the addresses of a DNS name, or none if it does not exist. Rejects if DNS does not respond. */
export type ResolveHost = (host: string) => Promise<readonly string[]>;

const allKey = ['all'];
const refreshMs = 30_000;
/** Limits the DNS queries that one namespace causes, and its share of the ConfigMap. */
const maxDestinations = 50;

export const ingressDestinationsController = (resolve: ResolveHost = resolveInDns) => {
  const memory: Memory = { resolve, hosts: new Map(), namespaces: new Set() };
  const isTarget = ({ object }: { object: Task | NetworkPolicy }): boolean =>
    memory.namespaces.has(object.metadata.namespace ?? '');
  return controller(Ingress)
    .when(() => false)
    .watches(
      Ingress,
      () => allKey,
      (change) => !isStatusOnlyChange(change),
    )
    .watches(IngressClass, () => allKey)
    .watches(Service, () => allKey)
    .watches(Namespace, () => allKey)
    .watches(NetworkPolicy, () => allKey)
    .watches(Task, () => allKey, isTarget)
    .watches(
      ConfigMap,
      () => allKey,
      ({ object }) => keyOf(object) === destinationsKey,
    )
    .reads(Node)
    .options({ name: 'ingress-destinations', concurrency: 1, gatherMs: 100 })
    .reconcileKey((_key, context) => reconcileAll(context, memory));
};

interface Memory {
  resolve: ResolveHost;
  /** The latest DNS results. `addresses` is unset if DNS has not responded since the controller started. */
  hosts: Map<string, { addresses: readonly string[] | undefined; dueMs: number }>;
  /** The namespaces whose Services are destinations. */
  namespaces: Set<string>;
}

async function reconcileAll(context: ReconcileContext, memory: Memory): Promise<Result | undefined> {
  const { cache, client, clock } = context;
  const wanted = wantedDestinations(context);
  const all = [...wanted.values()].flatMap((each) => each.slice(0, maxDestinations));
  memory.namespaces = new Set(all.flatMap((each) => ('service' in each ? each.service.split('/', 1) : [])));
  await refreshHosts(new Set(all.flatMap((each) => ('host' in each ? each.host : []))), memory, clock);

  const record = cache(ConfigMap).get(destinationsKey);
  let hosts: HostApprover | undefined;
  const approve = (destination: Destination, namespace: string): Approval => {
    if ('service' in destination) return approveService({ ...destination, namespace }, context);
    hosts ??= new HostApprover(context);
    // While DNS is down, keep the addresses that an earlier controller process has published.
    const addresses =
      memory.hosts.get(destination.host)?.addresses ??
      approvalsIn(record?.data, namespace)[destinationKey(destination)]?.addresses;
    return hosts.approve(destination, addresses ?? [], closedAddressesOf(namespace, context));
  };
  const data = Object.fromEntries(
    [...wanted].map(([namespace, destinations]) => {
      const approvals = destinations
        .slice(0, maxDestinations)
        .map((destination) => [destinationKey(destination), approve(destination, namespace)]);
      if (destinations.length > maxDestinations) approvals.push([anyOther, tooMany]);
      return [namespace, JSON.stringify(Object.fromEntries(approvals))];
    }),
  );
  if (!isDeepStrictEqual(record?.data ?? {}, data)) {
    if (record) await ignoringChanges(() => client.update(ConfigMap, { ...record, data }));
    else await client.create(ConfigMap, { metadata: { ...ingressDestinations }, data });
  }
  return memory.hosts.size > 0 ? { requeueAfterMs: refreshMs } : undefined;
}

const tooMany: Approval = {
  problem: `the Ingresses of a namespace can use at most ${maxDestinations} hosts and Services outside it`,
};

/** Returns the destinations of each namespace, with those of its oldest Ingress first. */
function wantedDestinations({ cache }: Caches): Map<string, Destination[]> {
  const cluster = { service: (key: string) => cache(Service).get(key) };
  const served = servedIngresses({ ingresses: cache(Ingress).list(), classes: cache(IngressClass).list() });
  const wanted = new Map<string, Map<string, Destination>>();
  for (const ingress of served.sort(byAge)) {
    const { namespace = '' } = ingress.metadata;
    for (const destination of foreignDestinations(ingress, cluster))
      wanted.set(
        namespace,
        (wanted.get(namespace) ?? new Map()).set(destinationKey(destination), destination),
      );
  }
  return new Map([...wanted].map(([namespace, destinations]) => [namespace, [...destinations.values()]]));
}

async function refreshHosts(wanted: ReadonlySet<string>, memory: Memory, clock: Clock): Promise<void> {
  const { hosts, resolve } = memory;
  const nowMs = clock.monotonicMs();
  for (const host of hosts.keys()) if (!wanted.has(host)) hosts.delete(host);
  const due = [...wanted].filter((host) => (hosts.get(host)?.dueMs ?? nowMs) <= nowMs);
  await Promise.all(
    due.map(async (host) => {
      const addresses = familyOf(host) ? [host] : await resolve(host).catch(() => hosts.get(host)?.addresses);
      hosts.set(host, { addresses, dueMs: nowMs + refreshMs });
    }),
  );
}

/**
 * Queries DNS directly, with a short timeout. The system's resolver would block one of the few threads that
 * all controllers share for as long as a tenant's name server stays silent.
 */
async function resolveInDns(host: string): Promise<readonly string[]> {
  const resolver = new Resolver({ timeout: 2_000, tries: 1 });
  const noneIfMissing = (error: NodeJS.ErrnoException): string[] => {
    if (error.code === 'ENODATA' || error.code === 'ENOTFOUND') return [];
    throw error;
  };
  const addresses = await resolver.resolve4(host).catch(noneIfMissing);
  return addresses.length > 0 ? addresses : resolver.resolve6(host).catch(noneIfMissing);
}
