// @module-tag ci
/**
 * Compares how Gantry's controllers and Kubernetes' controllers handle workloads on an unreachable node.
 * Requires kube-controller-manager.
 */

import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Namespace, Node } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { eventually, patience } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { ComparedCluster } from './compared-cluster.ts';
import { endStateOf } from './end-state.ts';
import { type Scenario, Stage, template } from './scenario.ts';

const lost = 'n3';
const selector = { matchLabels: { app: 'web' } };
/** Returns a pod template that tolerates an unreachable or not-ready node for the given number of seconds. */
const toleratingTemplate = (tolerationSeconds: number) => {
  const { metadata, spec } = template('runs');
  const toleration = { operator: 'Exists', effect: 'NoExecute', tolerationSeconds };
  const tolerations = ['unreachable', 'not-ready'].map((what) => ({
    key: `node.kubernetes.io/${what}`,
    ...toleration,
  }));
  return { metadata, spec: { ...spec, tolerations } };
};

interface LossScenario extends Scenario {
  /** Waits for the expected state after the node is lost. */
  after: (stage: Stage) => Promise<unknown>;
  /** Makes Kubernetes recompute a status that it may have left stale. Gantry gets no such help. */
  resync?: (stage: Stage) => Promise<unknown>;
}

const scenarios: readonly LossScenario[] = [
  {
    name: 'a Deployment replaces its pods on other nodes when their toleration expires',
    run: async (stage) => {
      await stage.create('Deployment', 'web', {
        spec: { replicas: 2, selector, template: toleratingTemplate(1) },
      });
      await stage.until('Deployment', 'web', { availableReplicas: 2 });
    },
    after: async (stage) => {
      await eventually('two pods run elsewhere', async () => {
        const pods = (await stage.pods()) as unknown as { spec: { nodeName?: string } }[];
        return (
          pods.filter(({ spec: { nodeName } }) => nodeName !== undefined && nodeName !== lost).length === 2
        );
      });
      await stage.until('Deployment', 'web', { availableReplicas: 2, updatedReplicas: 2 });
    },
  },
  {
    name: 'a Deployment whose pods have a long toleration waits',
    run: async (stage) => {
      await stage.create('Deployment', 'web', {
        spec: { replicas: 2, selector, template: toleratingTemplate(3600) },
      });
      await stage.until('Deployment', 'web', { availableReplicas: 2 });
    },
    after: (stage) => stage.until('Deployment', 'web', { availableReplicas: 0, unavailableReplicas: 2 }),
  },
  {
    name: 'a StatefulSet waits for the node',
    differs: 'its pod is Unknown here, and counts as one of its revision; there it is being deleted',
    run: async (stage) => {
      const spec = { replicas: 1, serviceName: 'web', selector, template: toleratingTemplate(1) };
      await stage.create('StatefulSet', 'web', { spec });
      await stage.until('StatefulSet', 'web', { availableReplicas: 1 });
    },
    after: (stage) => stage.until('StatefulSet', 'web', { availableReplicas: 0 }),
  },
  {
    name: 'a DaemonSet leaves its pod there',
    run: async (stage) => {
      await stage.create('DaemonSet', 'web', { spec: { selector, template: template('runs') } });
      await stage.until('DaemonSet', 'web', { numberAvailable: 3 });
    },
    after: (stage) => stage.until('DaemonSet', 'web', { numberAvailable: 2 }),
    // Kubernetes taints the node and marks its pods concurrently, and ignores a NoSchedule taint that comes last.
    resync: (stage) => stage.patch('DaemonSet', 'web', { metadata: { labels: { resync: randomUUID() } } }),
  },
];

describe('when a node is lost', needs(program('kube-controller-manager')), () => {
  let clusters: [gantry: ComparedCluster, kubernetes: ComparedCluster];
  const everywhere = (act: (cluster: ComparedCluster) => Promise<unknown>) => Promise.all(clusters.map(act));
  const cordon = (unschedulable: boolean) =>
    everywhere(async ({ client }) => {
      for (const name of ['n1', 'n2'])
        await client.patch(Node, { name }, { type: 'merge', body: { spec: { unschedulable } } });
    });

  beforeAll(async () => {
    clusters = await Promise.all([
      ComparedCluster.start('gantry', { losesNodes: true }),
      ComparedCluster.start('kubernetes', { losesNodes: true }),
    ]);
    await cordon(true);
    await everywhere(({ client }) =>
      Promise.all(
        scenarios.map(async ({ run }, at) => {
          await client.create(Namespace, { metadata: { name: `s${at}` } });
          await run(new Stage(client, `s${at}`));
        }),
      ),
    );
    await cordon(false);
    for (const cluster of clusters) cluster.silence(lost);
    await everywhere(({ client }) =>
      eventually(`${lost} is missed`, async () => {
        const { status } = await client.get(Node, { name: lost });
        return conditionOf(status.conditions, 'Ready')?.status === 'Unknown';
      }),
    );
  });
  afterAll(() => Promise.all(clusters.map((cluster) => cluster.stop())));

  it.concurrent.each(scenarios.map((scenario, at) => [scenario.name, scenario, `s${at}`] as const))(
    '%s',
    async (_name, { after, resync, differs }, namespace) => {
      await everywhere(({ client }) => after(new Stage(client, namespace)));
      if (differs !== undefined) return;
      await vi.waitFor(
        async () => {
          await resync?.(new Stage(clusters[1].client, namespace));
          // Compare only the workloads. In Gantry, a pod on an unreachable node is Unknown and remains until
          // its node reports on it.
          const states = clusters.map(async ({ client }) => (await endStateOf(client, namespace)).workloads);
          const [ours, theirs] = await Promise.all(states);
          expect(ours, JSON.stringify({ ours, theirs })).toEqual(theirs);
        },
        { ...patience, interval: 250 },
      );
    },
  );
});
