/**
 * The gateway controller handles each Gateway that uses one of Gantry's GatewayClasses. It creates the
 * Gateway's proxies and its address, and updates the status of the Gateway and its routes. Each proxy
 * computes its own routing configuration (see ../ingress/proxy).
 */

import { isDeepStrictEqual } from 'node:util';
import { gatewayController as controllerName } from '../../../api/kinds/gateways/gateway-names.ts';
import { jobNameLabel, queueLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { ingressProxy } from '../../../api/kinds/networking/ingress-names.ts';
import {
  EndpointSlice,
  Gateway,
  GatewayClass,
  GRPCRoute,
  HTTPRoute,
  Job,
  Namespace,
  ReferenceGrant,
  type Resource,
  ResourceQuota,
  Secret,
  Service,
  ServiceAccount,
  Task,
  TCPRoute,
  TLSRoute,
} from '../../../api/kinds/resources.ts';
import { gatewayAnnotation, gatewayLabel } from '../../../api/kinds/services/gateway-proxies.ts';
import { pendingCondition } from '../../../api/kinds/services/load-balancer.ts';
import { allocatedPorts } from '../../../api/kinds/services/node-load-balancer.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import { whyNotRunning } from '../../../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { conditionOf, isConditionTrue } from '../../../api/meta/conditions.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import { controller, type ReconcileContext, type Result } from '../../../client/controller.ts';
import { byLabel } from '../../../client/object-cache.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { FairTurns } from '../../../lib/fair-turns.ts';
import { addToGroup } from '../../../lib/group-by.ts';
import { nextTurn } from '../../../lib/in-turns.ts';
import { ignoringChanges, isApiRejection } from '../../toolkit/ignoring-changes.ts';
import { labelIndex, labelKeysOf, possiblySelected } from '../../toolkit/label-index.ts';
import { changesListeningPorts, closedPortProblem } from '../ingress/closed-ports.ts';
import { ensureMetricsToken, metricsSecretKey } from '../ingress/metrics-token.ts';
import type { Problem } from '../ingress/routes.ts';
import { changedAnnotations } from '../ingress/summary.ts';
import { type GatewayClusterState, type Route, routesIn, servedGateways } from './cluster-state.ts';
import { decideGateway, type GatewayDecision, type RouteParentResult } from './decide-gateway.ts';
import { gatewayProxyIdentity, isProxy, jobFor, requestedAddress, serviceFor } from './proxies.ts';
import { classStatus, type GatewayReachability, gatewayStatus, parentStatus } from './statuses.ts';

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock'>;

/**
 * The controller uses this one reconcile key for all Gateways. They must be reconciled together, because a
 * route can attach to several of them.
 */
const allGatewaysKey = ['all'];
const isOurs = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === ingressProxy.namespace && metadata.labels?.[gatewayLabel] !== undefined;

export const gatewayController = (turns?: FairTurns) =>
  controller(Gateway)
    .when(() => false)
    .watches(Gateway, () => allGatewaysKey)
    .watches(GatewayClass, () => allGatewaysKey)
    .watches(HTTPRoute, () => allGatewaysKey)
    .watches(GRPCRoute, () => allGatewaysKey)
    .watches(TLSRoute, () => allGatewaysKey)
    .watches(TCPRoute, () => allGatewaysKey)
    .watches(ReferenceGrant, () => allGatewaysKey)
    .watches(Namespace, () => allGatewaysKey)
    .watches(Service, () => allGatewaysKey)
    // The empty slices of many new Services arrive one by one, and each would cause a pass over all Gateways.
    .watches(EndpointSlice, ({ endpoints }, { cache }) =>
      endpoints.length > 0 && cache(Gateway).size > 0 ? allGatewaysKey : [],
    )
    .watches(
      Secret,
      () => allGatewaysKey,
      ({ object }) => object.type === 'kubernetes.io/tls' || keyOf(object) === metricsSecretKey,
    )
    .watches(
      Job,
      () => allGatewaysKey,
      (change) =>
        isOurs(change.object) &&
        (change.type !== 'updated' ||
          [change.old, change.object].some(({ status }) => status.phase === 'Queued')),
    )
    .watches(
      Task,
      (_task, { cache }) => (cache(Gateway).size > 0 ? allGatewaysKey : []),
      (change) => isProxy(change.object) || changesListeningPorts(change),
    )
    .watches(ResourceQuota, (_quota, { cache }) =>
      cache(Gateway).list().some(lacksResources) ? allGatewaysKey : [],
    )
    .index(EndpointSlice, 'service-name', byLabel(serviceNameLabel))
    .index(Task, labelIndex, labelKeysOf)
    .options({ name: 'gateway', concurrency: 1, gatherMs: 100 })
    .reconcileKey((_key, context) => reconcileAll(context, turns));

const lacksResources = ({ status }: Gateway): boolean =>
  status.conditions?.some(({ reason }) => reason === 'NoResources') === true;

/**
 * How long to wait before retrying a write that the API server rejected. A timer is needed because the cause
 * can disappear without any watch event. For example, an admission webhook may start allowing the write.
 */
const rejectedRetryMs = 60_000;

async function reconcileAll(context: Context, turns: FairTurns | undefined): Promise<Result | undefined> {
  const { cache, clock } = context;
  const world = clusterStateOf(context);
  for (const each of world.classes)
    if (each.spec.controllerName === controllerName)
      await writeStatus(GatewayClass, each, { status: classStatus(each, clock.now()), context });
  const routes = new Map<string, Route[]>();
  for (const route of routesIn(world)) {
    const { metadata, spec } = route.object;
    const parents = spec.parentRefs?.map(
      ({ namespace = metadata.namespace, name }) => `${namespace}/${name}`,
    );
    for (const parent of new Set(parents)) addToGroup(routes, parent, route);
  }
  const decisions: GatewayDecision[] = [];
  for (const gateway of servedGateways(world)) {
    await (turns?.take(gateway.metadata.namespace ?? '') ?? nextTurn());
    decisions.push(decideGateway(gateway, world, routes.get(keyOf(gateway)) ?? []));
  }
  if (decisions.length > 0) await ensureMetricsToken(context);
  let isRefused = false;
  for (const decision of decisions) {
    const refusal = await ensureProxies(decision, context).catch((error: unknown): Problem => {
      if (!isApiRejection(error)) throw error;
      return { reason: 'NoResources', message: messageOf(error) };
    });
    isRefused ||= refusal !== undefined;
    const reach = { ...reachOf(decision, context), ...(refusal ? { problem: refusal } : {}) };
    await writeStatus(Gateway, decision.gateway, {
      status: gatewayStatus(decision, reach, clock.now()),
      context,
    });
    await summarize(decision, context);
  }
  await updateRouteStatuses(
    world,
    decisions.flatMap(({ verdicts }) => verdicts),
    context,
  );
  const wanted = new Set(decisions.map(({ gateway }) => keyOf(gateway)));
  for (const resource of [Service, Job] as Resource<KubeObject>[])
    for (const left of cache(resource).list(ingressProxy.namespace))
      if (isOurs(left) && !wanted.has(left.metadata.annotations?.[gatewayAnnotation] ?? ''))
        await remove(resource, left, context);
  return isRefused ? { requeueAfterMs: rejectedRetryMs } : undefined;
}

function clusterStateOf({ cache }: Context): GatewayClusterState {
  return {
    classes: cache(GatewayClass).list(),
    gateways: cache(Gateway).list(),
    httpRoutes: cache(HTTPRoute).list(),
    grpcRoutes: cache(GRPCRoute).list(),
    tlsRoutes: cache(TLSRoute).list(),
    tcpRoutes: cache(TCPRoute).list(),
    grants: cache(ReferenceGrant).list(),
    labels: (namespace) => cache(Namespace).get(namespace)?.metadata.labels ?? {},
    service: (key) => cache(Service).get(key),
    secret: (key) => cache(Secret).get(key),
    closedPort: (namespace, servers) =>
      closedPortProblem(servers, (name) => cache(Task).get({ namespace, name })),
    slices: (key) => {
      const [namespace, name = ''] = key.split('/');
      return cache(EndpointSlice)
        .by('service-name', name)
        .filter(({ metadata }) => metadata.namespace === namespace);
    },
  };
}

/**
 * Patches the object's status if it changed. A rejected write is ignored, so that it does not block other
 * objects.
 */
async function writeStatus<T extends KubeObject & { status: object }>(
  resource: Resource<T>,
  object: T,
  { status, context }: { status: T['status']; context: Context },
): Promise<void> {
  if (isDeepStrictEqual(JSON.parse(JSON.stringify(status)), object.status)) return;
  const { namespace, name, resourceVersion } = object.metadata;
  const place = namespace === undefined ? { name } : { namespace, name };
  const body = { metadata: { resourceVersion }, status };
  await ignoringChanges(() =>
    context.client.patch(resource, place, { type: 'merge', body }, { subresource: 'status' }),
  ).catch(ignoreRejection);
}

function ignoreRejection(error: unknown): void {
  if (!isApiRejection(error)) throw error;
}

/**
 * Updates the Gateway's summary annotations. This is a separate write because, as with custom resources, a
 * status update does not change annotations.
 */
async function summarize({ gateway, summary }: GatewayDecision, { client }: Context): Promise<void> {
  const annotations = changedAnnotations(gateway, summary);
  if (Object.keys(annotations).length === 0) return;
  const { namespace = '', name } = gateway.metadata;
  const body = { metadata: { annotations } };
  await ignoringChanges(() => client.patch(Gateway, { namespace, name }, { type: 'merge', body })).catch(
    ignoreRejection,
  );
}

async function remove(
  resource: Resource<KubeObject>,
  { metadata }: KubeObject,
  { client }: Context,
): Promise<void> {
  const { namespace = '', name } = metadata;
  if (!metadata.deletionTimestamp) await ignoringChanges(() => client.delete(resource, { namespace, name }));
}

/**
 * Updates `status.parents` of every route. Entries of other controllers are preserved, and Gantry's entries
 * for removed parentRefs are dropped.
 */
async function updateRouteStatuses(
  world: GatewayClusterState,
  verdicts: readonly RouteParentResult[],
  context: Context,
): Promise<void> {
  const nowMs = context.clock.now();
  const byRoute = Map.groupBy(verdicts, (verdict) => verdict.route.object);
  for (const { kind, object } of routesIn(world)) {
    const { parents } = object.status;
    const others = parents.filter((each) => each.controllerName !== controllerName);
    const ours = (byRoute.get(object) ?? []).map((verdict) => {
      const before = parents.find(
        (each) => each.controllerName === controllerName && isDeepStrictEqual(each.parentRef, verdict.parent),
      );
      const at = before ? parents.indexOf(before) : parents.length;
      return { at, entry: parentStatus(verdict, before, nowMs) };
    });
    // Preserve the existing order of the route's `status.parents`. If two Gateway controllers each imposed
    // their own order, they would overwrite each other's status updates forever.
    const all = [...others.map((entry) => ({ at: parents.indexOf(entry), entry })), ...ours]
      .sort((left, right) => left.at - right.at)
      .map(({ entry }) => entry);
    await writeStatus(resourceOf[kind], object, { status: { parents: all }, context });
  }
}

const resourceOf: Readonly<Record<Route['kind'], Resource<Route['object']>>> = {
  HTTPRoute,
  GRPCRoute,
  TLSRoute,
  TCPRoute,
};

const portsOf = ({ routes }: GatewayDecision): number[] =>
  [...(routes.ports?.keys() ?? [])].sort((left, right) => left - right);

async function ensureProxies(decision: GatewayDecision, { cache, client }: Context): Promise<undefined> {
  const { gateway } = decision;
  const ports = portsOf(decision);
  if (ports.length === 0) return;
  const ignoreAlreadyExists = (error: unknown): void => {
    if (!hasReason(error, 'AlreadyExists')) throw error;
  };
  const { name, namespace } = gatewayProxyIdentity(keyOf(gateway));
  const place = { namespace, name };
  const service = cache(Service).get(`${namespace}/${name}`);
  const wanted = serviceFor(gateway, ports);
  if (!service) await client.create(Service, wanted).catch(ignoreAlreadyExists);
  else if (isOurs(service) && !isUpToDate(service, wanted as Service)) {
    const { ports: list, ipFamilyPolicy, loadBalancerIP = null } = wanted.spec as Service['spec'];
    const body = { spec: { ports: list, ipFamilyPolicy, loadBalancerIP } };
    await ignoringChanges(() => client.patch(Service, place, { type: 'merge', body }));
  }
  // Create the Gateway's proxy job only after its Service has a load balancer address, or ports on the nodes. The
  // supply of both is limited, so this rule prevents users from starting unlimited proxies by creating Gateways.
  if (!hasAllocation(service) || cache(Job).get(`${namespace}/${name}`)) return;
  await client.create(ServiceAccount, { metadata: { ...ingressProxy } }).catch(ignoreAlreadyExists);
  const queue = cache(Namespace).get(gateway.metadata.namespace ?? '')?.metadata.labels?.[queueLabel];
  await client.create(Job, jobFor(gateway, queue)).catch(ignoreAlreadyExists);
}

const addressesOf = (service: Service | undefined): string[] =>
  (service?.status.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);

const hasAllocation = (service: Service | undefined): boolean =>
  addressesOf(service).length > 0 || allocatedPorts(service ?? {}).length > 0;

function isUpToDate({ spec }: Service, { spec: wanted }: Service): boolean {
  const numbersOf = ({ ports = [] }: Service['spec']): number[] => ports.map(({ port }) => port);
  return (
    isDeepStrictEqual(numbersOf(spec), numbersOf(wanted)) &&
    spec.loadBalancerIP === wanted.loadBalancerIP &&
    spec.ipFamilyPolicy === wanted.ipFamilyPolicy
  );
}

function reachOf(decision: GatewayDecision, { cache }: Context): GatewayReachability {
  if (portsOf(decision).length === 0) return { addresses: [] };
  const { name, namespace } = gatewayProxyIdentity(keyOf(decision.gateway));
  const service = cache(Service).get(`${namespace}/${name}`);
  const addresses = addressesOf(service);
  const pending = conditionOf(service?.status.conditions, pendingCondition)?.message;
  if (!hasAllocation(service)) {
    const requested = requestedAddress(decision.gateway);
    return {
      addresses,
      problem: requested
        ? {
            reason: 'AddressNotUsable',
            message: `address ${requested} is already in use, or is outside the load balancer address ranges`,
          }
        : {
            reason: 'AddressNotAssigned',
            message: `waiting for a load balancer address${pending ? `: ${pending}` : ' (configured with gantry server --load-balancer-addresses)'}`,
          },
    };
  }
  const tasks = possiblySelected(cache(Task), namespace, { [jobNameLabel]: name });
  if (tasks.some(({ status }) => isConditionTrue(status.conditions, 'Ready'))) {
    if (addresses.length > 0 && (pending === undefined || allocatedPorts(service ?? {}).length === 0))
      return { addresses };
    const message = pending ?? "waiting for the nodes to open the Gateway's ports";
    return { addresses, problem: { reason: 'AddressNotAssigned', message } };
  }
  const { phase, conditions = [] } = cache(Job).get(`${namespace}/${name}`)?.status ?? {};
  if (phase === 'Queued') {
    const why = conditions.find(({ type }) => type === 'Admitted')?.message ?? '';
    const message =
      `the Gateway's proxies are waiting for the namespace's Queue to admit them. ${why}`.trim();
    return { addresses, problem: { reason: 'NoResources', message } };
  }
  const why = tasks.flatMap(({ status }) => whyNotRunning(status) ?? [])[0];
  return {
    addresses,
    problem: {
      reason: 'Pending',
      message: `the Gateway's proxies are not running yet${why ? `: ${why}` : ''}`,
    },
  };
}
