/**
 * The part of a machine's supervisor that keeps its WireGuard tunnels up (design 0135). It runs before the components,
 * because servers reach each other's etcd through the tunnels. Traffic depends only on the kernel and wireguard-go,
 * so it continues while the agent or the supervisor restarts.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  isServerPeer,
  type PeerList,
  readPeerList,
  wireguardDevice,
  wireguardPort,
} from '../../api/kinds/nodes/wireguard-peers.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadConfigFile } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { Informer } from '../../client/informer.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { toolEnvironment } from '../../nodeagent/command.ts';
import { allAddresses } from '../../nodeagent/network/ip-family.ts';
import type { WireguardStatus } from '../../nodeagent/network/wireguard-status.ts';
import type { Component } from '../component.ts';
import { readJson, writeJson } from '../host/json-file.ts';
import { rangesOf } from '../install/cluster-ranges.ts';
import { machineFacts } from '../install/machine-facts.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord, meshOf } from '../install/machine-home.ts';
import { type Engine, ensureDevice } from './device.ts';
import type { MeshView } from './kernel-settings.ts';
import { KernelSync } from './kernel-sync.ts';
import { fetchPeers, peersScope } from './membership.ts';
import { meshFiles, ownPeer, readPrivateKey, readSavedPeers, savePeers } from './own-peer.ts';
import { PathMtus } from './path-mtus.ts';
import { probe } from './probes.ts';
import { Reachability } from './reachability.ts';
import { tunnelsOf } from './topology.ts';

export const engineComponent = 'wireguard';
/** How soon the settings return after another program has removed them. */
const repairIntervalMs = 20_000;
const probeIntervalMs = 5000;
/** The interval while the node waits to become ready. */
const eagerIntervalMs = 500;
const apiDeadlineMs = 3000;
const waiting = `waiting for a server to answer through WireGuard (UDP port ${wireguardPort})`;

export class Mesh {
  readonly #home: MachineHome;
  readonly #options: { clock: Clock; logger: Logger };
  readonly #kernel = new KernelSync();
  readonly #mtus: PathMtus;
  readonly #settings: Loop;
  readonly #probes: Loop;
  #machine: MachineRecord;
  #watch: { config: ClusterConfig; client: HttpClient; informer: Informer<ConfigMap> } | undefined;
  #view: MeshView | undefined;
  #reachability: Reachability | undefined;
  #engine: Engine | undefined;

  constructor(home: MachineHome, machine: MachineRecord, options: { clock: Clock; logger: Logger }) {
    this.#home = home;
    this.#machine = machine;
    this.#options = options;
    this.#mtus = new PathMtus(options.clock);
    const loop = { ...options, isAligned: true, backoff: { baseMs: 100, maxMs: 2000 } };
    this.#settings = new Loop({
      ...loop,
      name: 'wireguard',
      intervalMs: repairIntervalMs,
      step: () => this.#sync().catch((error: unknown) => this.#reportFault(error)),
    });
    this.#probes = new Loop({
      ...loop,
      name: 'wireguard-probes',
      intervalMs: probeIntervalMs,
      step: () => this.#probe(),
    });
  }

  /** Gives the machine its address, which the components listen on. Returns the processes that the tunnels need. */
  async prepare(machine: MachineRecord): Promise<Component[]> {
    this.#machine = machine;
    await this.#ensureDevice();
    // A command may have changed the kubeconfig too.
    await this.#stopWatching();
    this.#settings.start().wake();
    this.#probes.start();
    if (this.#engine === 'kernel') return [];
    const args = ['--foreground', wireguardDevice];
    // PATH names the release, so an upgrade restarts the process with the new program. The other variable suppresses
    // a notice that the kernel has WireGuard, which the program prints without checking.
    const env = { PATH: toolEnvironment.PATH, WG_PROCESS_FOREGROUND: '1' };
    return [{ name: engineComponent, command: 'wireguard-go', args, env }];
  }

  /** Configures the device again. A new wireguard-go process has neither a key nor peers. */
  wake(): void {
    this.#settings.wake();
  }

  /** Stops following the cluster. The tunnels stay as they are. */
  async stop(): Promise<void> {
    await Promise.all([this.#settings.stop(), this.#probes.stop()]);
    await this.#stopWatching();
  }

  async #ensureDevice(): Promise<void> {
    const machine = this.#machine;
    const { cidr } = meshOf(machine)!;
    this.#engine = await ensureDevice({ addresses: allAddresses(machine), cidr, isRelay: !!machine.server });
  }

  async #sync(): Promise<void> {
    const [home, machine] = [this.#home, this.#machine];
    await this.#ensureDevice();
    const described = await ownPeer(home, machine);
    const list = await this.#currentList();
    const { taskRanges } = list.peers.find(({ name }) => name === machine.name) ?? {};
    const own = { ...described, taskRanges };
    const { addresses } = await machineFacts();
    const view = {
      own,
      list,
      tunnels: tunnelsOf(own, list),
      taskRanges: rangesOf(machine).tasks.split(','),
      otherAddresses: addresses.filter((address) => !own.addresses.includes(address)),
    };
    await this.#kernel.routing(view, this.#mtus.of(view.tunnels));
    await this.#kernel.tunnels(view, await readPrivateKey(home));
    if (!isDeepStrictEqual(view, this.#view)) this.#probes.wake();
    this.#view = view;
    await this.#kernel
      .firewall(view)
      .catch((error: unknown) =>
        this.#options.logger.warn({ err: error }, 'cannot open iptables for WireGuard'),
      );
  }

  /** Makes the error the reason why the node is not ready, unless its tunnels have worked since the machine started. */
  async #reportFault(error: unknown): Promise<never> {
    const file = meshFiles(this.#home).status;
    const before = await readJson<WireguardStatus>(file);
    if (!this.#view && (!before || before.problem))
      await writeJson(file, {
        problem: `cannot set up WireGuard: ${messageOf(error)}`,
      } satisfies WireguardStatus);
    throw error;
  }

  /**
   * Returns the last list that had this machine in it. Before that, the others would not accept its tunnels. After
   * its removal, dropping the peers would let traffic to them leave unencrypted.
   */
  async #currentList(): Promise<PeerList> {
    const [home, machine] = [this.#home, this.#machine];
    const { informer } = (this.#watch ??= await this.#startWatching());
    const live = readPeerList(informer.cache.list()[0]?.data);
    const saved = await readSavedPeers(home);
    if (!live?.peers.some(({ name }) => name === machine.name))
      return saved ?? { cidr: meshOf(machine)!.cidr, peers: [], relays: [] };
    if (!isDeepStrictEqual(live, saved))
      await savePeers(home, live).catch((error: unknown) =>
        this.#options.logger.warn({ err: error }, 'cannot save the list of WireGuard peers'),
      );
    return live;
  }

  async #startWatching() {
    const config = await loadConfigFile(
      kubeconfigIn(this.#home, this.#machine.server ? 'controllers' : 'node'),
    );
    const client = connect(config);
    const informer = new Informer({ ...this.#options, client, resource: ConfigMap, scope: peersScope });
    informer.onChange(() => this.#settings.wake());
    informer.start();
    return { config, client, informer };
  }

  async #stopWatching(): Promise<void> {
    const watch = this.#watch;
    this.#watch = undefined;
    await watch?.informer.stop();
    watch?.client.close();
  }

  async #probe(): Promise<number> {
    const view = this.#view;
    if (!view) return eagerIntervalMs;
    const { clock } = this.#options;
    const { name, apiPort, taskRanges: _taskRanges, ...description } = view.own;
    const file = meshFiles(this.#home).status;
    const before = await readJson<WireguardStatus>(file);
    this.#reachability ??= new Reachability(
      {
        answers: ({ addresses }) => probe(addresses[0]!, 0, clock),
        isApiServing: () => this.#isApiServing(),
      },
      clock,
      before && !before.problem ? undefined : waiting,
    );
    const servers = view.list.peers.filter((peer) => isServerPeer(peer) && peer.name !== name);
    const problem = await this.#reachability.check({ isServer: apiPort !== undefined, servers });
    const { addresses, externalAddress, localAddress } = description;
    const status: WireguardStatus = {
      ...(localAddress && !externalAddress && !addresses.includes(localAddress) && { localAddress }),
      ...(apiPort === undefined && { description }),
      ...(problem && { problem }),
    };
    // The status makes the node ready, and its first connections would stall on a path that drops large packets.
    if (problem === undefined && (await this.#mtus.measure(view.tunnels))) this.#settings.wake();
    if (!isDeepStrictEqual(status, before)) await writeJson(file, status);
    return problem === waiting ? eagerIntervalMs : probeIntervalMs;
  }

  async #isApiServing(): Promise<boolean> {
    if (!this.#watch) return false;
    const { servers, serversFile: _file, ...config } = this.#watch.config;
    const { server } = this.#machine;
    const target = server ? { server: `https://127.0.0.1:${server.port}` } : servers && { servers };
    const client = connect({ ...config, ...target }, { deadlineMs: apiDeadlineMs });
    return fetchPeers(client)
      .then(Boolean, () => false)
      .finally(() => client.close());
  }
}
