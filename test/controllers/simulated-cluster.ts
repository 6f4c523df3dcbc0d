/** An API server on a virtual clock whose tasks run on a simulated node, for tests of controllers above the job. */
import { Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { type ControllerDefinition, controller } from '../../client/controller.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';
import { silentLogger } from '../../lib/logger.ts';
import { createSimulatedNodes, simulatedTasks } from '../../nodeagent/simulated/simulated-nodes.ts';

const controllersUser = {
  name: 'system:gantry-controllers',
  groups: ['system:gantry', 'system:authenticated'],
};

export class SimulatedCluster {
  readonly api: TestCluster;
  /** Every task that was ever created, by UID. */
  readonly created = new Map<string, Task>();
  /** Chooses the tasks that fail instead of running. */
  fails: (task: Task) => boolean = () => false;
  #nodes: ControllerRuntime | undefined;
  #controllers: ControllerRuntime | undefined;

  private constructor(api: TestCluster) {
    this.api = api;
  }

  static async start(): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(await testCluster());
    await createSimulatedNodes(cluster.api.client, 1);
    cluster.#nodes = await cluster.#run([cluster.#scheduler(), simulatedTasks], cluster.api.client);
    return cluster;
  }

  get controllersClient(): Client {
    return this.api.clientAs(controllersUser);
  }

  /** Kills the controllers, if they run, and starts these. */
  async runControllers(controllers: ControllerDefinition[], client = this.controllersClient): Promise<void> {
    await this.#controllers?.stop({ graceMs: 0 });
    this.#controllers = await this.#run(controllers, client);
  }

  async stop(): Promise<void> {
    await this.#controllers?.stop({ graceMs: 0 });
    await this.#nodes?.stop({ graceMs: 0 });
    await this.api.stop();
  }

  #scheduler(): ControllerDefinition {
    return controller(Task)
      .options({ name: 'scheduler' })
      .reconcile(async (task, { client }) => {
        const { namespace = '', name, uid = '' } = task.metadata;
        if (task.spec.nodeName !== undefined || task.status.phase !== 'Pending') return undefined;
        this.created.set(uid, task);
        if (this.fails(task)) await client.updateStatus(Task, { ...task, status: { phase: 'Failed' } });
        else await client.commit({ mode: 'Incremental', binds: [{ namespace, name, node: 'sim-1' }] });
        return undefined;
      });
  }

  async #run(controllers: ControllerDefinition[], client: Client): Promise<ControllerRuntime> {
    const { clock, random } = this.api;
    const runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
    for (const each of controllers) runtime.add(each);
    const started = runtime.start();
    await this.api.until(() => runtime.hasSynced);
    await started;
    return runtime;
  }
}
