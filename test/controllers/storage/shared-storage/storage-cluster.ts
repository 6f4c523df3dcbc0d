/**
 * The fixture for tests of shared storage: the real API server, controllers and operator on a virtual clock.
 * The operator has its own service account, and talks to a stand-in for the `ceph` command. The end-to-end tests
 * use the real Ceph.
 */
import { Event, Job, Node, PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import type { SharedSettings } from '../../../../api/kinds/storage/shared-storage.ts';
import { serviceAccountUser } from '../../../../api/server/user.ts';
import type { Client } from '../../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import type { CephStatus, TreeEntry } from '../../../../controllers/storage/shared-storage/operator/ceph.ts';
import type { CephTools } from '../../../../controllers/storage/shared-storage/operator/cluster.ts';
import type { Session } from '../../../../controllers/storage/shared-storage/operator/mounts.ts';
import type { Pool } from '../../../../controllers/storage/shared-storage/operator/placement.ts';
import { operatorRuntime } from '../../../../controllers/storage/shared-storage/operator/runtime.ts';
import { readSharedHealth } from '../../../../controllers/storage/shared-storage/spare-nodes.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { ControlPlane } from '../../control-plane.ts';

export class CephStandIn {
  isResponding = true;
  quorum: string[] = [];
  groupState = 'active+clean';
  /** The OSDs of 4 GiB each, by node. */
  osds = new Map(['n1', 'n2', 'n3'].map((node) => [node, { status: 'up', reweight: 1, pgs: 49 }]));
  /** The quota of each subvolume. */
  readonly subvolumes = new Map<string, number>();
  /** Whether the removal of a subvolume leaves files for the next call. */
  hasManyFiles = false;
  pool: Pool = { pool_name: 'shared-data', pg_num: 32, pg_placement_num: 32, pg_num_target: 32 };
  checks: CephStatus['health']['checks'] = {};
  serverState = 'up:active';
  sessions: Session[] = [];
  /** The start of the commands that fail. */
  failing: string | undefined;
  readonly commands: string[] = [];

  readonly run = async (...args: string[]): Promise<string> => {
    if (!this.isResponding) throw new Error('no response');
    const command = args.join(' ');
    this.commands.push(command);
    if (this.failing && command.startsWith(this.failing)) throw new Error('refused');
    if (command.startsWith('status')) return JSON.stringify(this.#status());
    if (command.startsWith('osd df')) return JSON.stringify({ nodes: this.#tree() });
    if (command.includes('client ls')) return JSON.stringify(this.sessions);
    if (command.includes('client evict'))
      this.sessions = this.sessions.filter(({ id }) => args[4] !== `id=${id}`);
    if (command.startsWith('mon dump')) return JSON.stringify({ mons: [] });
    if (command.startsWith('auth get')) return 'a2V5\n';
    if (command.startsWith('osd pool ls')) return JSON.stringify([this.pool]);
    if (command.startsWith('osd pool set')) this.pool.pg_num_target = Number(args[5]);
    return '';
  };

  readonly tools: CephTools = {
    ceph: this.run,
    planBalance: async () => [['osd', 'pg-upmap-items', '2.0', '0', '3']],
    subvolumes: {
      create: async (name, bytes) => {
        await this.tools.subvolumes.resize(name, bytes);
        return `/volumes/${name}`;
      },
      resize: async (name, bytes) => {
        await this.run('subvolume', 'resize', name);
        this.subvolumes.set(name, bytes);
      },
      usedBytes: (name) => this.run('subvolume', 'usage', name).then(() => 4096),
      remove: async (name) => {
        await this.run('subvolume', 'remove', name);
        if (!this.hasManyFiles) this.subvolumes.delete(name);
        return !this.hasManyFiles;
      },
    },
  };

  mount(id: number, node: string, volume = ''): void {
    const client_metadata = { gantry_node: node, entity_id: volume };
    this.sessions.push({ id, inst: `client.${id} 192.0.2.${node.slice(1)}:0/${id}`, client_metadata });
  }

  #status(): CephStatus {
    return {
      health: { checks: this.checks },
      quorum_names: this.quorum,
      monmap: { num_mons: 3 },
      pgmap: { pgs_by_state: [{ state_name: this.groupState, count: 49 }] },
      fsmap: { id: 1, by_rank: [{ status: this.serverState, gid: 1 }] },
      mgrmap: { available: true },
    };
  }

  #tree(): TreeEntry[] {
    return [...this.osds].flatMap(([node, osd], id) => [
      { id: -2 - id, name: `node-${node}`, type: 'host', children: [id], reweight: -1, kb_used: 0, pgs: 0 },
      { id, name: `osd.${id}`, type: 'osd', crush_weight: 4 / 1024, kb_used: 0, ...osd },
    ]);
  }
}

export class StorageCluster {
  readonly api: TestCluster;
  readonly plane: ControlPlane;
  readonly client: Client;
  readonly ceph = new CephStandIn();
  #operator: { abort: AbortController; work: Promise<void> } | undefined;

  private constructor(api: TestCluster) {
    this.api = api;
    this.plane = ControlPlane.around(api);
    this.client = api.client;
  }

  static async open(api?: TestCluster): Promise<StorageCluster> {
    const cluster = new StorageCluster(api ?? (await testCluster()));
    for (const name of ['n1', 'n2', 'n3']) await cluster.addNode(name);
    cluster.startControllers();
    return cluster;
  }

  startControllers(wrap?: (client: Client) => Client): void {
    const isChosen = (name: string): boolean =>
      ['claims', 'volumes', 'shared-storage', 'volume-attach', 'volume-detach'].includes(name);
    this.plane.startControllers(wrap, { clock: this.api.clock, isChosen });
  }

  operatorClient(): Client {
    return this.api.clientAs(serviceAccountUser('kube-system', 'shared-storage'));
  }

  async startOperator(client = this.operatorClient()): Promise<void> {
    this.ceph.quorum = (await this.settings()).monitors.map(({ id }) => id);
    const abort = new AbortController();
    const runtime = operatorRuntime(this.ceph.tools, { client, clock: this.api.clock, logger: silentLogger });
    this.#operator = { abort, work: runtime.run(abort.signal) };
  }

  async stopOperator(): Promise<void> {
    this.#operator?.abort.abort();
    await this.#operator?.work;
  }

  async close(): Promise<void> {
    await this.stopOperator();
    await this.plane.stopControllers();
    await this.api.stop();
  }

  async addNode(name: string, { labels = {}, volumeTypes = ['cephfs'] } = {}): Promise<void> {
    await this.client.create(Node, { metadata: { name, labels } });
    const status = {
      conditions: [{ type: 'Ready', status: 'True' }],
      addresses: [{ type: 'InternalIP', address: `192.0.2.${name.slice(1)}` }],
      volumeDirectory: `/data/${name}`,
      volumeTypes,
      allocatable: { cpu: '4', memory: '8Gi', pods: '110' },
    };
    await this.client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
  }

  async settings(): Promise<SharedSettings> {
    return (await readSharedHealth(this.client, this.api.clock))!.settings;
  }

  /** Waits until exactly these nodes have a job with the role. */
  untilJobs(role: 'data' | 'monitor', nodes: string): Promise<unknown> {
    return this.api.until(async () => {
      const labelSelector = `storage.gantry.dev/role=${role}`;
      const { items } = await this.client.list(Job, { namespace: 'kube-system', labelSelector });
      return items.map(({ metadata }) => metadata.name.split('-')[2]).join() === nodes;
    });
  }

  createClaim(name: string, storage: string, spec: object = {}): Promise<PersistentVolumeClaim> {
    return this.client.create(PersistentVolumeClaim, {
      metadata: { namespace: 'default', name },
      spec: {
        storageClassName: 'shared',
        accessModes: ['ReadWriteMany'],
        resources: { requests: { storage } },
        ...spec,
      },
    });
  }

  untilClaim(name: string, holds: (claim: PersistentVolumeClaim) => unknown): Promise<PersistentVolumeClaim> {
    return this.api.until(async () => {
      const claim = await this.client.get(PersistentVolumeClaim, { namespace: 'default', name });
      return holds(claim) ? claim : undefined;
    });
  }

  untilBound(name: string): Promise<PersistentVolumeClaim> {
    return this.untilClaim(name, ({ status }) => status.phase === 'Bound');
  }

  untilEvent(text: string): Promise<unknown> {
    return this.api.until(async () =>
      (await this.client.list(Event, { namespace: 'default' })).items.some(({ message }) =>
        message?.includes(text),
      ),
    );
  }
}
