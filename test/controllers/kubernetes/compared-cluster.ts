/**
 * A cluster whose workloads are managed either by Gantry's controllers or by the real
 * kube-controller-manager. The API server, the scheduler and everything else are Gantry's in both cases.
 */
import { Node } from '../../../api/kinds/resources.ts';
import { openMemoryStore } from '../../../api/store/memory-store.ts';
import type { Client } from '../../../client/client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { Scheduler } from '../../../scheduler/scheduler.ts';
import { ControlPlane } from '../control-plane.ts';
import { simulatedAgents } from './agents.ts';
import { startControllerManager } from './controller-manager.ts';
import { usageOf } from './usage.ts';

export type ControllerImplementation = 'gantry' | 'kubernetes';

/** Maps the name of each of Gantry's workload controllers to the name of its Kubernetes counterpart. */
const workloadControllerNames: Record<string, string> = {
  deployment: 'deployment',
  'replica-set': 'replicaset',
  'stateful-set': 'statefulset',
  'daemon-set': 'daemonset',
  'replication-controller': 'replicationcontroller',
  'batch-job': 'job',
  'batch-cron-job': 'cronjob',
  disruption: 'disruption',
  autoscaler: 'horizontalpodautoscaling',
  'garbage-collector': 'garbagecollector',
};

/** The same mapping for the controllers that detect unreachable nodes and evict their pods. */
const nodeControllerNames: Record<string, string> = {
  'node-lifecycle': 'node-lifecycle-controller',
  'taint-eviction': 'taint-eviction-controller',
};
/**
 * The lease renewal interval in clusters that lose nodes. Other clusters use long leases and never renew
 * them.
 */
const renewMs = 1000;
export const unreachableAfterSeconds = 10;

export class ComparedCluster {
  readonly client: Client;
  readonly #plane: ControlPlane;
  readonly #abort = new AbortController();
  readonly #ended: Promise<unknown>[] = [];
  #stopManager: (() => Promise<void>) | undefined;
  readonly #silent = new Set<string>();

  private constructor(plane: ControlPlane) {
    this.#plane = plane;
    this.client = plane.client;
  }

  /**
   * Starts a cluster. With `losesNodes`, nodes have short leases that are renewed until `silence` is called.
   */
  static async start(
    keeper: ControllerImplementation,
    { losesNodes = false } = {},
  ): Promise<ComparedCluster> {
    let client: Client | undefined;
    const nodeClient = usageOf(() => client);
    const cluster = new ComparedCluster(await ControlPlane.start(openMemoryStore(), { nodeClient }));
    client = cluster.client;
    await cluster.#start(keeper, losesNodes);
    return cluster;
  }

  async stop(): Promise<void> {
    await this.#stopManager?.();
    this.#abort.abort();
    await Promise.all(this.#ended);
    await this.#plane.stop();
  }

  /** Makes a node unreachable: it stops renewing its lease and reporting its pods. */
  silence(node: string): void {
    this.#silent.add(node);
  }

  unsilence(node: string): void {
    this.#silent.delete(node);
  }

  async #addNode(name: string, losesNodes: boolean): Promise<void> {
    await this.#plane.addNode(name, { leaseDurationSeconds: losesNodes ? unreachableAfterSeconds : 3600 });
    const addresses = [{ type: 'InternalIP', address: name }];
    // All scenarios share the nodes and leave their pods running, so the nodes need a high pod capacity.
    const room = { pods: '1000' };
    const body = {
      status: {
        addresses,
        capacity: room,
        allocatable: room,
        daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
      },
    };
    await this.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
  }

  async #start(keeper: ControllerImplementation, losesNodes: boolean): Promise<void> {
    const { signal } = this.#abort;
    const nodes = ['n1', 'n2', 'n3'];
    for (const name of nodes) await this.#addNode(name, losesNodes);
    if (losesNodes) this.#ended.push(this.#renew(nodes, signal));
    const scheduler = new Scheduler({ client: this.client, name: 'default-scheduler' });
    scheduler.watch();
    const client = this.#plane.controllersClient();
    const runtime = new ControllerRuntime({ client, component: 'agents', logger: silentLogger }).add(
      simulatedAgents((node) => this.#silent.has(node)),
    );
    this.#ended.push(
      scheduler.lead(this.client, signal).then(() => scheduler.stop()),
      runtime.run(signal),
    );
    if (keeper === 'gantry') return this.#plane.startControllers();
    const theirs = { ...workloadControllerNames, ...(losesNodes ? nodeControllerNames : {}) };
    this.#plane.startControllers(undefined, { isChosen: (name) => !(name in theirs) });
    this.#stopManager = await startControllerManager(this.#plane, [
      `--controllers=${Object.values(theirs).join(',')}`,
      `--node-monitor-grace-period=${unreachableAfterSeconds}s`,
      '--node-monitor-period=1s',
    ]);
  }

  async #renew(nodes: readonly string[], signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const name of nodes) if (!this.#silent.has(name)) await this.#plane.renewLease(name);
      await sleep(systemClock, renewMs);
    }
  }
}
