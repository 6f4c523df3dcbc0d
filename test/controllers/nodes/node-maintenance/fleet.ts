/**
 * The real controllers and scheduler, under their own roles, on a test cluster. The fixture plays the node agents:
 * it records commands instead of running them. The maintenance benchmark uses it too.
 */

import { setMaxListeners } from 'node:events';
import { Job, Node, NodeMaintenance, Task } from '../../../../api/kinds/resources.ts';
import { isServing } from '../../../../api/kinds/tasks/task-phase.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import type { Client, Draft } from '../../../../client/client.ts';
import { Informer } from '../../../../client/informer.ts';
import { onClock, type TestCluster } from '../../../../cluster/testing/test-cluster.ts';
import { stepLabel } from '../../../../controllers/nodes/node-maintenance/host-tasks.ts';
import { runControllers } from '../../../../controllers/run-controllers.ts';
import { ignoringChanges } from '../../../../controllers/toolkit/ignoring-changes.ts';
import { sleep } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { Scheduler } from '../../../../scheduler/scheduler.ts';

const controllers = ['job', 'node-maintenance', 'node-health-check'];
const component = (name: string) => ({ name: `system:gantry-${name}`, groups: ['system:authenticated'] });
export const ready = (status = 'True') => ({ conditions: [{ type: 'Ready', status }] });

export class Fleet {
  readonly client: Client;
  readonly tasks: Informer<Task>;
  /** Every command that started, such as `update n1`. */
  readonly commands: string[] = [];
  /** How commands end, if not normally. After `lost`, the node does not return. */
  readonly outcomes = new Map<string, { exitCode: number; message: string } | 'lost'>();
  commandMs = (_node: string): number => 3000;
  startupMs = 1000;
  readonly #cluster: TestCluster;
  readonly #abort = new AbortController();
  readonly #scheduler: Scheduler;
  readonly #work: Promise<unknown>[] = [];
  #stopControllers = async (): Promise<void> => {};

  constructor(cluster: TestCluster) {
    const { clock, random } = cluster;
    const client = cluster.clientAs(component('scheduler'));
    this.#cluster = cluster;
    this.client = cluster.client;
    this.#scheduler = new Scheduler({ client, name: 'default-scheduler', clock, random });
    this.#scheduler.watch();
    this.#work.push(this.#scheduler.lead(client, this.#abort.signal));
    this.tasks = new Informer({ client: this.client, resource: Task, clock, random, logger: silentLogger });
    // Users cannot complete the deletion of a bound task.
    const remover = cluster.clientAs(component('controllers'));
    setMaxListeners(0, this.#abort.signal);
    const started = new Set<string | undefined>();
    this.tasks.onChange(({ type, object: task }) => {
      const { metadata, spec } = task;
      if (type === 'deleted' || !spec.nodeName) return;
      if (metadata.deletionTimestamp)
        this.#work.push(ignoringChanges(() => remover.delete(Task, metadata, { gracePeriodSeconds: 0 })));
      else if (!started.has(metadata.uid)) this.#work.push(ignoringChanges(() => this.#run(task)));
      started.add(metadata.uid);
    });
    this.tasks.start();
  }

  async stop(): Promise<void> {
    await this.#stopControllers();
    this.#abort.abort();
    await onClock(
      this.#cluster.clock,
      Promise.all([...this.#work, this.#scheduler.stop(), this.tasks.stop()]),
    );
  }

  async restartControllers(wrap = (client: Client): Client => client, others: string[] = []): Promise<void> {
    await this.#stopControllers();
    const { clock, random, clientAs } = this.#cluster;
    const abort = new AbortController();
    const work = runControllers({
      client: wrap(clientAs(component('controllers'))),
      component: 'controllers',
      logger: silentLogger,
      signal: abort.signal,
      clock,
      random,
      isChosen: (name) => [...controllers, ...others].includes(name),
    });
    this.#stopControllers = () => {
      abort.abort();
      return onClock(clock, work);
    };
  }

  until<T>(condition: () => T | Promise<T>, limitMs = 300_000): Promise<NonNullable<T>> {
    return this.#cluster.until(condition, { limitMs, stepMs: 250 });
  }

  async addNode(name: string, labels: Record<string, string> = {}): Promise<void> {
    await this.client.create(Node, {
      metadata: { name, labels: { 'kubernetes.io/hostname': name, ...labels } },
    });
    const allocatable = { cpu: '4', memory: '8Gi', pods: '110' };
    await this.setNode(name, {
      allocatable,
      capacity: allocatable,
      nodeInfo: { bootID: 'first' },
      ...ready(),
    });
  }

  async setNode(name: string, status: object): Promise<void> {
    await this.client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  async setTask({ metadata }: Task, status: object): Promise<void> {
    await this.client.patch(Task, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  async addService(
    name: string,
    { replicas = 1, cpu = '1', job = {}, task = {}, container = {} },
  ): Promise<void> {
    const containers = [{ name: 'main', image: 'app', resources: { requests: { cpu } }, ...container }];
    await this.client.create(Job, {
      metadata: { namespace: 'default', name },
      spec: { type: 'Service', replicas, template: { spec: { containers, ...task } }, ...job },
    });
    await this.until(() => this.serving(name) === replicas);
  }

  serving(job: string): number {
    return this.tasks.cache.list().filter((task) => task.spec.job === job && isServing(task)).length;
  }

  async maintain(spec: Draft<NodeMaintenance>['spec'] = {}, name = 'patch'): Promise<void> {
    await this.client.create(NodeMaintenance, {
      metadata: { name },
      spec: { update: { command: ['true'] }, ...spec },
    });
  }

  async cordoned(): Promise<string[]> {
    const { items } = await this.client.list(Node, { fieldSelector: 'spec.unschedulable=true' });
    return items.map(({ metadata }) => metadata.name);
  }

  async #run(task: Task): Promise<void> {
    const { clock } = this.#cluster;
    const node = task.spec.nodeName!;
    const step = task.metadata.labels?.[stepLabel];
    const inState = (state: object) => ({
      containerStatuses: [{ name: 'main', ready: !step, restartCount: 0, state }],
    });
    if (step) this.commands.push(`${step} ${node}`);
    await sleep(clock, step ? this.commandMs(node) : this.startupMs, this.#abort.signal);
    if (!step)
      return this.setTask(task, {
        phase: 'Running',
        ...ready(),
        ...inState({ running: { startedAt: timestamp(clock.now()) } }),
      });
    const outcome = this.outcomes.get(`${step} ${node}`);
    if (outcome === 'lost') return this.setNode(node, ready('Unknown'));
    const reboots = step === 'reboot' && !outcome;
    const end = outcome ?? { exitCode: reboots ? 143 : 0 };
    const [phase, reason] = end.exitCode === 0 ? ['Succeeded', 'Completed'] : ['Failed', 'Error'];
    await this.setTask(task, { phase, ...inState({ terminated: { ...end, reason } }) });
    if (!reboots) return;
    await sleep(clock, this.commandMs(node), this.#abort.signal);
    await this.setNode(node, { nodeInfo: { bootID: task.metadata.uid } });
  }
}
