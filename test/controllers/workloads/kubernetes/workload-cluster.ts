/**
 * Runs the real API server with workload controllers. Simulated node agents run every pod whose image is not
 * broken.
 */

import { names } from '../../../../api/kinds/names.ts';
import { Node, resource, Task } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import type { ControllerDefinition } from '../../../../client/controller.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { garbageCollectors } from '../../../../controllers/deletion/garbage-collector/garbage-collector.ts';
import { targetNodeOf } from '../../../../controllers/workloads/job/node-fit.ts';
import { jobController } from '../../../../controllers/workloads/job/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

const namespace = 'default';
export const controllersUser = {
  name: 'system:gantry-controllers',
  groups: ['system:gantry', 'system:authenticated'],
};

/** Garbage collectors for the workload kinds and what they own. */
export function workloadCollectors(): ControllerDefinition[] {
  const { Deployment, ReplicaSet, StatefulSet, DaemonSet, BatchJob, ControllerRevision, Job } = names;
  const kinds = [Deployment, ReplicaSet, StatefulSet, DaemonSet, BatchJob, ControllerRevision, Job];
  return garbageCollectors([...kinds, names.Task, names.PersistentVolumeClaim].map((kind) => resource(kind)));
}

export class WorkloadCluster {
  readonly cluster: TestCluster;
  readonly runtime: ControllerRuntime;

  private constructor(cluster: TestCluster, runtime: ControllerRuntime) {
    this.cluster = cluster;
    this.runtime = runtime;
  }

  /** Starts a cluster with one node, n1, and with the job controller in addition to the given controllers. */
  static async start(...definitions: ControllerDefinition[]): Promise<WorkloadCluster> {
    const cluster = await testCluster();
    const { clock, random } = cluster;
    const client = cluster.clientAs(controllersUser);
    const runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
    for (const definition of [...definitions, jobController()]) runtime.add(definition);
    const started = new WorkloadCluster(cluster, runtime);
    await started.addNode('n1');
    const running = runtime.start();
    await cluster.until(() => runtime.hasSynced);
    await running;
    return started;
  }

  async stop(): Promise<void> {
    await this.runtime.stop({ graceMs: 0 });
    await this.cluster.stop();
  }

  async addNode(name: string): Promise<void> {
    await this.cluster.client.create(Node, { metadata: { name } });
    const allocatable = { cpu: '64', memory: '64Gi', pods: '110' };
    const conditions = [{ type: 'Ready', status: 'True' }];
    const body = { status: { capacity: allocatable, allocatable, conditions } };
    await this.cluster.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
  }

  async pods(): Promise<Task[]> {
    return (await this.cluster.client.list(Task, { namespace })).items;
  }

  /**
   * Simulates one step of the node agents: removes terminating pods, and makes new pods ready unless their
   * image is broken.
   */
  async runPods(): Promise<void> {
    const { client, clock } = this.cluster;
    for (const task of await this.pods()) {
      const { metadata, spec, status } = task;
      const { name } = metadata;
      if (metadata.deletionTimestamp !== undefined) await this.cluster.endTasks(name);
      else if (status.phase !== 'Running' && spec.containers[0]?.image !== 'broken') {
        const node = targetNodeOf(task) ?? 'n1';
        await client.commit({ mode: 'Incremental', binds: [{ namespace, name, node }] });
        const now = timestamp(clock.now());
        const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: now }];
        const body = { status: { phase: 'Running', conditions, startTime: now } };
        await client.patch(Task, { namespace, name }, { type: 'merge', body }, { subresource: 'status' });
      }
    }
  }
}
