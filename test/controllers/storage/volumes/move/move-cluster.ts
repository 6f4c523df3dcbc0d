/**
 * The API server, the controllers and the scheduler on a virtual clock, with three nodes whose agents the fixture
 * plays: it starts and ends tasks, and lets a sender succeed once it is told to finish.
 */
import { expect } from 'vitest';
import {
  Job,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Secret,
  Task,
  VolumeMove,
} from '../../../../../api/kinds/resources.ts';
import { holderOf } from '../../../../../api/kinds/storage/claim-hold.ts';
import { isMoveFinished } from '../../../../../api/kinds/storage/move-rules.ts';
import { localVolumeFinalizer, nodeOfVolume } from '../../../../../api/kinds/storage/volume-names.ts';
import { isServing, isTerminal } from '../../../../../api/kinds/tasks/task-phase.ts';
import { loadX509 } from '../../../../../api/meta/certificates/x509.ts';
import type { Client } from '../../../../../client/client.ts';
import { onClock } from '../../../../../cluster/testing/test-cluster.ts';
import { runControllers } from '../../../../../controllers/run-controllers.ts';
import { finishAnnotation } from '../../../../../controllers/storage/volumes/move/transfer.ts';
import { ignoringChanges } from '../../../../../controllers/toolkit/ignoring-changes.ts';
import { silentLogger } from '../../../../../lib/logger.ts';
import { Loop } from '../../../../../lib/loop.ts';
import { Scheduler } from '../../../../../scheduler/scheduler.ts';
import { type CommandLine, commandLine } from '../../../../cli/command-line.ts';

export const moveKey = { namespace: 'default', name: 'move' };
const controllers = ['job', 'claims', 'volumes', 'volume-moves', 'node-pools'];
const component = (name: string) => ({ name: `system:gantry-${name}`, groups: ['system:authenticated'] });

export class MoveCluster {
  readonly line: CommandLine;
  readonly client: Client;
  /** Whether senders report that little is left to copy. */
  isCopied = true;
  /** How senders end when they are told to finish. `Running` means that they do not. */
  senderEnd: Task['status']['phase'] = 'Succeeded';
  readonly #closers: (() => Promise<unknown>)[] = [];
  #stopControllers = async (): Promise<void> => {};

  private constructor(line: CommandLine) {
    this.line = line;
    this.client = line.cluster.client;
  }

  static async start(): Promise<MoveCluster> {
    // Virtual time would run far ahead while the controller loads this library.
    await loadX509();
    const world = new MoveCluster(await commandLine());
    const { clock, random, clientAs } = world.line.cluster;
    for (const name of ['n1', 'n2', 'n3']) {
      const labels = { 'kubernetes.io/hostname': name };
      await world.client.create(Node, { metadata: { name, labels } });
      const allocatable = { cpu: '4', memory: '8Gi', pods: '110', 'ephemeral-storage': '10Gi' };
      const conditions = [{ type: 'Ready', status: 'True' }];
      await world.setNode(name, { allocatable, capacity: allocatable, conditions, volumeDirectory: '/v' });
    }
    const client = clientAs(component('scheduler'));
    const scheduler = new Scheduler({ client, name: 'default-scheduler', clock, random });
    const abort = new AbortController();
    scheduler.watch();
    const leading = scheduler.lead(client, abort.signal);
    const agents = new Loop({
      name: 'agents',
      step: () => world.#playAgents(),
      intervalMs: 100,
      clock,
      logger: silentLogger,
    });
    agents.start();
    world.#closers.push(() => {
      abort.abort();
      return Promise.all([leading, scheduler.stop(), agents.stop()]);
    });
    await world.restartControllers();
    return world;
  }

  async stop(): Promise<void> {
    await this.#stopControllers();
    for (const close of this.#closers) await onClock(this.line.cluster.clock, close());
    await this.line.stop();
  }

  async restartControllers(wrap = (client: Client): Client => client): Promise<void> {
    await this.#stopControllers();
    const { clock, random, clientAs } = this.line.cluster;
    const abort = new AbortController();
    const work = runControllers({
      client: wrap(clientAs(component('controllers'))),
      component: 'controllers',
      logger: silentLogger,
      signal: abort.signal,
      clock,
      random,
      isChosen: (name) => controllers.includes(name),
    });
    this.#stopControllers = () => {
      abort.abort();
      return onClock(clock, work);
    };
  }

  controllersClient(): Client {
    return this.line.cluster.clientAs(component('controllers'));
  }

  until(condition: () => Promise<boolean>): Promise<unknown> {
    return this.line.cluster.until(condition, { limitMs: 60_000, stepMs: 100 });
  }

  async setNode(name: string, status: object): Promise<void> {
    await this.client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  async setTask({ metadata }: Task, status: object): Promise<void> {
    await this.client.patch(Task, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  /** Starts a service on n1 whose tasks mount the claims, which are created if they do not exist. */
  async run(name: string, claims: string[], { job = {}, task = {} } = {}): Promise<void> {
    const known = (await this.claims()).map(({ metadata }) => metadata.name);
    for (const claim of claims.filter((one) => !known.includes(one)))
      await this.client.create(PersistentVolumeClaim, {
        metadata: { namespace: 'default', name: claim },
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
      });
    const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
    const spec = { containers: [{ name: 'main', image: 'busybox' }], volumes, ...task };
    await this.line.gantry('cordon n2 n3');
    await this.client.create(Job, {
      metadata: { namespace: 'default', name },
      spec: { type: 'Service', template: { metadata: { labels: { app: name } }, spec }, ...job },
    });
    await this.until(async () => (await this.tasks()).some((one) => one.spec.job === name && isServing(one)));
    await this.line.gantry('uncordon n2 n3');
  }

  async startMove(nodeName?: string, claimName = 'data'): Promise<void> {
    await this.client.create(VolumeMove, { metadata: moveKey, spec: { claimName, nodeName } });
  }

  async status(): Promise<VolumeMove['status']> {
    return (await this.client.get(VolumeMove, moveKey)).status;
  }

  async ended(): Promise<VolumeMove['status']> {
    await this.until(async () => isMoveFinished(await this.client.get(VolumeMove, moveKey)));
    return this.status();
  }

  async tasks(namespace = 'default'): Promise<Task[]> {
    return (await this.client.list(Task, { namespace })).items;
  }

  async claims(): Promise<PersistentVolumeClaim[]> {
    return (await this.client.list(PersistentVolumeClaim)).items;
  }

  async volumes(): Promise<PersistentVolume[]> {
    return (await this.client.list(PersistentVolume)).items;
  }

  /** Waits until nothing of a move is left, and every claim and task is on the node. */
  async expectSettledOn(node: string): Promise<void> {
    const state = async () => {
      const [claims, volumes, tasks] = [await this.claims(), await this.volumes(), await this.tasks()];
      const secrets = await this.client.list(Secret, { namespace: 'kube-system' });
      return {
        leftOver: [...(await this.tasks('kube-system')), ...secrets.items].map(
          ({ metadata }) => metadata.name,
        ),
        spareVolumes: volumes.length - claims.length,
        claims: [...new Set(claims.map((claim) => holderOf(claim) ?? claim.status.phase))],
        nodes: [...new Set(volumes.map(nodeOfVolume))],
        serving: [...new Set(tasks.map((task) => isServing(task) && task.spec.nodeName))],
      };
    };
    const settled = { leftOver: [], spareVolumes: 0, claims: ['Bound'], nodes: [node], serving: [node] };
    await this.until(async () => JSON.stringify(await state()) === JSON.stringify(settled)).catch(() => {});
    expect(await state()).toEqual(settled);
  }

  async #playAgents(): Promise<void> {
    for (const task of (await this.client.list(Task)).items)
      if (task.spec.nodeName !== undefined) await ignoringChanges(() => this.#playTask(task));
    for (const { metadata } of await this.volumes()) {
      if (!metadata.deletionTimestamp || metadata.finalizers?.join() !== localVolumeFinalizer) continue;
      const body = { metadata: { finalizers: [] } };
      await this.client.patch(PersistentVolume, metadata, { type: 'merge', body });
    }
  }

  async #playTask(task: Task): Promise<void> {
    const { metadata, status } = task;
    if (metadata.deletionTimestamp)
      return this.controllersClient().delete(Task, metadata, { gracePeriodSeconds: 0 });
    if (isTerminal(status.phase)) return;
    const isReady = this.isCopied || !metadata.name.startsWith('move-sender');
    await this.setTask(task, {
      phase: metadata.annotations?.[finishAnnotation] ? this.senderEnd : 'Running',
      hostIP: '10.0.0.1',
      conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }],
    });
  }
}
