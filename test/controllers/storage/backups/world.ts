/**
 * Runs the backup and volume controllers and the CLI against the real API server, on a virtual clock. A
 * simulated agent ends the data tasks with the messages of the restic scripts, which test/e2e/backups runs.
 */

import { hasEnded } from '../../../../api/kinds/backups/backup-names.ts';
import {
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Task,
  VolumeBackup,
} from '../../../../api/kinds/resources.ts';
import { heldByAnnotation } from '../../../../api/kinds/storage/claim-hold.ts';
import { localVolume } from '../../../../api/kinds/storage/local-volume.ts';
import { isTerminal } from '../../../../api/kinds/tasks/task-phase.ts';
import { type Condition, conditionOf } from '../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { channel } from '../../../../api/meta/streams/stream-channels.ts';
import type { Client } from '../../../../client/client.ts';
import { type ControllerDefinition, controller } from '../../../../client/controller.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import type { TestClusterOptions } from '../../../../cluster/testing/test-cluster.ts';
import type { AlertMessage } from '../../../../controllers/monitoring/alerts/delivery/message.ts';
import { alertDeliveryController } from '../../../../controllers/monitoring/alerts/delivery/reconcile.ts';
import { backupConfirmationController } from '../../../../controllers/storage/backups/confirmation/reconcile.ts';
import type { OpenStream } from '../../../../controllers/storage/backups/hooks.ts';
import { backupController } from '../../../../controllers/storage/backups/reconcile.ts';
import { listingBounds } from '../../../../controllers/storage/backups/restic-scripts.ts';
import { purposeOf, purposes } from '../../../../controllers/storage/backups/restic-tasks.ts';
import { restoreController } from '../../../../controllers/storage/backups/restore/reconcile.ts';
import { backupAlertController } from '../../../../controllers/storage/backups/schedule/alerts.ts';
import { backupScheduleController } from '../../../../controllers/storage/backups/schedule/reconcile.ts';
import { targetUseController } from '../../../../controllers/storage/backups/target/last-use.ts';
import { backupTargetController } from '../../../../controllers/storage/backups/target/reconcile.ts';
import { fillTaskController } from '../../../../controllers/storage/volumes/populate/fill.ts';
import { populateController } from '../../../../controllers/storage/volumes/populate/reconcile.ts';
import { claimController, volumeController } from '../../../../controllers/storage/volumes/reconcile.ts';
import { aborted } from '../../../../lib/linked-abort.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { type CommandLine, commandLine } from '../../../cli/command-line.ts';

const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };

export interface Snapshot {
  time: string;
  hostname: string;
  tags: string[];
}

export const namespace = 'shop';
export const hooks = { before: ['freeze'], after: ['thaw'] };

export class BackupWorld {
  /** The data tasks that have started, in order. */
  readonly started: Task[] = [];
  /** The hooks that have run and the purposes of the data tasks that have started, in order. */
  readonly steps: string[] = [];
  /**
   * By purpose or program: `hang`, or the message with which it fails. The others succeed. With `silent`, a data task
   * succeeds without a termination message. With `interrupted`, a stop of the cluster ends the next one.
   */
  readonly faults = new Map<string, string>();
  /** What the target holds, by `DIRECTORY/CLAIM`. Each snapshot takes 1Mi. */
  readonly repositories = new Map<string, Snapshot[]>();
  /** The sizes that the next backup finds. */
  sizes = { files: 3 << 20, restored: 3 << 20 };
  /** The alerts that a receiver has got. */
  readonly messages: AlertMessage[] = [];
  readonly line: CommandLine;
  readonly client: Client;
  #runtime: ControllerRuntime | undefined;
  #agent: ControllerRuntime | undefined;

  private constructor(line: CommandLine) {
    this.line = line;
    this.client = line.cluster.client;
  }

  /** Starts with the nodes n1 and n2, a ready target, and the claim `data` on n1. */
  static async start(options: TestClusterOptions = {}): Promise<BackupWorld> {
    const world = new BackupWorld(await commandLine(options));
    await world.client.create(Namespace, { metadata: { name: namespace } });
    for (const name of ['n1', 'n2']) await world.addNode(name);
    const agent = controller(Task).reconcile((task) => world.#runAgent(task));
    world.#agent = await world.#run(world.client, [agent]);
    await world.startControllers();
    await world.gantry('volume backup-target /mnt/backups');
    await world.addClaim('data');
    world.steps.length = 0;
    return world;
  }

  async startControllers(wrap: (client: Client) => Client = (client) => client): Promise<void> {
    await this.#runtime?.stop({ graceMs: 0 });
    this.#runtime = await this.#run(wrap(this.line.cluster.clientAs(controllers)), [
      backupTargetController,
      targetUseController,
      backupController(this.#openStream),
      backupConfirmationController,
      backupScheduleController,
      backupAlertController,
      alertDeliveryController({ send: async (_receiver, message) => void this.messages.push(message) }),
      restoreController,
      claimController,
      volumeController,
      populateController(),
      fillTaskController,
    ]);
  }

  async stop(): Promise<void> {
    for (const runtime of [this.#runtime, this.#agent]) await runtime?.stop({ graceMs: 0 });
    await this.line.stop();
  }

  gantry(words: string, ...rest: string[]): ReturnType<CommandLine['gantry']> {
    return this.line.gantry([...words.split(' '), ...rest, '-n', namespace]);
  }

  until<T>(condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    return this.line.cluster.until(condition, { stepMs: 50 });
  }

  /** Advances the clock, and then lets the controllers finish what became due. */
  async pass(ms = 0): Promise<void> {
    await this.line.cluster.clock.advance(ms);
    await this.line.cluster.settle([this.#runtime!, this.#agent!]);
  }

  async addNode(name: string): Promise<void> {
    await this.client.create(Node, { metadata: { name, labels: { 'kubernetes.io/hostname': name } } });
    const allocatable = { cpu: '8', memory: '16Gi', pods: '110', 'ephemeral-storage': '100Gi' };
    const conditions = [{ type: 'Ready', status: 'True' }];
    const status = { capacity: allocatable, allocatable, conditions, volumeDirectory: '/volumes' };
    await this.client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  async addClaim(name: string, { node = 'n1', within = namespace } = {}): Promise<void> {
    const claim = await this.client.create(PersistentVolumeClaim, {
      metadata: { name, namespace: within },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    const volume = localVolume(claim, { reclaimPolicy: 'Delete' }, { node, directory: '/volumes' });
    await this.client.create(PersistentVolume, volume);
    await this.until(
      async () => (await this.client.get(PersistentVolumeClaim, claim.metadata)).status.phase === 'Bound',
    );
  }

  /** Creates the task `db`, which mounts the claims. It runs on n1 unless `isBound` is false. */
  async addTask(claims = ['data'], { isBound = true } = {}): Promise<void> {
    const volumes = claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
    const containers = [{ name: 'main', command: ['db'] }];
    await this.client.create(Task, { metadata: { name: 'db', namespace }, spec: { containers, volumes } });
    if (isBound)
      await this.client.commit({ mode: 'Incremental', binds: [{ namespace, name: 'db', node: 'n1' }] });
    await this.pass();
  }

  async setTaskStatus({ metadata }: Pick<Task, 'metadata'>, status: object): Promise<void> {
    await this.client.patch(Task, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  /** Removes a task at once, as its agent or the removal of its node does. */
  endTask({ metadata }: Task): Promise<void> {
    const options = { gracePeriodSeconds: 0, preconditions: { uid: metadata.uid } };
    return this.line.cluster.clientAs(controllers).delete(Task, metadata, options);
  }

  /** Holds the claim `data` as another operation does, or ends the hold. */
  async setHolder(holder: string | null): Promise<void> {
    const patch = {
      type: 'merge',
      body: { metadata: { annotations: { [heldByAnnotation]: holder } } },
    } as const;
    await this.line.cluster
      .clientAs(controllers)
      .patch(PersistentVolumeClaim, { namespace, name: 'data' }, patch);
  }

  createBackup(name: string, spec: object = {}, within = namespace): Promise<VolumeBackup> {
    const metadata = { name, namespace: within };
    return this.client.create(VolumeBackup, { metadata, spec: { claimName: 'data', ...spec } });
  }

  /** Returns the Ready condition once the backup has ended and no hook is left to run. */
  async resultOf(name: string, within = namespace): Promise<Condition | undefined> {
    const get = () => this.client.get(VolumeBackup, { namespace: within, name });
    await this.until(() => get().then((backup) => hasEnded(backup) && !backup.status.hookTask));
    return conditionOf((await get()).status.conditions, 'Ready');
  }

  async backups(): Promise<VolumeBackup[]> {
    return (await this.client.list(VolumeBackup, { namespace })).items;
  }

  claim(name = 'data'): Promise<PersistentVolumeClaim> {
    return this.client.get(PersistentVolumeClaim, { namespace, name });
  }

  async #run(client: Client, definitions: ControllerDefinition[]): Promise<ControllerRuntime> {
    const { clock, random } = this.line.cluster;
    const runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
    for (const definition of definitions) runtime.add(definition);
    const started = runtime.start();
    await this.until(() => runtime.hasSynced);
    await started;
    return runtime;
  }

  readonly #openStream: OpenStream = async (path, signal) => {
    const program = new URLSearchParams(path.split('?')[1]).get('command') ?? '';
    const fault = this.faults.get(program);
    this.steps.push(program);
    const causes = [{ reason: 'ExitCode', message: fault }];
    const status = fault ? { reason: 'NonZeroExitCode', details: { causes } } : { status: 'Success' };
    return {
      async *frames() {
        if (fault === 'hang') return await aborted(signal);
        yield { channel: channel.status, payload: Buffer.from(JSON.stringify(status)) };
      },
    };
  };

  async #runAgent(task: Task): Promise<void> {
    const { metadata, spec, status } = task;
    if (status.phase === 'Unknown' || spec.nodeName === undefined) return;
    if (metadata.deletionTimestamp) return this.endTask(task);
    const purpose = purposeOf(task);
    const now = timestamp(this.line.cluster.clock.now());
    const report = async (phase: string, state: object, more: object = {}): Promise<void> => {
      const containerStatuses = [{ name: 'main', ready: false, restartCount: 0, state }];
      await this.client.updateStatus(Task, {
        ...task,
        status: { ...status, phase, containerStatuses, ...more },
      } as Task);
    };
    if (status.phase === 'Pending') {
      await report('Running', { running: { startedAt: now } });
      if (purpose === undefined) return;
      this.started.push(task);
      this.steps.push(purpose);
      return;
    }
    const fault = this.faults.get(purpose ?? '');
    if (purpose === undefined || isTerminal(status.phase) || fault === 'hang') return;
    if (fault === 'interrupted' && this.faults.delete(purpose)) {
      const terminated = { exitCode: 137, reason: 'StoppedWithCluster' };
      return report('Failed', { terminated }, { finishTime: now });
    }
    if (fault === 'silent') return report('Succeeded', { terminated: { exitCode: 0 } }, { finishTime: now });
    const terminated = { exitCode: fault ? 1 : 0, message: fault ?? JSON.stringify(this.#runScript(task)) };
    await report(fault ? 'Failed' : 'Succeeded', { terminated }, { finishTime: now });
  }

  #runScript(task: Task): object {
    const words = (name: string): string[] => variableOf(task, name)?.split(' ').filter(Boolean) ?? [];
    const [path = ''] = words('RESTIC_REPOSITORY').map((one) => one.split('/').slice(-2).join('/'));
    const snapshots = this.repositories.get(path) ?? [];
    const has = (tag: string): boolean => snapshots.some(({ tags }) => tags.includes(tag));
    const save = (next: Snapshot[]): number => this.repositories.set(path, next).get(path)!.length << 20;
    const { files, restored } = this.sizes;
    switch (purposeOf(task)) {
      case purposes.backup: {
        const tags = [...words('TAGS'), ...words('DESCRIPTION_TAG'), `gantry.dev/restore-bytes=${restored}`];
        const time = timestamp(this.line.cluster.clock.now());
        return {
          verifiedPercent: 5,
          restoreBytes: restored,
          repositoryBytes: save([...snapshots, { time, hostname: 'gantry', tags }]),
          missing: words('EXPECTED_TAGS')
            .filter((tag) => !has(tag))
            .join(' '),
          summary: { snapshot_id: 'abc', total_bytes_processed: files, data_added: 1 << 20 },
        };
      }
      case purposes.deletion:
        return { repositoryBytes: save(snapshots.filter(({ tags }) => !words('TAGS').includes(tags[0]!))) };
      case purposes.confirmation: {
        const sized = (tag: string): string =>
          words('UNMEASURED_TAGS').includes(tag) ? `${tag}=${files}` : tag;
        return { found: words('TAGS').filter(has).map(sized).join(' ') };
      }
      case purposes.listing: {
        const [directory] = words('DIRECTORY');
        const rows = directory
          ? words('CLAIMS').map(
              (claim) => `${claim} ${JSON.stringify(this.repositories.get(`${directory}/${claim}`))}`,
            )
          : [...this.repositories.keys()].map((one) => `${one}/`);
        this.line.logs.set(
          `${task.metadata.name}/main`,
          [listingBounds[0], ...rows, listingBounds[1], ''].join('\n'),
        );
        return {};
      }
      default:
        return { id: 'marker-id' };
    }
  }
}

export function variableOf(task: Task | undefined, name: string): string | undefined {
  return task?.spec.containers[0]?.env?.find((variable) => variable.name === name)?.value;
}
