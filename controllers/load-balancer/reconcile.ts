/**
 * The load balancer controller: gives services of type LoadBalancer an address of the cluster's pool, and says which node
 * answers for it. It looks at all of them together, as they share the pool, and while nodes answer, once a second at these.
 *
 * That no two services ever have one address is seen to by the transaction that writes it (api/server/writes/claims.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import { nodeLeaseNamespace } from '../../api/kinds/names.ts';
import { ConfigMap, EndpointSlice, Lease, Node, Service } from '../../api/kinds/resources.ts';
import {
  allottedAddresses,
  answeringNodeAnnotation,
  balanced,
  explained,
  pendingCondition,
  poolRecord,
  released,
} from '../../api/kinds/services/load-balancer.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { type Caches, controller, type ReconcileContext, type Result } from '../../client/controller.ts';
import { byLabel } from '../../client/object-cache.ts';
import { messageOf } from '../../lib/errors.ts';
import { isRefusal } from '../ignoring-changes.ts';
import { type AddressPool, parsePool } from './address-pool.ts';
import { type BalancerStep, decideBalancing, decideExplanations } from './decide.ts';
import { HeardNodes } from './heard-nodes.ts';

/** All services are one piece of work. */
const everything = 'all';
const lookMs = 1_000;

/** `given`: what the flag says, where no record does. */
export const loadBalancerController = (given?: AddressPool) => {
  const nodes = new HeardNodes();
  /** What was said last of services that wait, by uid: not to say it with every look. */
  const told = new Map<string, string>();
  const toEverything = () => [everything];
  return controller(Service)
    .when(() => false)
    .watches(Service, toEverything, (change) =>
      [change.object, change.type === 'updated' ? change.old : undefined].some(isBalanced),
    )
    .watches(EndpointSlice, (slice, caches) => (isBalanced(serviceOf(slice, caches)) ? [everything] : []))
    .watches(
      Node,
      toEverything,
      (change) =>
        change.type !== 'updated' || !isDeepStrictEqual(nodeFacts(change.old), nodeFacts(change.object)),
    )
    .watches(ConfigMap, toEverything, ({ object }) => keyOf(object) === keyOf({ metadata: poolRecord }))
    .index(EndpointSlice, 'service-name', byLabel(serviceNameLabel))
    .reads(Lease)
    .options({ name: 'load-balancer', concurrency: 1, gatherMs: 20 })
    .reconcileKey(async (_key, context): Promise<Result | undefined> => {
      const services = context.cache(Service).list().filter(isBalanced);
      if (services.length === 0) return undefined;
      const all = context.cache(Node).list();
      const heard = nodes.look(
        all,
        (name) => context.cache(Lease).get({ namespace: nodeLeaseNamespace, name }),
        context.clock.monotonicMs(),
      );
      const steps = decideBalancing({
        services,
        pool: poolOf(context) ?? given,
        nodes: heard,
        nodeAddresses: all.flatMap(({ status }) => (status.addresses ?? []).map(({ address }) => address)),
        endpointNodes: (service) => endpointNodes(service, context),
      });
      const refused = await writeAll([...steps, ...decideExplanations(services, steps)], context);
      const problems = [...steps.filter((step) => step.type === 'wait'), ...refused];
      for (const uid of told.keys())
        if (!problems.some(({ service }) => service.metadata.uid === uid)) told.delete(uid);
      for (const { service, message } of problems) {
        const { uid = '' } = service.metadata;
        if (told.get(uid) === message) continue;
        told.set(uid, message);
        context.events.record(service, { type: 'Warning', reason: 'AllocationFailed', message });
      }
      return { requeueAfterMs: lookMs };
    });
};

/** Or it was, and its status still says so. */
function isBalanced(service: Service | undefined): boolean {
  if (!service) return false;
  const isPending = isConditionTrue(service.status.conditions, pendingCondition);
  return service.spec.type === 'LoadBalancer' || allottedAddresses(service).length > 0 || isPending;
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
  return new Set(ready.flatMap(({ nodeName }) => nodeName ?? []));
}

/** What the cluster's own record says; one that is no list of addresses counts as none, and an event says so. */
function poolOf({ cache, events }: Pick<ReconcileContext, 'cache' | 'events'>): AddressPool | undefined {
  const record = cache(ConfigMap).get(keyOf({ metadata: poolRecord }));
  if (record?.data?.['addresses'] === undefined) return undefined;
  try {
    return parsePool(record.data['addresses']);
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
 * One that fails keeps no other from its address; it is tried again. Gives those that the API refuses: it may go on doing so, and
 * nodes are to be looked at as often as before.
 */
async function writeAll(steps: readonly BalancerStep[], context: ReconcileContext): Promise<Refused[]> {
  const refused: Refused[] = [];
  const failures: unknown[] = [];
  for (const step of steps)
    await write(step, context).catch((error: unknown) => {
      if (!isRefusal(error)) failures.push(error);
      // An event says why it waits all the same.
      else if (step.type !== 'explain') refused.push({ service: step.service, message: messageOf(error) });
    });
  if (failures.length > 0) throw failures[0];
  return refused;
}

/** Whether the node has renewed its lease since this cache heard of it: then it may be the cache that is deaf. */
async function hasSpoken(name: string, { cache, client }: ReconcileContext): Promise<boolean> {
  const key = { namespace: nodeLeaseNamespace, name };
  try {
    const { spec } = await client.get(Lease, key);
    return spec.renewTime !== cache(Lease).get(key)?.spec.renewTime;
  } catch (error) {
    if (hasReason(error, 'NotFound')) return false;
    throw error;
  }
}

async function write(step: BalancerStep, context: ReconcileContext): Promise<void> {
  const { client, clock, events } = context;
  if (step.type === 'wait') return;
  const { service } = step;
  if (step.type === 'explain') {
    await client.updateStatus(Service, explained(service, step.message, clock.now()));
    return;
  }
  if (step.type === 'release') {
    await client.updateStatus(Service, released(service));
    return;
  }
  const { addresses, node } = step;
  const before = service.metadata.annotations?.[answeringNodeAnnotation];
  if (before !== undefined && before !== node && (await hasSpoken(before, context))) return;
  await client.updateStatus(Service, balanced(service, { addresses, node }, clock.now()));
  for (const address of addresses.filter((each) => !allottedAddresses(service).includes(each)))
    events.record(service, { type: 'Normal', reason: 'IPAllocated', message: `its address is ${address}` });
  const all = addresses.join(' and ');
  const message = node ? `node ${node} answers for ${all}` : whyNobodyAnswers(service, all);
  events.record(service, { type: node ? 'Normal' : 'Warning', reason: 'NodeAssigned', message });
}

function whyNobodyAnswers({ spec }: Service, address: string): string {
  return spec.externalTrafficPolicy === 'Local'
    ? `no node on the link of ${address} has a ready endpoint, as externalTrafficPolicy Local wants it`
    : `no node that could answer for ${address} is on its link: route it to the nodes`;
}
