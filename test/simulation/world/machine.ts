/** A node: the agent's real logic, above a modelled disk, container runtime and task network. */
import { randomUUID } from 'node:crypto';
import { nodeComponent, taskNetworksCondition } from '../../../api/kinds/names.ts';
import type { Client } from '../../../client/client.ts';
import { EventRecorder } from '../../../client/event-recorder.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { NodeAgent } from '../../../nodeagent/agent.ts';
import type { GroupUsage } from '../../../nodeagent/cgroup/cgroups.ts';
import { Fence } from '../../../nodeagent/fence/fence.ts';
import { KnownCluster } from '../../../nodeagent/known-cluster.ts';
import { bootId, nodeInfo } from '../../../nodeagent/node/machine.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import { NodeLease } from '../../../nodeagent/node/node-lease.ts';
import { Registration } from '../../../nodeagent/node/registration.ts';
import { TaskRecords } from '../../../nodeagent/task/task-records.ts';
import { ClaimDirectories } from '../../../nodeagent/volumes/claim-directories.ts';
import { LocalVolumes } from '../../../nodeagent/volumes/local-volumes.ts';
import { hostPath, local } from '../../../nodeagent/volumes/plugins/host-path.ts';
import { nodeVolumeTypes } from '../../../nodeagent/volumes/plugins/volume-plugins.ts';
import { Views } from '../../../nodeagent/volumes/point-in-time/views.ts';
import { persistentDirectoryIn } from '../../../nodeagent/volumes/stored-volumes.ts';
import { VolumeMounts } from '../../../nodeagent/volumes/volume-mounts.ts';
import { logger } from '../kernel/trace.ts';
import { images, ModelRuntime } from './runtime.ts';
import { SupervisedHost } from './supervised-host.ts';
import type { World } from './world.ts';

const rootDirectory = '/gantry';
const port = 10250;
const leaseDurationSeconds = 20;
const capacity = { cpu: '4', memory: '8Gi', pods: '110', 'ephemeral-storage': '100Gi' };

export class Machine extends SupervisedHost {
  readonly address: string;
  readonly labels: Record<string, string>;
  runtime = new ModelRuntime(this);
  /** Whether a fault has destroyed the machine, as opposed to its pool releasing it. */
  isDestroyed = false;
  readonly #number: number;
  readonly #addresses = new Map<string, string>();

  constructor(name: string, world: World, labels: Record<string, string>) {
    super(name, world);
    this.labels = labels;
    this.#number = world.machines.length + 1;
    this.address = `192.0.2.${this.#number}`;
  }

  volumePaths(): string[] {
    const directory = persistentDirectoryIn(rootDirectory);
    return this.disk.existsSync(directory)
      ? this.disk.readdirSync(directory).map((name) => `${directory}/${name}`)
      : [];
  }

  addressOf(uid: string): string {
    const count = this.#addresses.size + 2;
    if (!this.#addresses.has(uid))
      this.#addresses.set(uid, `10.${100 + this.#number}.${count >> 8}.${count & 255}`);
    return this.#addresses.get(uid)!;
  }

  protected boot(): void {
    this.runtime = new ModelRuntime(this);
    this.disk.rmSync('/run', { recursive: true, force: true });
    this.disk.fromJSON({
      '/proc/sys/kernel/random/boot_id': randomUUID(),
      '/proc/self/mounts': '',
      [rootDirectory]: null,
    });
    this.supervise('agent', () => this.#runAgent());
  }

  /** Creates and starts the agent's parts in the same order as nodeagent/main.ts. */
  async #runAgent(): Promise<void> {
    const { name: node, address } = this;
    const client = this.world.network.client({
      name: `system:node:${node}`,
      groups: ['system:nodes', 'system:authenticated'],
    });
    const events = new EventRecorder({ client, component: nodeComponent, host: node, logger }).start();
    const evict: NodeAgent['evict'] = (...eviction) => agent.evict(...eviction);
    const common = {
      client,
      node,
      rootDirectory,
      clock,
      logger,
      events,
      evict,
      records: () => agent.records,
    };
    const facts = await this.#facts(client);
    const { fence, claims } = facts;
    const views = new Views({ ...common, bootId: bootId(), freezerOf: () => undefined as never });
    const agent: NodeAgent = new NodeAgent({
      ...common,
      node: { ...facts, views },
      runtime: this.runtime,
      images,
      cluster: new KnownCluster(client, rootDirectory),
      records: new TaskRecords(rootDirectory, logger),
    });
    const onRenewal = (seconds: number) => {
      const sentAtSeconds = fence.now();
      return () => fence.renew(sentAtSeconds, seconds, () => agent.fence(fence.message));
    };
    await new NodeLease({ ...common, agent: `${address}:${port}`, leaseDurationSeconds, onRenewal }).start()
      .settled;
    await agent.start();
    new LocalVolumes({ ...common, claims }).start();
    new Registration({
      ...common,
      identity: {
        name: node,
        address,
        port,
        labels: this.labels,
        capacity,
        allocatable: capacity,
        nodeInfo: { ...(await nodeInfo(await this.runtime.version())), kernelVersion: '6.1.0' },
        volumeDirectory: claims.directory,
        driver: 'oci',
        driverReason: 'simulated',
      },
      observe: async () => ({
        conditions: [
          { type: taskNetworksCondition, status: 'True', reason: 'Simulated', message: 'simulated' },
        ],
        images: [],
        volumeTypes: nodeVolumeTypes(facts),
      }),
    }).start();
  }

  async #facts(client: Client): Promise<NodeFacts & Required<Pick<NodeFacts, 'fence' | 'claims'>>> {
    const common = { node: this.name, rootDirectory, client, clock, csi: undefined };
    const nothing = async () => undefined;
    const cgroups = {
      createBelow: nothing,
      limit: nothing,
      remove: nothing,
      usage: () => ({ workingSetBytes: 0 }) as GroupUsage,
      killAll: async (path: string) => this.runtime.killGroup(path),
      directory: (path: string) => path,
    } satisfies Partial<NodeFacts['cgroups']>;
    const networks = {
      ensure: async (uid: string) => ({ namespace: { path: uid }, address: this.addressOf(uid) }),
      pathOf: (uid: string) => uid,
      check: nothing,
      limit: nothing,
      remove: nothing,
      removeStrays: nothing,
    } satisfies Partial<NodeFacts['networks']>;
    return {
      name: this.name,
      address: this.address,
      memoryBytes: 8 * 2 ** 30,
      bootId: bootId(),
      logDirectory: `${rootDirectory}/logs`,
      imageDirectory: `${rootDirectory}/images`,
      volumeDirectory: `${rootDirectory}/volumes`,
      programs: { node: '/bin/node', directory: '/programs' },
      allowsAnyHostPath: true,
      cgroupParent: '/cgroup',
      cgroups: cgroups as never,
      networks: networks as never,
      claims: new ClaimDirectories(common),
      mounts: await VolumeMounts.open({
        ...common,
        mounters: [hostPath, local].flatMap((plugin) => plugin.mounter?.(common) ?? []),
      }),
      fence: await Fence.open({ ...common, directory: '/run/fence' }),
    };
  }
}
