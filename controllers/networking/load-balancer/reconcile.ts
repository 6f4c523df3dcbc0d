/**
 * The load balancer controller allocates addresses from the cluster's pool to Services of type LoadBalancer.
 * For each address, it also chooses the node that announces the address. In a cluster that uses the nodes' own
 * addresses instead of a pool, it allocates ports (decide-on-nodes.ts). All Services are reconciled
 * together, because they share the pool. While any such Service exists, the controller checks node heartbeats
 * once a second.
 *
 * The API server's write transaction guarantees that no two Services reserve the same address (see
 * api/server/writes/claims.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import { nodeLeaseNamespace } from '../../../api/kinds/names.ts';
import { ConfigMap, EndpointSlice, Job, Lease, Node, Service, Task } from '../../../api/kinds/resources.ts';
import {
  allocatedAddresses,
  announcingNodeAnnotation,
  pendingCondition,
  poolRecord,
  withLoadBalancerAddresses,
  withoutLoadBalancerAddresses,
  withPendingCondition,
} from '../../../api/kinds/services/load-balancer.ts';
import {
  allocatedPorts,
  nodesAsPool,
  withNodeAddresses,
} from '../../../api/kinds/services/node-load-balancer.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import { withTraffic } from '../../../api/kinds/services/traffic-share.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import { type Caches, controller, type ReconcileContext, type Result } from '../../../client/controller.ts';
import { byLabel } from '../../../client/object-cache.ts';
import { messageOf } from '../../../lib/errors.ts';
import { someNames } from '../../../lib/name-list.ts';
import { isApiRejection } from '../../toolkit/ignoring-changes.ts';
import { type BalancerAddresses, parseBalancerAddresses } from './address-pool.ts';
import { type AnnouncingNode, type BalancerStep, decideBalancing, decideExplanations } from './decide.ts';
import { decideOnNodes, servicesAt } from './decide-on-nodes.ts';
import { addressOwnersOf, NodeLiveness, portReportOf } from './node-liveness.ts';
import { hostPortIndex, hostPortsOfJob, hostPortsOfTask, reservationOf, workloadOn } from './used-ports.ts';

/** The controller's only reconcile key. One key is enough, because all Services are reconciled together. */
const everything = 'all';
const pollMs = 1_000;

/**
 * Returns the load balancer controller. `given` is the address pool from the command line flag. It is used
 * only if the ConfigMap does not specify an address pool.
 */
export const loadBalancerController = (given?: BalancerAddresses) => {
  const nodes = new NodeLiveness();
  /** The last warning for each pending Service, by UID. Avoids repeating the event on every reconcile. */
  let lastWarnings = new Map<string | undefined, string>();
  const toEverything = () => [everything];
  return controller(Service)
    .when(() => false)
    .watches(Service, toEverything, (change) =>
      [change.object, change.type === 'updated' ? change.old : undefined].some(isBalanced),
    )
    .watches(EndpointSlice, (slice, caches) =>
      slice.endpoints.length > 0 && isBalanced(serviceOf(slice, caches)) ? [everything] : [],
    )
    .watches(
      Node,
      toEverything,
      (change) =>
        change.type !== 'updated' || !isDeepStrictEqual(nodeFacts(change.old), nodeFacts(change.object)),
    )
    .watches(ConfigMap, toEverything, ({ object }) => keyOf(object) === keyOf({ metadata: poolRecord }))
    .index(EndpointSlice, 'service-name', byLabel(serviceNameLabel))
    .index(Task, hostPortIndex, hostPortsOfTask)
    .index(Job, hostPortIndex, hostPortsOfJob)
    .reads(Lease)
    .options({ name: 'load-balancer', concurrency: 1, gatherMs: 20 })
    .reconcileKey(async (_key, context): Promise<Result | undefined> => {
      const services = context.cache(Service).list().filter(isBalanced);
      if (services.length === 0) return undefined;
      const all = context.cache(Node).list();
      const liveNodes = nodes.observe(all, (name) => leaseOf(name, context), context.clock.monotonicMs());
      const steps = decide({ services, liveNodes, addresses: poolOf(context) ?? given }, context);
      const refused = await writeAll([...steps, ...decideExplanations(services, steps)], context);
      const problems = [...steps.filter((step) => step.type === 'wait'), ...refused];
      const warned = lastWarnings;
      lastWarnings = new Map(problems.map(({ service, message }) => [service.metadata.uid, message]));
      for (const { service, message } of problems)
        if (warned.get(service.metadata.uid) !== message)
          context.events.record(service, { type: 'Warning', reason: 'AllocationFailed', message });
      return { requeueAfterMs: pollMs };
    });
};

interface Subjects {
  services: readonly Service[];
  liveNodes: readonly AnnouncingNode[];
  addresses: BalancerAddresses | undefined;
}

/** A Service keeps an address from an earlier pool. It gives up ports on the nodes before it gets one from a pool. */
function decide({ services, liveNodes, addresses }: Subjects, context: ReconcileContext): BalancerStep[] {
  const { cache, clock } = context;
  const isEnabled = addresses === nodesAsPool;
  const isOnNodes = (service: Service): boolean =>
    allocatedPorts(service).length > 0 || (isEnabled && allocatedAddresses(service).length === 0);
  const nodeAddresses = cache(Node)
    .list()
    .flatMap(({ status }) => (status.addresses ?? []).map(({ address }) => address));
  const common = { endpointNodes: (service: Service) => endpointNodes(service, context) };
  const fromPool = decideBalancing({
    ...common,
    services: services.filter((service) => !isOnNodes(service)),
    pool: isEnabled ? undefined : addresses,
    nodes: liveNodes,
    nodeAddresses,
    addressOwners: addressOwnersOf(cache(Lease).list(nodeLeaseNamespace)),
  });
  if (!services.some(isOnNodes)) return fromPool;
  const onNodes = decideOnNodes({
    ...common,
    services: services.filter(isOnNodes),
    rivals: servicesAt(new Set(nodeAddresses), cache(Service).list()),
    isEnabled,
    nodes: liveNodes.flatMap(({ name }) => cache(Node).get(name) ?? []),
    reportOf: (name) => portReportOf(leaseOf(name, context)),
    reservationOf: (port) => reservationOf(port, context),
    workloadOn: (key, service) => workloadOn(key, service, context),
    nowMs: clock.now(),
  });
  return [...fromPool, ...onNodes];
}

const leaseOf = (name: string, { cache }: Caches): Lease | undefined =>
  cache(Lease).get({ namespace: nodeLeaseNamespace, name });

/**
 * Returns whether the load balancer controller has to handle this Service. Besides Services of type
 * LoadBalancer, this includes those that changed type and still need cleanup. They still have an allocated
 * address or port, or the `gantry.dev/AddressPending` condition.
 */
function isBalanced(service: Service | undefined): boolean {
  if (!service) return false;
  const isPending = isConditionTrue(service.status.conditions, pendingCondition);
  if (service.spec.type === 'LoadBalancer' || isPending) return true;
  return allocatedAddresses(service).length > 0 || allocatedPorts(service).length > 0;
}

function nodeFacts({ metadata, status }: Node): unknown[] {
  return [isConditionTrue(status.conditions, 'Ready'), metadata.labels, metadata.deletionTimestamp];
}

function serviceOf(
  { metadata: { namespace, labels } }: EndpointSlice,
  { cache }: Caches,
): Service | undefined {
  const name = labels?.[serviceNameLabel];
  return name === undefined ? undefined : cache(Service).get({ namespace, name });
}

function endpointNodes(service: Service, { cache }: Caches): Set<string> {
  const { name, namespace } = service.metadata;
  const slices = cache(EndpointSlice)
    .by('service-name', name)
    .filter(({ metadata }) => metadata.namespace === namespace);
  const ready = slices.flatMap(({ endpoints }) =>
    endpoints.filter(({ conditions }) => conditions.ready !== false),
  );
  // Leave out a node that has only the new tasks of a staged release, because it could not limit their traffic share.
  const byNode = Map.groupBy(ready, ({ nodeName }) => nodeName);
  return new Set([...byNode].flatMap(([node, own]) => (node && withTraffic(own).length > 0 ? [node] : [])));
}

/**
 * Reads the pool of load balancer addresses from its ConfigMap. If the value is invalid, records an event and
 * returns an empty pool.
 */
function poolOf({
  cache,
  events,
}: Pick<ReconcileContext, 'cache' | 'events'>): BalancerAddresses | undefined {
  const record = cache(ConfigMap).get(keyOf({ metadata: poolRecord }));
  if (record?.data?.['addresses'] === undefined) return undefined;
  try {
    return parseBalancerAddresses(record.data['addresses']);
  } catch (error) {
    events.record(record, { type: 'Warning', reason: 'InvalidAddresses', message: (error as Error).message });
    return [];
  }
}

interface Refused {
  service: Service;
  message: string;
}

/**
 * Applies all changes to the Services, and continues after a failure. At the end, throws the first transient
 * error so that the reconcile is retried.
 *
 * Writes that the API server rejected are returned instead of thrown, because a rejection may be permanent.
 * Throwing it would keep the reconcile in retry backoff. The same reconcile checks node heartbeats, so those
 * checks would be delayed.
 */
async function writeAll(steps: readonly BalancerStep[], context: ReconcileContext): Promise<Refused[]> {
  const refused: Refused[] = [];
  const failures: unknown[] = [];
  for (const step of steps)
    await write(step, context).catch((error: unknown) => {
      if (!isApiRejection(error)) failures.push(error);
      // Report writes that the API server rejected, except for updates to the condition that says why a
      // Service has no address yet. Those are best effort, because an event gives users the same information.
      else if (step.type !== 'explain') refused.push({ service: step.service, message: messageOf(error) });
    });
  if (failures.length > 0) throw failures[0];
  return refused;
}

/**
 * Returns whether the node has renewed its Lease since the Lease was cached. If so, the node may be healthy
 * even though the cached Lease looks expired.
 */
async function hasRenewedLease(name: string, { cache, client }: ReconcileContext): Promise<boolean> {
  const key = { namespace: nodeLeaseNamespace, name };
  const lease = await client.get(Lease, key).catch(undefinedIfNotFound);
  return lease !== undefined && lease.spec.renewTime !== cache(Lease).get(key)?.spec.renewTime;
}

async function write(step: BalancerStep, context: ReconcileContext): Promise<void> {
  const { client, clock, events } = context;
  if (step.type === 'wait') return;
  const { service } = step;
  if (step.type === 'explain') {
    await client.updateStatus(Service, withPendingCondition(service, step.message, clock.now()));
    return;
  }
  if (step.type === 'release') {
    await client.updateStatus(Service, withoutLoadBalancerAddresses(service));
    return;
  }
  if (step.type === 'publish') {
    await client.updateStatus(Service, withNodeAddresses(service, step, clock.now()));
    const added = step.ports.length > allocatedPorts(service).length;
    const message = `reserved ${someNames(step.ports)} on the nodes' own addresses`;
    if (added) events.record(service, { type: 'Normal', reason: 'PortsAllocated', message });
    return;
  }
  const { addresses, node } = step;
  const before = service.metadata.annotations?.[announcingNodeAnnotation];
  if (before !== undefined && before !== node && (await hasRenewedLease(before, context))) return;
  await client.updateStatus(Service, withLoadBalancerAddresses(service, step, clock.now()));
  for (const address of addresses.filter((each) => !allocatedAddresses(service).includes(each)))
    events.record(service, {
      type: 'Normal',
      reason: 'IPAllocated',
      message: `allocated load balancer address ${address}`,
    });
  const all = addresses.join(' and ');
  const message = node ? `node ${node} announces ${all}` : notAnnouncedMessage(service, all);
  events.record(service, { type: node ? 'Normal' : 'Warning', reason: 'NodeAssigned', message });
}

function notAnnouncedMessage({ spec }: Service, address: string): string {
  return spec.externalTrafficPolicy === 'Local'
    ? `cannot announce ${address}: externalTrafficPolicy is Local, and no node on that subnet has a ready endpoint`
    : `cannot announce ${address}: no eligible node is on that subnet; configure your router to route it to the nodes`;
}
