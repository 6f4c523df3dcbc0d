// @module-tag ci
/**
 * A differential test. It runs seeded random sequences of operations on a workload, once with Gantry's
 * controllers and once with the real kube-controller-manager, and compares the two after every step.
 *
 * Gantry's side has a virtual clock, so the test knows when its controllers are done. It then waits for
 * Kubernetes to reach the same state. GANTRY_SEEDS selects other sequences, such as `0-999` or `17,42`.
 */
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseRanges } from '../../../../api/kinds/jobs/index-ranges.ts';
import { settle } from '../../../../client/testing/until.ts';
import { statusHoldMs } from '../../../../controllers/toolkit/progress-limiter.ts';
import { batchJobController } from '../../../../controllers/workloads/batch-job/reconcile.ts';
import { daemonSetController } from '../../../../controllers/workloads/daemon-set/reconcile.ts';
import { deploymentController } from '../../../../controllers/workloads/deployment/reconcile.ts';
import { replicaSetController } from '../../../../controllers/workloads/replica-set/reconcile.ts';
import { statefulSetController } from '../../../../controllers/workloads/stateful-set/reconcile.ts';
import { sleep, systemClock } from '../../../../lib/clock.ts';
import { patience } from '../../../kit/eventually.ts';
import { needs, program } from '../../../kit/prerequisites.ts';
import { ControlPlane } from '../../control-plane.ts';
import {
  controllersUser,
  WorkloadCluster,
  workloadCollectors,
} from '../../workloads/kubernetes/workload-cluster.ts';
import { startControllerManager } from '../controller-manager.ts';
import { scalesDownAmongEquals } from './differences.ts';
import { type Operation, sequenceOf } from './sequence.ts';
import { Side } from './side.ts';
import { eventsOf, imageOf, isReady, type Loose } from './snapshot.ts';

/** By default, the first ten sequences, and those that once showed a difference. */
const seeds = [...parseRanges(process.env['GANTRY_SEEDS'] ?? '0-9,288,374', Number.POSITIVE_INFINITY)];
const timeoutMs = Number(process.env['GANTRY_STEP_TIMEOUT_MS'] ?? patience.timeout);

describe('random sequences of operations', needs(program('kube-controller-manager')), () => {
  const planes = new Map<boolean, { plane: ControlPlane; stopManager: () => Promise<void> }>();
  beforeAll(async () => {
    for (const hasGate of new Set(seeds.map(needsFeatureGate))) {
      const plane = await ControlPlane.start();
      const stopManager = await startControllerManager(plane, [
        '--controllers=deployment,replicaset,statefulset,daemonset,job,garbagecollector',
        `--feature-gates=MaxUnavailableStatefulSet=${hasGate}`,
      ]);
      planes.set(hasGate, { plane, stopManager });
    }
  });
  afterAll(async () => {
    for (const { plane, stopManager } of planes.values()) {
      await stopManager();
      await plane.stop();
    }
  });

  it.concurrent.each(seeds.map((seed) => [seed, sequenceOf(seed).kind] as const))(
    'sequence %i leaves a %s as in Kubernetes',
    async (seed) => {
      const gantry = await WorkloadCluster.start(
        deploymentController(),
        replicaSetController(),
        statefulSetController(),
        daemonSetController(),
        batchJobController(),
        ...workloadCollectors(),
      );
      try {
        await compare(seed, gantry, planes.get(needsFeatureGate(seed))!.plane);
      } finally {
        await gantry.stop();
      }
    },
    600_000,
  );
});

/** Kubernetes honours a StatefulSet's maxUnavailable only with a feature gate, which changes other updates too. */
function needsFeatureGate(seed: number): boolean {
  const { kind, spec } = sequenceOf(seed);
  return kind === 'StatefulSet' && JSON.stringify(spec).includes('"maxUnavailable":2');
}

async function compare(
  seed: number,
  { cluster, runtime }: WorkloadCluster,
  plane: ControlPlane,
): Promise<void> {
  const { kind, spec, operations } = sequenceOf(seed);
  const namespace = `s${seed}`;
  const { client, clock } = cluster;
  const ours = new Side({ client, system: cluster.clientAs(controllersUser), clock, namespace, kind });
  const system = plane.controllersClient();
  const theirs = new Side({ client: plane.client, system, clock: systemClock, namespace, kind });
  const log = [`${kind} ${JSON.stringify(spec)}`];
  const surges = kind === 'DaemonSet' && JSON.stringify(spec).includes('maxSurge');
  const orderedKind = kind === 'Deployment' ? 'ReplicaSet' : surges ? 'Pod' : undefined;
  let state: string[] = [];
  const theirPods = new Set<string>();

  const readTheirs = async (): Promise<string[]> => {
    await theirs.resyncAfterTaint();
    return theirs.snapshot();
  };
  const step = async (what: string, act: (side: Side) => Promise<unknown>): Promise<boolean> => {
    const before = state;
    await act(ours);
    // Progress passes through two controllers, and each holds it back.
    await settle(clock, [runtime], { quietMs: 1000 + 2 * statusHoldMs, stepMs: 50 });
    state = await ours.snapshot();
    // Kubernetes may have passed through the previous state on its way to another one.
    if (what !== 'create') expect(before, log.join('\n')).toEqual(await waitFor(before, readTheirs));
    await act(theirs);
    const found = await waitFor(state, readTheirs);
    for (const { metadata } of await theirs.list('Pod')) theirPods.add(metadata.name);
    const change = [
      ...before.filter((line) => !state.includes(line)).map((line) => `    - ${line}`),
      ...state.filter((line) => !before.includes(line)).map((line) => `    + ${line}`),
    ];
    log.push(what, ...change);
    expect(state, log.join('\n')).toEqual(found);
    return !isDeepStrictEqual(before, state);
  };
  const perform = (operation: Exclude<Operation, { type: 'run' }>) =>
    step(JSON.stringify(operation), async (side) => {
      if (side === theirs && orderedKind) await passCreationSecond(theirs, orderedKind);
      await side.perform(operation);
    });

  const run = async (): Promise<void> => {
    while ((await perform({ type: 'stopPods' })) || (await perform({ type: 'startPods' })));
  };
  /** Kubernetes picks the next node of a DaemonSet's rolling update at random, so the candidates must be alike. */
  const makeNodesAlike = async (): Promise<void> => {
    if (surges) await perform({ type: 'stopPods' });
    const serving = (await ours.list('Pod')).filter(
      (pod) => isReady(pod) && pod.metadata.labels.app === 'web' && !pod.metadata.deletionTimestamp,
    );
    if (new Set(serving.map(imageOf)).size > 1) await run();
  };
  const rollsOverNodes = kind === 'DaemonSet' && !JSON.stringify(spec).includes('OnDelete');

  try {
    await step('create', (side) => side.create(spec));
    for (const operation of operations) {
      if (rollsOverNodes && ['update', 'undo'].includes(operation.type)) await makeNodesAlike();
      if (kind === 'ReplicaSet' && (await scalesDownAmongEquals(ours, operation))) continue;
      await (operation.type === 'run' ? run() : perform(operation));
      if (operation.type === 'loseNode') await step('remove the node', (side) => side.removeLostNode());
    }
    // Gantry records more events, for example those of a Deployment's pods on the Deployment itself.
    const events = await eventsOf(client, namespace);
    // Depending on timing, Kubernetes creates a pod and deletes it again within one step.
    const isLasting = ({ reason, message }: Loose) =>
      reason !== 'SuccessfulDelete' || message.split(' ').some((word: string) => theirPods.has(word));
    const expected = await eventsOf(
      plane.client,
      namespace,
      (one) => one.type === 'Normal' && isLasting(one),
    );
    expect(events, log.join('\n')).toEqual(expect.arrayContaining(expected));
    expect(events.filter((line) => line.startsWith('Warning') && !line.includes('BackoffLimit'))).toEqual([]);
  } finally {
    await theirs.destroy();
  }
}

/** Polls until `read` returns `wanted` or the timeout expires, and returns the last result. */
async function waitFor(wanted: string[], read: () => Promise<string[]>): Promise<string[]> {
  const startMs = systemClock.monotonicMs();
  for (;;) {
    const found = await read();
    const waitedMs = systemClock.monotonicMs() - startMs;
    if (isDeepStrictEqual(found, wanted) || waitedMs > timeoutMs) return found;
    await sleep(systemClock, Math.min(500, 30 + waitedMs / 3));
  }
}

/** Kubernetes orders objects that were created in the same second by their generated names. Avoid that tie. */
async function passCreationSecond(side: Side, kind: 'ReplicaSet' | 'Pod'): Promise<void> {
  const times = (await side.list(kind)).map(({ metadata }) => Date.parse(metadata.creationTimestamp));
  await sleep(systemClock, Math.max(0, Math.max(0, ...times) + 1000 - systemClock.now()));
}
