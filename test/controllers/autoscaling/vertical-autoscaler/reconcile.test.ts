// @module-tag ci
/**
 * Tests the vertical autoscaler and the job controller against the real API server. The tests report task
 * usage themselves.
 */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { JobResources } from '../../../../api/kinds/autoscaling/job-sizing.ts';
import {
  Deployment,
  Event,
  HorizontalPodAutoscaler,
  Job,
  LimitRange,
  Node,
  Task,
} from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { applySizes } from '../../../../controllers/autoscaling/vertical-autoscaler/apply-sizes.ts';
import { verticalAutoscalerController } from '../../../../controllers/autoscaling/vertical-autoscaler/reconcile.ts';
import { deploymentController } from '../../../../controllers/workloads/deployment/reconcile.ts';
import { applyResize } from '../../../../controllers/workloads/job/resize-tasks.ts';
import type { Events } from '../../../../controllers/workloads/kubernetes/owner-events.ts';
import { replicaSetController } from '../../../../controllers/workloads/replica-set/reconcile.ts';
import { WorkloadCluster } from '../../workloads/kubernetes/workload-cluster.ts';

const metadata = { namespace: 'default', name: 'web' };

let own: WorkloadCluster;
beforeEach(async () => {
  own = await WorkloadCluster.start(
    verticalAutoscalerController(),
    deploymentController(),
    replicaSetController(),
  );
});
afterEach(() => own.stop());

const settled = () => own.cluster.settle([own.runtime]);
const job = () => own.cluster.client.get(Job, metadata);

/** Creates a service and waits until its tasks run. */
async function start(resources: JobResources | undefined, more: object = {}): Promise<void> {
  const asked = { requests: { cpu: '100m', memory: '256Mi' }, limits: { memory: '256Mi' } };
  const template = { spec: { containers: [{ name: 'main', image: 'busybox', resources: asked }] } };
  const spec = { type: 'Service', replicas: 2, template, ...(resources ? { resources } : {}), ...more };
  await own.cluster.client.create(Job, { metadata, spec: spec as never });
  await settled();
  await own.runPods();
  await settled();
}

async function use(cpu: string, memory: string, minutes = 3): Promise<void> {
  const amounts = { cpu, memory };
  const quantiles = { p50: amounts, p95: amounts, p99: amounts, peak: amounts };
  const { clock, client } = own.cluster;
  for (const { metadata: key } of await own.pods()) {
    const usage = { time: timestamp(clock.now()), windowSeconds: 300, ...quantiles };
    await client.patch(Task, key, { type: 'merge', body: { status: { usage } } }, { subresource: 'status' });
  }
  await clock.advance(minutes * 60_000);
  await settled();
}

const requests = async () => (await own.pods()).map(({ spec }) => spec.containers[0]?.resources.requests);

describe('the vertical autoscaler', () => {
  it('only recommends by default, and rarely writes while usage is steady', async () => {
    await start(undefined);
    await use('400m', '100Mi');
    const { status } = await job();
    expect(status.recommendation?.containers).toMatchObject([
      {
        name: 'main',
        target: { cpu: '465m', memory: '118Mi' },
        lowerBound: { cpu: '445m', memory: '113Mi' },
      },
    ]);
    expect(await requests()).toEqual([
      { cpu: '100m', memory: '256Mi' },
      { cpu: '100m', memory: '256Mi' },
    ]);
    expect(conditionOf(status.conditions, 'RightSized')).toBeUndefined();
    await use('400m', '100Mi', 12 * 60);
    // The bounds narrow over the hours, at a decreasing rate.
    const versions = new Set<string | undefined>();
    for (let hour = 0; hour < 3; hour++) {
      versions.add((await job()).metadata.resourceVersion);
      await use('400m', '100Mi', 60);
    }
    expect(versions.size).toBeLessThanOrEqual(2);
  });

  it('resizes running tasks in place and sizes new tasks on creation, without changing the template', async () => {
    await start({ mode: 'Auto', max: { cpu: '300m' } });
    const before = await job();
    await use('400m', '100Mi');
    const resized = { cpu: '300m', memory: '256Mi' };
    expect(await requests()).toEqual([resized, resized]);
    await own.cluster.client.patch(Job, metadata, { type: 'merge', body: { spec: { replicas: 3 } } });
    await settled();
    expect(await requests()).toEqual([resized, resized, resized]);
    const { spec, status } = await job();
    expect(spec.template).toEqual(before.spec.template);
    expect(status.templateHash).toBe(before.status.templateHash);
    expect(status).toMatchObject({
      updatedReplicas: 3,
      recommendation: { containers: [{ uncappedTarget: { cpu: '465m' } }] },
    });
    expect(conditionOf(status.conditions, 'RightSized')).toMatchObject({
      status: 'False',
      reason: 'OutOfBounds',
    });
  });

  it('records no resize of a task that was changed or deleted in the meantime', async () => {
    await start(undefined, { replicas: 3 });
    const { client } = own.cluster;
    const resizes = (await own.pods()).map((task) => {
      const spec = structuredClone(task.spec);
      spec.containers[0]!.resources.requests = { cpu: '200m', memory: '256Mi' };
      return { task, spec };
    });
    const [changed, deleted] = resizes.map(({ task }) => task.metadata);
    await client.patch(Task, changed!, { type: 'merge', body: { metadata: { labels: { new: 'label' } } } });
    await own.cluster.endTasks(deleted!.name);
    const messages: string[] = [];
    const events: Events = { record: (_object, { message }) => void messages.push(message) };
    for (const { task, spec } of resizes.slice(0, 2))
      await applyResize(await job(), { type: 'resize', task, change: { spec } }, { client, events });
    await applySizes(await job(), { resizes, waiting: [] }, { client, events });
    expect(messages).toEqual([expect.stringContaining('requests of 1 task ')]);
  });

  it('raises memory immediately after an OOM kill', async () => {
    await start({ mode: 'Auto' });
    const [task] = await own.pods();
    const ended = { exitCode: 137, reason: 'OOMKilled', finishedAt: timestamp(own.cluster.clock.now()) };
    const killed = { name: 'main', ready: false, restartCount: 1, lastState: { terminated: ended } };
    const body = { status: { containerStatuses: [killed] } };
    await own.cluster.client.patch(Task, task!.metadata, { type: 'merge', body }, { subresource: 'status' });
    await settled();
    const { resources } = (await own.pods())[0]!.spec.containers[0]!;
    expect(resources).toEqual({ requests: { cpu: '100m', memory: '419Mi' }, limits: { memory: '419Mi' } });
  });

  it('gives the retry of an OOM-killed batch task more memory', async () => {
    const limits = { cpu: '100m', memory: '256Mi' };
    const containers = [{ name: 'main', image: 'busybox', resources: { limits } }];
    const spec = { type: 'Batch', resources: { mode: 'Auto' }, template: { spec: { containers } } };
    await own.cluster.client.create(Job, { metadata, spec: spec as never });
    await settled();
    await own.runPods();
    const [task] = await own.pods();
    const finishedAt = timestamp(own.cluster.clock.now());
    const terminated = { exitCode: 137, reason: 'OOMKilled', finishedAt };
    const containerStatuses = [{ name: 'main', ready: false, restartCount: 0, state: { terminated } }];
    const body = { status: { phase: 'Failed', finishTime: finishedAt, containerStatuses } };
    await own.cluster.client.patch(Task, task!.metadata, { type: 'merge', body }, { subresource: 'status' });
    await own.cluster.until(async () => (await own.pods()).length === 2);
    await settled();
    expect((await own.pods()).at(-1)?.spec.containers[0]?.resources.limits?.['memory']).toBe('419Mi');
  });

  it("does not change a resource that the job's spec.scale uses", async () => {
    await start({ mode: 'Auto' }, { scale: { max: 5, cpu: '60%' } });
    await use('400m', '300Mi');
    expect((await job()).status.recommendation?.scaledBy).toEqual(['cpu']);
    expect((await requests())[0]).toEqual({ cpu: '100m', memory: '362Mi' });
  });

  it('does not change a resource whose utilization an HPA targets', async () => {
    await start({ mode: 'Auto' });
    const target = { type: 'Utilization', averageUtilization: 60 };
    const spec = {
      scaleTargetRef: { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'web' },
      maxReplicas: 9,
      metrics: [{ type: 'Resource', resource: { name: 'cpu', target } }],
    };
    await own.cluster.client.create(HorizontalPodAutoscaler, { metadata, spec: spec as never });
    await use('400m', '300Mi');
    expect(await requests()).toEqual([
      { cpu: '100m', memory: '362Mi' },
      { cpu: '100m', memory: '362Mi' },
    ]);
    expect((await job()).status.recommendation?.scaledBy).toEqual(['cpu']);
  });

  it('clears its recommendation when the mode is Off', async () => {
    await start({ mode: 'Recommend' });
    await use('400m', '100Mi');
    expect(conditionOf((await job()).status.conditions, 'RecommendationProvided')?.reason).toBe(
      'LittleEvidence',
    );
    await own.cluster.client.patch(Job, metadata, {
      type: 'merge',
      body: { spec: { resources: { mode: 'Off' } } },
    });
    await settled();
    const { status } = await job();
    expect(status.recommendation).toBeUndefined();
    expect(conditionOf(status.conditions, 'RecommendationProvided')).toBeUndefined();
  });

  it('moves a task that cannot grow on its node, if a replacement can start first', async () => {
    await start({ mode: 'Auto' }, { update: { maxSurge: 1 } });
    const { client } = own.cluster;
    const status = { allocatable: { cpu: '500m', memory: '64Gi', pods: '110' } };
    await client.patch(Node, { name: 'n1' }, { type: 'merge', body: { status } }, { subresource: 'status' });
    await own.addNode('n2');
    await use('400m', '100Mi');
    const waits = conditionOf((await job()).status.conditions, 'RightSized');
    expect(waits).toMatchObject({ status: 'False', reason: 'WaitingForRoom' });
    await own.cluster.clock.advance(6 * 60_000);
    await settled();
    expect((await own.pods()).filter((task) => conditionOf(task.status.conditions, 'Leaving'))).toHaveLength(
      1,
    );
  });

  it('resizes the pods of an annotated Deployment, and reports an invalid annotation', async () => {
    const { client } = own.cluster;
    const labels = { app: 'web' };
    const container = {
      name: 'main',
      image: 'busybox',
      resources: { requests: { cpu: '100m', memory: '64Mi' } },
    };
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [container] } },
    };
    const annotate = (text: string) => ({ annotations: { 'gantry.dev/resources': text } });
    await client.create(Deployment, {
      metadata: { ...metadata, ...annotate('{"mode":"Auto"') },
      spec: spec as never,
    });
    await settled();
    await own.runPods();
    await use('400m', '100Mi');
    expect(await requests()).toEqual([{ cpu: '100m', memory: '64Mi' }]);
    const { items } = await client.list(Event, { namespace: 'default' });
    expect(items.find(({ reason }) => reason === 'InvalidResources')?.involvedObject?.name).toBe('web');
    const body = { metadata: annotate('{"mode":"Auto","max":{"cpu":"200m"}}') };
    await client.patch(Deployment, metadata, { type: 'merge', body });
    await use('400m', '100Mi');
    expect(await requests()).toEqual([{ cpu: '200m', memory: '118Mi' }]);
  });

  it('requests no more than the default limit of a LimitRange, so that new tasks can be created', async () => {
    const limits = [{ type: 'Container', default: { cpu: '250m' } }];
    await own.cluster.client.create(LimitRange, { metadata, spec: { limits } });
    await start({ mode: 'Auto' });
    await use('400m', '500Mi');
    expect((await requests())[0]).toEqual({ cpu: '250m', memory: '589Mi' });
  });

  it("stays within the namespace's LimitRange", async () => {
    const { client } = own.cluster;
    const limits = [{ type: 'Container', min: { memory: '48Mi' }, max: { cpu: '250m' } }];
    await client.create(LimitRange, { metadata, spec: { limits } });
    await start({ mode: 'Auto' });
    await use('400m', '500Mi');
    expect((await requests())[0]).toEqual({ cpu: '250m', memory: '589Mi' });
  });
});
