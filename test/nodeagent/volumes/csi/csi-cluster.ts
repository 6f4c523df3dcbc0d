/**
 * The fixture for CSI tests: the real API server and volume controllers, and for each node the agent's volume
 * code with the node's own permissions. The test plays the scheduler and the task runner.
 */
import { mkdirSync, mkdtempSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CSIDriver,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Task,
} from '../../../../api/kinds/resources.ts';
import type { AccessMode } from '../../../../api/kinds/storage/persistent-volume-claim.ts';
import type { Client, Draft } from '../../../../client/client.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { NodeCsi } from '../../../../nodeagent/volumes/csi/node-csi.ts';
import { createKubeletDirectories } from '../../../../nodeagent/volumes/host-root.ts';
import type { TaskVolume } from '../../../../nodeagent/volumes/plugins/volume-plugin.ts';
import { findPlugin } from '../../../../nodeagent/volumes/plugins/volume-plugins.ts';
import { removeTaskDirectory } from '../../../../nodeagent/volumes/task-directory.ts';
import { VolumeMounts } from '../../../../nodeagent/volumes/volume-mounts.ts';
import { ControlPlane } from '../../../controllers/control-plane.ts';
import { CsiDriver, type CsiDriverOptions } from '../../../kit/csi-driver.ts';
import { eventually } from '../../../kit/eventually.ts';

export const driverName = 'disks.test';
const namespace = 'default';

export class CsiNode {
  readonly name: string;
  readonly rootDirectory: string;
  readonly hostRoot: string;
  /** The events that the agent has recorded, as `reason: message`. */
  readonly events: string[] = [];
  client: Client;
  csi!: NodeCsi;
  mounts!: VolumeMounts;

  constructor(name: string, directory: string, client: Client) {
    this.name = name;
    this.client = client;
    this.rootDirectory = join(directory, name);
    this.hostRoot = join(this.rootDirectory, 'host');
  }

  async start(timeoutMs = 120_000): Promise<void> {
    const { name: node, client, rootDirectory, hostRoot } = this;
    await createKubeletDirectories(hostRoot, silentLogger);
    this.csi = new NodeCsi({
      node,
      client,
      hostRoot,
      timeoutMs,
      events: { record: (_object, { reason, message }) => void this.events.push(`${reason}: ${message}`) },
      mounts: () => this.mounts,
      clock: systemClock,
      logger: silentLogger,
    });
    const mounters = [this.csi.mounter];
    this.mounts = await VolumeMounts.open({ rootDirectory, client, clock: systemClock, mounters });
    this.csi.start();
  }

  async stop(): Promise<void> {
    this.mounts.stop();
    await this.csi.stop();
  }

  async untilRegistered(driver = driverName): Promise<void> {
    await eventually(`${driver} is registered`, () => this.mounts.types.includes(`csi/${driver}`));
  }

  /** Mounts the task's first volume, and returns its path. */
  async mount(task: Task, signal = new AbortController().signal): Promise<string> {
    const spec = task.spec.volumes![0]!;
    const { plugin, source } = findPlugin(spec)!;
    const request = plugin.toMount!({ name: spec.name, spec, source, record: { task } } as TaskVolume);
    return (await this.mounts.mount(task, request!, signal))!.path;
  }

  unmount(task: Task): Promise<void> {
    return this.mounts.unmount(task.metadata.uid!);
  }
}

export class CsiCluster {
  readonly plane: ControlPlane;
  readonly client: Client;
  /** Short, because a socket's path has at most 107 bytes. */
  readonly #directory = realpathSync(mkdtempSync(join(tmpdir(), 'csi')));
  readonly backend = join(this.#directory, 'backend');
  readonly #parts: { stop(): unknown }[] = [];

  static async start(): Promise<CsiCluster> {
    const cluster = new CsiCluster(await ControlPlane.start());
    cluster.startControllers();
    return cluster;
  }

  private constructor(plane: ControlPlane) {
    this.plane = plane;
    this.client = plane.client;
  }

  startControllers(wrap?: (client: Client) => Client): void {
    this.plane.startControllers(wrap, { isChosen: (name) => /^(claim|volume)/.test(name) });
  }

  async stop(): Promise<void> {
    await Promise.all(this.#parts.map((part) => part.stop()));
    await this.plane.stop();
    await removeTaskDirectory(this.#directory);
  }

  /** Creates a Node that has no agent. */
  async addNode(name: string): Promise<void> {
    await this.plane.addNode(name);
    await this.setNodeStatus(name, { volumeTypes: [`csi/${driverName}`] });
  }

  async setNodeStatus(name: string, status: object): Promise<void> {
    await this.client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  async addAgent(name: string): Promise<CsiNode> {
    await this.addNode(name);
    const node = new CsiNode(name, this.#directory, this.plane.clientOfNode(name));
    this.#parts.push(node);
    await node.start();
    return node;
  }

  /** Returns a driver for the node that has not started yet. */
  driver({ name, hostRoot }: CsiNode, options: Partial<CsiDriverOptions> = {}): CsiDriver {
    const defaults = { name: driverName, nodeId: `id-${name}`, backend: this.backend, nodeRoot: hostRoot };
    const driver = new CsiDriver({ ...defaults, ...options });
    this.#parts.push(driver);
    return driver;
  }

  async describeDriver(spec: Partial<CSIDriver['spec']>): Promise<void> {
    await this.client.create(CSIDriver, { metadata: { name: driverName }, spec });
  }

  /** Creates a claim, and a volume `pv-<name>` with the handle `disk-<name>` that is bound to it. */
  async addClaim(
    name: string,
    { mode = 'ReadWriteOnce', csi = {}, spec = {} }: ClaimOptions = {},
  ): Promise<void> {
    mkdirSync(join(this.backend, `disk-${name}`), { recursive: true });
    const common = { accessModes: [mode], storageClassName: 'disks', volumeMode: spec.volumeMode };
    await this.client.create(PersistentVolume, {
      metadata: { name: `pv-${name}` },
      spec: {
        ...common,
        capacity: { storage: '1Gi' },
        claimRef: { namespace, name },
        csi: { driver: driverName, volumeHandle: `disk-${name}`, ...csi },
        ...spec,
      },
    });
    await this.client.create(PersistentVolumeClaim, {
      metadata: { namespace, name },
      spec: { ...common, resources: { requests: { storage: '1Gi' } } },
    });
    await eventually('the claim is bound', async () => (await this.claim(name)).status.phase === 'Bound');
  }

  claim(name: string): Promise<PersistentVolumeClaim> {
    return this.client.get(PersistentVolumeClaim, { namespace, name });
  }

  /** Binds a task to a node. By default, it uses the claim `data`. */
  async addTask(name: string, node: string, spec: TaskSpecDraft = {}): Promise<Task> {
    const containers = [{ name: 'main', command: ['true'] }];
    await this.client.create(Task, {
      metadata: { namespace, name },
      spec: { containers, ...uses('data'), ...spec },
    });
    const [error] = await this.client.commit({ mode: 'Incremental', binds: [{ namespace, name, node }] });
    if (error) throw error;
    return this.client.get(Task, { namespace, name });
  }
}

type TaskSpecDraft = NonNullable<Draft<Task>['spec']>;

interface ClaimOptions {
  mode?: AccessMode;
  csi?: object;
  spec?: Partial<PersistentVolume['spec']>;
}

export function uses(claimName: string, readOnly = false): TaskSpecDraft {
  return { volumes: [{ name: 'data', persistentVolumeClaim: { claimName, readOnly } }] };
}
