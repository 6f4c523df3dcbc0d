/**
 * A control plane for benchmarks: the built API server, and optionally the scheduler, as separate processes
 * that use TLS. Nodes are simulated and exist only as objects. The benchmark's own process generates the
 * load.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Node, type Resource } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import type { Client, Draft, ObjectKey } from '../../client/client.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { ensureCertificates } from '../../cluster/local/certificates.ts';
import {
  type ClusterHome,
  type ClusterRecord,
  clusterHome,
  createHome,
  kubeconfigOf,
} from '../../cluster/local/cluster-home.ts';
import { componentsOf } from '../../cluster/local/components.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { freePorts } from '../../test/kit/free-port.ts';
import { cpuSeconds, residentBytes } from './process-usage.ts';
import { useReleaseEngines } from './release-engines.ts';

export type StoreName = 'embedded' | 'etcd' | 'memory';

const dist = resolve(import.meta.dirname, '../../dist');

export class BenchCluster {
  readonly client: HttpClient;
  readonly #scratch: string;
  readonly #home: ClusterHome;
  readonly #record: ClusterRecord;
  /** The child processes, by component name. */
  readonly #children = new Map<string, ChildProcess>();

  private constructor(scratch: string, home: ClusterHome, record: ClusterRecord, client: HttpClient) {
    this.client = client;
    this.#scratch = scratch;
    this.#home = home;
    this.#record = record;
  }

  static async start(store: StoreName): Promise<BenchCluster> {
    useReleaseEngines();
    const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
    const home = { ...clusterHome('bench', { home: scratch, isRoot: false }) };
    await createHome(home);
    const [apiPort = 0, clientPort = 0, peerPort = 0] = await freePorts(3);
    const etcd = store === 'etcd' ? [{ name: 'etcd-0', clientPort, peerPort }] : [];
    const record: ClusterRecord = {
      name: 'bench',
      store:
        store === 'etcd'
          ? `etcd://127.0.0.1:${clientPort}`
          : store === 'memory'
            ? 'memory'
            : `embedded:${home.path('store')}`,
      etcd,
      apiPort,
      apiAddresses: ['127.0.0.1'],
      driver: 'unconfined',
      nodes: [],
    };
    await ensureCertificates(home, record);
    const client = connect(await loadClusterConfig([home.kubeconfigFile]));
    const cell = new BenchCluster(scratch, home, record, client);
    cell.startPart('apiserver');
    try {
      await ready(client);
      return cell;
    } catch (error) {
      await cell.stop();
      throw error;
    }
  }

  /** Starts `apiserver` (with its etcd), `controllers` or `scheduler`. */
  startPart(name: string): void {
    const wanted = name === 'apiserver' ? ['etcd-0', 'apiserver'] : [name];
    for (const part of componentsOf(this.#home, this.#record, { node: process.execPath, dist })) {
      if (wanted.includes(part.name)) this.#start(part);
    }
  }

  #start(program: Program, cwd?: string): void {
    const { name, command } = program;
    const child = spawn(command, profiled(program), { stdio: 'ignore', cwd });
    this.#children.set(name, child);
    child.once('exit', (code, signal) => {
      if (!child.killed && code !== 0) console.error(`${name} exited with ${signal ?? `code ${code}`}`);
    });
  }

  /** Starts an additional program that is measured and stopped together with the components. */
  startProgram(name: string, command: string, args: readonly string[]): void {
    this.#start({ name, command, args }, this.#scratch);
  }

  /** Starts another API server on the same store and returns its client configuration. */
  async addApiServer(): Promise<ClusterConfig> {
    const [apiPort = 0] = await freePorts(1);
    const home = { ...this.#home, logs: mkdtempSync(join(this.#scratch, 'logs-')) };
    const parts = componentsOf(home, { ...this.#record, apiPort }, { node: process.execPath, dist });
    const part = parts.find(({ name }) => name === 'apiserver')!;
    this.#start({ ...part, name: `apiserver-${apiPort}` });
    const server = `https://127.0.0.1:${apiPort}`;
    const config = { ...(await this.clusterConfig()), server };
    const client = connect(config);
    await ready(client);
    client.close();
    return config;
  }

  /** The processes that were started, by component name. */
  get processes(): ReadonlyMap<string, ChildProcess> {
    return this.#children;
  }

  /** Kills a process without warning, and forgets it. */
  async kill(name: string): Promise<void> {
    const child = this.#children.get(name)!;
    this.#children.delete(name);
    if (child.kill('SIGKILL')) await new Promise((resolve) => child.once('exit', resolve));
  }

  /** Resident memory of an API server, in bytes. */
  apiServerBytes(name = 'apiserver'): number {
    return residentBytes(this.#children.get(name)?.pid);
  }

  /** Returns the API server's total CPU time so far, in seconds. */
  apiServerCpuSeconds(): number {
    return cpuSeconds(this.#apiServer.pid);
  }

  /** The directory that holds the cluster's certificates. */
  get pkiDirectory(): string {
    return this.#home.pki;
  }

  /** The client URLs of the cluster's etcd. Empty if it uses another store. */
  get etcdUrls(): string[] {
    return this.#record.etcd.map(({ clientPort }) => `https://127.0.0.1:${clientPort}`);
  }

  /** The store's URL with its TLS files, from the flags of the running API server. */
  get storeUrl(): string {
    const { spawnargs } = this.#apiServer;
    return spawnargs[spawnargs.indexOf('--store') + 1]!;
  }

  /** The path of the administrator's kubeconfig. */
  get kubeconfigFile(): string {
    return this.#home.kubeconfigFile;
  }

  /** Returns each process's CPU time so far, in ms. The benchmark's own process is named `load`. */
  cpuMs(): Map<string, number> {
    const { user, system } = process.cpuUsage();
    const parts = [...this.#children].map(([name, { pid }]) => [name, cpuSeconds(pid) * 1000] as const);
    return new Map([...parts, ['load', (user + system) / 1000]]);
  }

  /** Returns the administrator's connection settings, for clients other than the SDK. */
  clusterConfig(): Promise<ClusterConfig> {
    return loadClusterConfig([this.#home.kubeconfigFile]);
  }

  /**
   * Returns a client that authenticates as the scheduler (to bind tasks) or as the controllers (to simulate
   * node agents).
   */
  async clientOf(part: 'scheduler' | 'controllers'): Promise<Client> {
    return connect(await loadClusterConfig([kubeconfigOf(this.#home, part)]));
  }

  async stop(): Promise<void> {
    this.client.close();
    for (const child of [...this.#children.values()].reverse()) {
      const ended = new Promise((resolve) => child.once('exit', resolve));
      child.kill('SIGTERM');
      await Promise.race([ended, sleep(systemClock, 5000)]);
      child.kill('SIGKILL');
    }
    rmSync(this.#scratch, { recursive: true, force: true });
  }

  get #apiServer(): ChildProcess {
    return this.#children.get('apiserver')!;
  }
}

export async function ready(server: HttpClient): Promise<void> {
  for (let tries = 0; tries < 1200; tries++) {
    try {
      for await (const _answer of server.stream('/readyz'));
      return;
    } catch {
      await sleep(systemClock, 50);
    }
  }
  throw new Error('the API server did not become ready');
}

interface Program {
  name: string;
  command: string;
  args: readonly string[];
}

/**
 * Returns a program's arguments, with CPU profiling flags added if GANTRY_PROFILES names an output directory.
 */
function profiled({ name, command, args }: Program): string[] {
  const directory = process.env['GANTRY_PROFILES'];
  if (directory === undefined || command !== process.execPath) return [...args];
  return [
    '--cpu-prof',
    `--cpu-prof-dir=${directory}`,
    `--cpu-prof-name=${name}-${Date.now()}.cpuprofile`,
    ...args,
  ];
}

/** Creates nodes of the size that kube-scheduler's scheduler_perf uses: 4 CPU, 32Gi, 110 pods. */
export async function createNodes(client: Client, count: number): Promise<void> {
  const resources = { cpu: '4', memory: '32Gi', pods: '110' };
  await parallel(count, 32, (index) =>
    createWithRetry(client, Node, {
      metadata: {
        name: `sim-${index}`,
        labels: {
          'kubernetes.io/hostname': `sim-${index}`,
          'topology.kubernetes.io/zone': `z${index % 3}`,
          'topology.kubernetes.io/region': 'r',
        },
      },
      status: {
        capacity: resources,
        allocatable: resources,
        conditions: [{ type: 'Ready', status: 'True' }],
      },
    }).then(async (node) => {
      if (!node.status.allocatable)
        await client.updateStatus(Node, {
          ...node,
          status: {
            capacity: resources,
            allocatable: resources,
            conditions: [{ type: 'Ready', status: 'True' }],
          },
        });
    }),
  );
}

/**
 * Creates an object, and retries if the outcome is unknown, for example when etcd times out on a busy
 * machine.
 */
export async function createWithRetry<T extends KubeObject>(
  client: Client,
  resource: Resource<T>,
  draft: Draft<T>,
): Promise<T> {
  for (;;) {
    try {
      return await client.create(resource, draft);
    } catch (error) {
      if (hasReason(error, 'AlreadyExists')) return client.get(resource, draft.metadata as ObjectKey);
      if (!hasReason(error, 'Timeout', 'ServiceUnavailable')) throw error;
    }
  }
}

/**
 * Runs `work` for each index from 0 to `count - 1`, at most `inFlight` at a time. Resolves with the elapsed
 * seconds.
 */
export async function parallel(
  count: number,
  inFlight: number,
  work: (index: number) => Promise<unknown>,
): Promise<number> {
  let next = 0;
  const startMs = performance.now();
  await Promise.all(
    Array.from({ length: Math.min(inFlight, count) }, async () => {
      while (next < count) await work(next++);
    }),
  );
  return (performance.now() - startMs) / 1000;
}
