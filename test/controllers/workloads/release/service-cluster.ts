/** Runs one service, as a Gantry Job or as a Deployment, with the real controllers and the CLI on a virtual clock. */
import { Deployment, EndpointSlice, Job, type Resource, Task } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import type { KubeObject } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { endpointsController } from '../../../../controllers/networking/endpoints/reconcile.ts';
import { queueController } from '../../../../controllers/scheduling/queue/reconcile.ts';
import { deploymentController } from '../../../../controllers/workloads/deployment/reconcile.ts';
import { jobController } from '../../../../controllers/workloads/job/reconcile.ts';
import { releaseController } from '../../../../controllers/workloads/release/reconcile.ts';
import { replicaSetController } from '../../../../controllers/workloads/replica-set/reconcile.ts';
import { addressRanges } from '../../../../lib/address-guard.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { createSimulatedNodes } from '../../../../nodeagent/simulated/simulated-nodes.ts';
import { type CommandLine, commandLine } from '../../../cli/command-line.ts';
import { controllersUser } from '../kubernetes/workload-cluster.ts';

export const key = { namespace: 'default', name: 'web' };
export const kinds = ['job', 'deploy'] as const;

/** Fields of a job, which a Deployment has as annotations. */
interface Features {
  release?: object;
  resize?: string;
  surplus?: object;
  /** Only for a job. */
  canary?: number;
  autoRevert?: boolean;
}

export class ServiceCluster {
  readonly line: CommandLine;
  readonly client: Client;
  readonly resource: Resource<KubeObject>;
  /** Whether the controllers are killed after each of their writes. */
  crashes = false;
  /** Whether new tasks are bound to the node. */
  schedules = true;
  /** Decides whether a running task is ready. One that is not has crashed. */
  isReady: (task: Task) => boolean = () => true;
  #addresses = 0;
  #writes = 0;
  #runtime: ControllerRuntime | undefined;

  private constructor(line: CommandLine, kind: string) {
    this.line = line;
    this.client = line.cluster.client;
    this.resource = kind === 'job' ? Job : Deployment;
  }

  static async start(kind: (typeof kinds)[number]): Promise<ServiceCluster> {
    const cluster = new ServiceCluster(await commandLine(), kind);
    await createSimulatedNodes(cluster.client, 1);
    await cluster.#restart();
    return cluster;
  }

  async stop(): Promise<void> {
    await this.#runtime?.stop({ graceMs: 0 });
    await this.line.stop();
  }

  /** Returns the manifest of a service with four replicas, by default of the image v1. */
  manifest(features: Features, container = {}): { metadata: KubeObject['metadata']; spec: object } {
    const { surplus, ...update } = features;
    const limits = { maxSurge: 1, maxUnavailable: 0 };
    const spec = { replicas: 4, template: templateOf(container) };
    if (this.resource === Job)
      return { metadata: key, spec: { ...spec, type: 'Service', surplus, update: { ...limits, ...update } } };
    const annotations = Object.fromEntries(
      Object.entries(features).map(([name, value]) => [
        `gantry.dev/${name}`,
        typeof value === 'string' ? value : JSON.stringify(value),
      ]),
    );
    return {
      metadata: { ...key, annotations },
      spec: { ...spec, selector: { matchLabels: { app: 'web' } }, strategy: { rollingUpdate: limits } },
    };
  }

  async deploy(features: Features): Promise<void> {
    await this.client.create(this.resource, this.manifest(features));
    await this.until(async () => (await this.client.list(Job)).items[0]?.status.stableTemplate);
  }

  patch(spec: object): Promise<unknown> {
    return this.client.patch(this.resource, key, { type: 'merge', body: { spec } });
  }

  setContainer(container: object): Promise<unknown> {
    return this.patch({ template: templateOf(container) });
  }

  async tasks(): Promise<Task[]> {
    return (await this.client.list(Task, { namespace: key.namespace })).items;
  }

  async slices(): Promise<EndpointSlice[]> {
    return (await this.client.list(EndpointSlice, { namespace: key.namespace })).items;
  }

  /** Lets time pass, and acts as the node agent, until the condition holds. */
  async until(condition: () => Promise<unknown>, stepMs = 250): Promise<void> {
    const { cluster } = this.line;
    const step = async (): Promise<unknown> => {
      if (this.crashes && this.#writes > 0) await this.#restart();
      for (const task of await this.tasks()) await this.#run(task);
      return condition();
    };
    await cluster.until(step, { stepMs, limitMs: 2400 * stepMs });
  }

  async #run(task: Task): Promise<void> {
    const { metadata, spec, status } = task;
    const { name, deletionTimestamp, generation } = metadata;
    if (deletionTimestamp) return this.line.cluster.endTasks(name);
    if (spec.containers[0]?.image === 'unplaceable') return this.#refuse(task);
    const isReady = this.isReady(task);
    const isReported =
      status.observedGeneration === generation && isConditionTrue(status.conditions, 'Ready') === isReady;
    if (isReported || spec.containers[0]?.image === 'broken') return;
    if (!spec.nodeName && !this.schedules) return;
    if (!spec.nodeName)
      await this.client.commit({ mode: 'Incremental', binds: [{ ...key, name, node: 'sim-1' }] });
    const body = {
      status: {
        phase: 'Running',
        observedGeneration: generation,
        hostIP: status.hostIP ?? `10.1.${++this.#addresses >> 8}.${this.#addresses & 255}`,
        conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }],
        containerStatuses: [{ name: 'main', ready: isReady, restartCount: Number(!isReady), state: {} }],
      },
    };
    await this.client.patch(Task, metadata, { type: 'merge', body }, { subresource: 'status' });
  }

  /** Acts as a scheduler that finds no node for the task. */
  async #refuse({ metadata, status }: Task): Promise<void> {
    if (status.pending) return;
    const pending = {
      reason: 'Unschedulable',
      message: 'no node matches',
      since: metadata.creationTimestamp,
    };
    await this.client.patch(
      Task,
      metadata,
      { type: 'merge', body: { status: { pending } } },
      { subresource: 'status' },
    );
  }

  async #restart(): Promise<void> {
    const { cluster } = this.line;
    await this.#runtime?.stop({ graceMs: 0 });
    this.#writes = 0;
    const { clock, random } = cluster;
    const runtime = new ControllerRuntime({
      logger: silentLogger,
      client: this.#crashingClient(),
      clock,
      random,
      component: 'test',
    });
    runtime
      .add(jobController())
      .add(deploymentController())
      .add(replicaSetController())
      .add(queueController)
      .add(endpointsController());
    runtime.add(releaseController({ allowed: addressRanges('127.0.0.1/32') }));
    const started = runtime.start();
    await cluster.until(() => runtime.hasSynced);
    await started;
    this.#runtime = runtime;
  }

  #crashingClient(): Client {
    const writes = ['create', 'update', 'updateStatus', 'patch', 'delete', 'transact'];
    return new Proxy(this.line.cluster.clientAs(controllersUser), {
      get: (target, method: keyof Client) => {
        const member = target[method] as (...args: unknown[]) => unknown;
        if (typeof member !== 'function') return member;
        return (...args: unknown[]) =>
          this.crashes &&
          writes.includes(method) &&
          (args[0] as { kind?: string }).kind !== 'Event' &&
          this.#writes++ > 0
            ? Promise.reject(new ApiError('ServiceUnavailable', 'the process was killed'))
            : member.apply(target, args);
      },
    });
  }
}

function templateOf(container: object): object {
  const resources = { requests: { cpu: '100m' } };
  return {
    metadata: { labels: { app: 'web' } },
    spec: { containers: [{ name: 'main', image: 'v1', resources, ...container }] },
  };
}
