/**
 * All controllers together, for one term of leadership, ended with `signal`. When custom kinds come or go they all
 * start again: the garbage collector must know every kind there is. The caches stay, for the next start and the next term.
 */
import { builtinResources, CustomResourceDefinition } from '../api/kinds/resources.ts';
import type { Client } from '../client/client.ts';
import type { ControllerDefinition } from '../client/controller.ts';
import { ControllerRuntime } from '../client/runtime.ts';
import type { SharedInformers } from '../client/shared-informers.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import { LinkedAbort } from '../lib/linked-abort.ts';
import type { Logger } from '../lib/logger.ts';
import { Loop } from '../lib/loop.ts';
import { type Random, systemRandom } from '../lib/random.ts';
import { alarmDeliveryController, type DeliveryOptions } from './alerts/delivery/reconcile.ts';
import { cronAlarmController, jobAlarmController, probeAlarmController } from './alerts/reconcile.ts';
import { batchJobController } from './batch-job/reconcile.ts';
import { certificateApprover } from './certificate-signer/approver.ts';
import type { Signing } from './certificate-signer/authority.ts';
import { certificateSigner } from './certificate-signer/reconcile.ts';
import type { CertificateOptions } from './certificates/obtain.ts';
import { certificatesController } from './certificates/reconcile.ts';
import type { Choice } from './chosen.ts';
import { batchCronJobController, cronJobController } from './cron-job/reconcile.ts';
import { customResources, identityOf } from './custom-resources.ts';
import { daemonSetController } from './daemon-set/reconcile.ts';
import { deploymentController } from './deployment/reconcile.ts';
import { replicaSetController, replicationControllerController } from './deployment/replica-set.ts';
import { disruptionController } from './disruption/reconcile.ts';
import { endpointsController, jobEndpointsController } from './endpoints/reconcile.ts';
import { garbageCollectors } from './garbage-collector/garbage-collector.ts';
import { gatewayController } from './gateway/reconcile.ts';
import { jobSizeController } from './horizontal-autoscaler/job-size.ts';
import { autoscalerController } from './horizontal-autoscaler/reconcile.ts';
import { wakingController } from './horizontal-autoscaler/waking.ts';
import { canaryTrafficController } from './ingress/canary-traffic.ts';
import { ingressController } from './ingress/reconcile.ts';
import { jobController } from './job/reconcile.ts';
import type { AddressPool } from './load-balancer/address-pool.ts';
import { loadBalancerController } from './load-balancer/reconcile.ts';
import { namespaceController } from './namespace/namespace.ts';
import { networkPeersController, sharedNetworkNotices } from './network-policy/reconcile.ts';
import type { ClusterRange } from './node-ipam/cluster-range.ts';
import { nodeIpamController } from './node-ipam/reconcile.ts';
import { NodeLifecycle } from './node-lifecycle/node-lifecycle.ts';
import type { EvictionRates } from './node-lifecycle/zones.ts';
import { ProviderCalls } from './node-pool/provider/calls.ts';
import { nodePoolController } from './node-pool/reconcile.ts';
import { probeController } from './probe/reconcile.ts';
import { queueController } from './queue/reconcile.ts';
import { reservationController } from './reservation/reconcile.ts';
import { type RootCertificates, rootCertificatesController } from './root-certificates/root-certificates.ts';
import { serviceAccountController } from './service-account/service-account.ts';
import { statefulSetController } from './stateful-set/reconcile.ts';
import { taintEvictionController } from './taint-eviction/reconcile.ts';
import { tokenCleaner } from './token-cleaner/reconcile.ts';
import { rightSizeController } from './vertical-autoscaler/reconcile.ts';
import { claimController, volumeController } from './volumes/reconcile.ts';
import { workflowController } from './workflow/reconcile.ts';

const garbageCollectorName = 'garbage-collector';
const nodeLifecycleName = 'node-lifecycle';

type Settings = Pick<
  RunOptions,
  'certificateAuthority' | 'certificates' | 'signing' | 'clusterRanges' | 'alarms' | 'loadBalancerPool'
>;

const controllers = (
  { certificateAuthority, certificates, signing, clusterRanges, alarms, loadBalancerPool }: Settings = {},
  calls?: ProviderCalls,
): ControllerDefinition[] => [
  jobController(),
  cronJobController,
  batchJobController,
  batchCronJobController,
  deploymentController(),
  replicaSetController(),
  replicationControllerController(),
  statefulSetController(),
  daemonSetController(),
  workflowController,
  queueController,
  reservationController,
  endpointsController,
  jobEndpointsController,
  ingressController(),
  gatewayController(),
  certificatesController(certificates),
  canaryTrafficController,
  namespaceController,
  disruptionController,
  serviceAccountController,
  rootCertificatesController(certificateAuthority),
  certificateApprover,
  tokenCleaner,
  certificateSigner(signing),
  taintEvictionController(),
  claimController,
  volumeController,
  autoscalerController(),
  jobSizeController(),
  wakingController,
  rightSizeController(),
  nodePoolController(calls),
  nodeIpamController(clusterRanges),
  jobAlarmController,
  cronAlarmController,
  probeAlarmController,
  alarmDeliveryController(alarms),
  networkPeersController,
  sharedNetworkNotices(),
  loadBalancerController(loadBalancerPool),
  probeController({ allowed: alarms?.allowed }),
];

/** By which one is chosen. */
export const controllerNames = [
  ...controllers().map(({ name }) => name),
  garbageCollectorName,
  nodeLifecycleName,
];

export interface RunOptions {
  client: Client;
  /** Default: caches that end with the term. */
  shared?: SharedInformers;
  /** Who speaks in events. */
  component: string;
  logger: Logger;
  signal: AbortSignal;
  clock?: Clock;
  random?: Random;
  evictionRates?: EvictionRates;
  /** PEM of who signed the API server's certificate, for every namespace to know. */
  certificateAuthority?: RootCertificates | undefined;
  /** For hosts whose certificates come by themselves. */
  certificates?: CertificateOptions;
  /** Signs certificates that were approved; absent: nobody does here. */
  signing?: Signing | undefined;
  /** For tasks that have addresses of their own. */
  clusterRanges?: readonly ClusterRange[];
  /** For services of type LoadBalancer, where the cluster's record says none. */
  loadBalancerPool?: AddressPool | undefined;
  /** By name; default: all. */
  isChosen?: Choice;
  /** What those who are told of trouble may be. */
  alarms?: DeliveryOptions;
  /** Directory of the programs that node pools may name; absent: none are run. */
  machineProviders?: string | undefined;
}

/** Resolves when `signal` has aborted and nothing runs any more. */
export async function runControllers(options: RunOptions): Promise<void> {
  const { clock, random, logger, signal, machineProviders: directory } = options;
  // What is being fetched goes on when kinds change.
  const calls = new ProviderCalls({ directory, signal });
  const lives = new Loop({
    name: 'controllers',
    step: (ended) => runUntilKindsChange(options, { calls, ended }),
    intervalMs: 0,
    backoff: { baseMs: 100, maxMs: 2_000 },
    ...(clock ? { clock } : {}),
    ...(random ? { random } : {}),
    logger,
  });
  await new Promise<void>((resolve) => {
    if (signal.aborted) return resolve();
    signal.addEventListener('abort', () => resolve(), { once: true });
    lives.start();
  });
  await lives.stop();
}

/** Resolves when the custom kinds are others than at the start, or `ended` has aborted. */
async function runUntilKindsChange(
  options: RunOptions,
  { calls, ended }: { calls: ProviderCalls; ended: AbortSignal },
): Promise<void> {
  const { client, component, logger, shared, clock = systemClock, random = systemRandom } = options;
  const custom = customResources((await client.list(CustomResourceDefinition, { signal: ended })).items);
  await shared?.keepOnly([...builtinResources, ...custom]);
  const runtime = new ControllerRuntime({
    client,
    component,
    logger,
    clock,
    random,
    ...(shared ? { shared } : {}),
  });
  const { isChosen = () => true } = options;
  const collectors = garbageCollectors([...builtinResources, ...custom]);
  const wanted = [
    ...controllers(options, calls).filter(({ name }) => isChosen(name)),
    ...(isChosen(garbageCollectorName) ? collectors : []),
  ];
  for (const definition of wanted) runtime.add(definition);
  const life = new LinkedAbort(ended);
  const definitions = runtime.informer(CustomResourceDefinition);
  const checkKinds = (): void => {
    const served = customResources(definitions.cache.list());
    if (definitions.hasSynced && identityOf(served) !== identityOf(custom)) life.abort();
  };
  definitions.onChange(checkKinds);
  definitions.whenSynced().then(checkKinds);
  await runWithNodes(runtime, options, life.signal);
  life.release();
}

async function runWithNodes(
  runtime: ControllerRuntime,
  options: RunOptions,
  signal: AbortSignal,
): Promise<void> {
  const { client, logger, clock = systemClock, isChosen = () => true } = options;
  if (!isChosen(nodeLifecycleName)) return runtime.run(signal);
  const nodes = new NodeLifecycle({
    client,
    informers: runtime,
    events: runtime.events,
    clock,
    logger,
    ...(options.evictionRates ? { rates: options.evictionRates } : {}),
  });
  const stopNodes = (): void => void nodes.stop();
  signal.addEventListener('abort', stopNodes, { once: true });
  nodes.start().catch((error: unknown) => logger.error({ err: error }, 'node lifecycle did not start'));
  await runtime.run(signal);
  await nodes.stop();
}
