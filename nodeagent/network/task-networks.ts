/**
 * Creates a network namespace for each task that has `hostNetwork: false`, and attaches the namespace to a
 * bridge on the node. The CNI plugins `bridge` and `host-local` set up the network. The `portmap` plugin adds
 * host ports, and the `bandwidth` plugin adds rate limits.
 *
 *   <run>/netns/<uid>         the bind-mounted network namespace
 *   <run>/netns/<uid>.users   the user namespace that owns it, if the task has one
 *   <run>/netns/<uid>.json    the CNI result; written last, to mark the network as complete
 *
 * Invariant: after an agent crash at any step, `ensure` recreates the network and `remove` cleans up
 * everything.
 */

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { NetworkRates } from '../../api/kinds/tasks/bandwidth.ts';
import type { ContainerPort } from '../../api/kinds/tasks/task-spec.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { allDone } from '../../lib/all-done.ts';
import { ifMissing } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import type { Family } from '../../lib/ip-address.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { readState, readStateSync, writeStateSync } from '../../lib/state-file.ts';
import { readIfExists } from '../cgroup/cgroup-files.ts';
import { runCommand, tryCommand } from '../command.ts';
import { mountPoints } from '../mounts.ts';
import { makeNamespace } from '../namespaces.ts';
import { isRootless, pingForAll } from '../rootless.ts';
import { idMapOf } from '../runtime/oci/id-mapping.ts';
import type { NetworkNamespace, UserRange } from '../runtime/runtime.ts';
import { runStartCommand } from '../start-command.ts';
import { tryWorker } from '../syscalls/workers.ts';
import { type CniCall, type CniResult, networkName, type PluginConfig, runPlugin } from './cni.ts';
import { type Addresses, familySyntax } from './ip-family.ts';
import { routeThroughNode } from './local-routing.ts';
import { hasRates, rateLimit, removeQueues } from './rate-limit.ts';
import { taskBridge } from './service-table.ts';

export interface TaskNetworksOptions {
  /** A directory that is cleared on reboot, when the tasks' network namespaces are destroyed too. */
  runDirectory: string;
  /**
   * Returns the CIDRs for task addresses, such as `10.88.1.0/24`, one per IP family. Empty until they are
   * allocated.
   */
  subnets: () => readonly string[];
  /**
   * Returns whether a single node-wide rule masquerades the outgoing traffic of all tasks. By default there
   * is no such rule, and each task gets its own masquerading rules.
   */
  masquerades?: () => boolean;
  /** The MTU of the node's interface. Defaults to the Ethernet MTU. */
  mtu?: number | undefined;
  /**
   * A hook for installing anti-spoofing rules on a task's new veth pair. It finishes before any of the task's
   * containers start, so that they never send unchecked packets.
   */
  onLink?: (link: TaskLink) => Promise<void>;
}

/** The veth pair that connects a task to the bridge. */
export interface TaskLink {
  /** The name of the interface at the host's end of the veth pair. */
  link: string;
  /** The MAC address of the veth interface on the task's side. */
  mac: string;
  addresses: string[];
}

const parallelChecks = 4;

interface Attachment extends Addresses {
  hasUsers: boolean;
  result: CniResult;
  mappings: PortMapping[];
  /**
   * The task's current bandwidth limits, if it has any. While the agent updates the limits, it stores the
   * string `'changing'` here instead. If the update is interrupted, the agent then knows to apply it again.
   */
  rates?: NetworkRates | 'changing';
  /**
   * Whether the task's network namespace has only a loopback interface. No CNI plugin was run for such a
   * namespace.
   */
  offline?: boolean;
  /** Whether the task has masquerading rules of its own. Earlier agents did not record this. */
  ipMasq?: boolean;
}

interface PortMapping {
  hostPort: number;
  containerPort: number;
  /** The protocol in lower case, as the portmap plugin expects. */
  protocol: string;
  hostIP?: string;
}

export interface TaskNetwork extends Addresses {
  namespace: NetworkNamespace;
}

export interface NetworkRequest {
  /** The task's ports. Ports with a hostPort are also exposed on the node's address. */
  ports: readonly ContainerPort[];
  /**
   * The UID and GID range of the task's user namespace. That user namespace will own the network namespace.
   * If unset, the host's user namespace is the owner.
   */
  userRange?: UserRange | undefined;
  rates?: NetworkRates;
  /** Whether the task gets only a loopback interface. */
  offline?: boolean;
}

/** Returns the directory of network namespace files, which are named by task uid. */
export function networkDirectory(runDirectory: string): string {
  return resolve(runDirectory, 'netns');
}

/** The stored network state for a task that has only a loopback interface. */
const loopbackOnly = { address: '127.0.0.1', result: {}, mappings: [], offline: true };

export class TaskNetworks {
  readonly #directory: string;
  readonly #options: TaskNetworksOptions;
  /**
   * Network setups in progress, by task uid. A task's containers start concurrently and must share one setup.
   */
  readonly #inProgress = new Map<string, Promise<TaskNetwork>>();
  /**
   * Limits how many task networks are checked or removed concurrently. After the agent restarts, an unlimited
   * number of these operations would starve its other work.
   */
  readonly #checks = new InFlightLimit(parallelChecks);
  /**
   * Serializes the creation of iptables rules that all tasks share. Concurrent calls would create duplicates.
   */
  readonly #sharedRules = new InFlightLimit(1);

  constructor(options: TaskNetworksOptions) {
    this.#directory = networkDirectory(options.runDirectory);
    this.#options = options;
  }

  /**
   * Returns the configuration for the `bridge` CNI plugin. Uses a dummy CIDR while the node has no task CIDR,
   * because the plugin requires one even for calls that allocate no address.
   */
  #bridge(given = this.#options.subnets()): PluginConfig {
    const { mtu } = this.#options;
    const subnets = given.length > 0 ? given : ['0.0.0.0/8'];
    return {
      type: 'bridge',
      bridge: taskBridge,
      isGateway: true,
      // Replace the bridge's address, because a node that was deleted and rejoined may have a different CIDR.
      forceAddress: true,
      ...(mtu === undefined ? {} : { mtu }),
      hairpinMode: true,
      ipam: {
        type: 'host-local',
        dataDir: this.#addressDirectory,
        ranges: subnets.map((subnet) => [{ subnet }]),
        routes: subnets.map((subnet) => ({ dst: familySyntax(subnet).everywhere })),
      },
    };
  }

  /** Returns the task's network, creating it if needed. */
  async ensure(uid: string, request: NetworkRequest): Promise<TaskNetwork> {
    const make = () => this.#ensure(uid, request).finally(() => this.#inProgress.delete(uid));
    return getOrCreate(this.#inProgress, uid, make);
  }

  async #ensure(
    uid: string,
    { ports, userRange, rates = {}, offline = false }: NetworkRequest,
  ): Promise<TaskNetwork> {
    const path = join(this.#directory, uid);
    const users = `${path}.users`;
    const known = this.#attachment(uid);
    if (known && (await isMounted(path)))
      return { namespace: { path, ...(known.hasUsers ? { users } : {}) }, ...addressesOf(known) };
    await this.remove(uid);
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    await makeNetworkNamespace(path, userRange, namespaceSysctls(this.#families(offline)));
    const hasUsers = userRange !== undefined;
    const attached = offline ? loopbackOnly : await this.#attach(uid, ports);
    const isLimited = !offline && hasRates(rates);
    if (isLimited) await runPlugin(callOf('ADD', uid, path), rateLimit(rates), attached.result);
    this.#write(uid, { ...attached, hasUsers, ...(isLimited ? { rates } : {}) });
    return { namespace: { path, ...(hasUsers ? { users } : {}) }, ...addressesOf(attached) };
  }

  #families(offline: boolean): Family[] {
    return offline ? [] : this.#options.subnets().map((subnet) => familySyntax(subnet).family);
  }

  /** Connects the task's network namespace to the node's bridge, and forwards the task's host ports to it. */
  async #attach(uid: string, ports: readonly ContainerPort[]): Promise<Omit<Attachment, 'hasUsers'>> {
    const path = join(this.#directory, uid);
    const { subnets: subnetsOf, masquerades = () => false } = this.#options;
    const subnets = subnetsOf();
    if (subnets.length === 0)
      throw new ApiError('ServiceUnavailable', 'the node has not been allocated a pod CIDR yet');
    const config = { ...this.#bridge(subnets), ipMasq: !masquerades() };
    const result = (await runPlugin(callOf('ADD', uid, path), config)) ?? {};
    if (isRootless) await routeThroughNode(path, result, subnets);
    for (const link of linksOf(result)) await this.#options.onLink?.(link);
    const mappings = ports.flatMap(mappingOf);
    if (mappings.length > 0)
      await this.#sharedRules.run(() => runPlugin(callOf('ADD', uid, path), portmap(mappings), result));
    const [address = '', secondAddress] = (result.ips ?? []).map((each) => each.address.split('/')[0]);
    return { ...addressesOf({ address, secondAddress }), result, mappings, ipMasq: config.ipMasq };
  }

  /** Replaces the bandwidth limits of a task whose network has already been set up. */
  async limit(uid: string, rates: NetworkRates): Promise<void> {
    const known = this.#attachment(uid);
    if (!known || known.offline || isDeepStrictEqual(known.rates ?? {}, rates)) return;
    const { rates: _before, ...attachment } = known;
    this.#write(uid, { ...attachment, rates: 'changing' });
    const call = callOf('DEL', uid, join(this.#directory, uid));
    await runPlugin(call, rateLimit({}), known.result);
    await removeQueues(known.result);
    if (hasRates(rates)) await runPlugin({ ...call, command: 'ADD' }, rateLimit(rates), known.result);
    this.#write(uid, { ...attachment, ...(hasRates(rates) ? { rates } : {}) });
  }

  /** Returns the path of the task's network namespace file, which may not exist. */
  pathOf(uid: string): string {
    return join(this.#directory, uid);
  }

  /**
   * Checks an existing task network with CNI CHECK. Returns the problem, or undefined if the network is
   * healthy. CNI CHECK is skipped without `hasAddresses`; see `restoreAddresses`.
   */
  async check(uid: string, { hasAddresses = true } = {}): Promise<string | undefined> {
    const path = join(this.#directory, uid);
    if (!(await isMounted(path))) return 'the network namespace no longer exists';
    const known = this.#attachment(uid);
    if (!known || known.offline || !hasAddresses) return undefined;
    try {
      // Skip CNI CHECK for the portmap plugin. Its check fails wrongly, because it looks for IPv6 rules that
      // it never created.
      const expected = withoutHostMacs(known.result);
      await this.#checks.run(() => runPlugin(callOf('CHECK', uid, path), this.#bridge(), expected));
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  /** Marks the task's network as broken, so that the next container start recreates it. */
  async giveUp(uid: string): Promise<void> {
    await rm(join(this.#directory, `${uid}.json`), { force: true });
  }

  /** Releases the task's IP address and removes its rules and namespace. Idempotent. */
  async remove(uid: string): Promise<void> {
    const path = join(this.#directory, uid);
    const files = ['', '.users', '.json', '.json.part'].map((suffix) => path + suffix);
    if (!files.some((file) => existsSync(file))) return;
    const known = this.#attachment(uid);
    if (!known?.offline) await this.#detach(uid, known);
    if (await tryWorker('unmountAndRemove', ...files)) return;
    await unmount(path);
    await unmount(`${path}.users`);
    for (const file of files) await rm(file, { force: true });
  }

  async #detach(uid: string, known: Attachment | undefined): Promise<void> {
    const path = join(this.#directory, uid);
    const call = callOf('DEL', uid, (await isMounted(path)) ? path : '');
    // If no CNI result was saved for the task, its network setup may have been interrupted at any step. In
    // that case, assume that there are port mappings to remove.
    const mappings = known ? known.mappings : [anyMapping];
    if (mappings.length > 0) await runPlugin(call, portmap(mappings), known?.result);
    if (!known || known.rates) await runPlugin(call, rateLimit({}), known?.result);
    if (known?.ipMasq === false && (await this.#detachWithoutPlugin(uid, known.result))) return;
    await runPlugin(call, this.#bridge(), known?.result);
    if (known?.ipMasq !== false) await removeMasquerading(uid);
  }

  /**
   * Does what the plugins `bridge` and `host-local` do to remove a task that has no masquerading rules: deletes its veth
   * pair, and then the file that reserves each address. Returns false if the plugins must do it.
   */
  async #detachWithoutPlugin(uid: string, result: CniResult): Promise<boolean> {
    const [{ link, addresses } = { link: '', addresses: [] }] = linksOf(result);
    const files = addresses.map((address) => join(this.#addressDirectory, networkName, address));
    const isReserved = files.length > 0 && files.every((file) => readIfExists(file).startsWith(uid));
    if (!isReserved || !(await tryWorker('deleteLink', link))) return false;
    for (const file of files) rmSync(file, { force: true });
    return true;
  }

  get #addressDirectory(): string {
    return resolve(this.#options.runDirectory, 'cni');
  }

  /**
   * Removes orphaned task networks, which are left behind when a deletion is interrupted. If one network
   * cannot be removed, the others are still removed.
   */
  async removeStrays(known: Pick<ReadonlySet<string>, 'has'>): Promise<void> {
    const names = await readdir(this.#directory).catch(ifMissing([]));
    const uids = [...new Set(names.map((name) => name.replace(/\..*$/, '')))];
    const strays = uids.filter((uid) => !known.has(uid));
    await allDone(strays.map((uid) => this.#checks.run(() => this.remove(uid))));
  }

  #write(uid: string, attachment: Attachment): void {
    writeStateSync(join(this.#directory, `${uid}.json`), attachment);
  }

  #attachment(uid: string): Attachment | undefined {
    return readStateSync<Attachment>(join(this.#directory, `${uid}.json`));
  }
}

/** Creates a network namespace at `path`, with its loopback interface up. A new user namespace with `range` owns it. */
async function makeNetworkNamespace(
  path: string,
  range: UserRange | undefined,
  sysctls: readonly string[],
): Promise<void> {
  const users = `${path}.users`;
  if (await tryWorker('makeNetwork', path, users, range ? idMapOf(range) : '', ...sysctls)) return;
  await makeNamespace('net', path, range && { range, path: users });
  await runStartCommand('nsenter', [`--net=${path}`, 'ip', 'link', 'set', 'lo', 'up']);
  await runStartCommand('nsenter', [`--net=${path}`, 'sysctl', '-eqw', ...sysctls]);
}

/**
 * Gives a task's interface its addresses and routes again. gVisor moves them into its own network stack, and does
 * not return them when the sandbox ends. Must not be called while a sandbox uses the namespace.
 */
export async function restoreAddresses({ path }: NetworkNamespace): Promise<void> {
  const { ips = [] } = (await readState<Attachment>(`${path}.json`))?.result ?? {};
  // One batch of `ip` handles only one IP family.
  for (const { address, gateway } of ips) {
    const input = `address replace ${address} dev eth0\nroute replace default via ${gateway}\n`;
    await runCommand('nsenter', [`--net=${path}`, 'ip', '-batch', '-'], { input });
  }
}

/** Returns the veth pairs of all tasks whose network setup is complete. */
export async function taskLinks(runDirectory: string): Promise<TaskLink[]> {
  const directory = networkDirectory(runDirectory);
  const files = (await readdir(directory).catch(ifMissing([]))).filter((name) => name.endsWith('.json'));
  const attachments = await Promise.all(files.map((name) => readState<Attachment>(join(directory, name))));
  return attachments.flatMap((attachment) => linksOf(attachment?.result ?? {}));
}

/**
 * Removes the MAC addresses of the bridge and of the host's end of the veth pair, so that CNI CHECK does not
 * compare them. udev (`MACAddressPolicy=persistent`) replaces them just after the plugin has recorded them,
 * which does not affect the task.
 */
function withoutHostMacs({ interfaces = [], ...result }: CniResult): CniResult {
  return {
    ...result,
    interfaces: interfaces.map(({ mac, ...link }) => (link.sandbox && mac ? { ...link, mac } : link)),
  };
}

function linksOf({ interfaces = [], ips = [] }: CniResult): TaskLink[] {
  const link = interfaces.find(({ name, sandbox }) => !sandbox && name.startsWith('veth'))?.name;
  const mac = interfaces.find(({ sandbox }) => sandbox)?.mac;
  const addresses = ips.map(({ address }) => address.split('/')[0] ?? '');
  return link && mac ? [{ link, mac, addresses }] : [];
}

const addressesOf = ({ address, secondAddress }: Addresses): Addresses => ({
  address,
  ...(secondAddress === undefined ? {} : { secondAddress }),
});

/**
 * Returns the sysctls for a task's network namespace:
 * - Any user may bind low ports and use ping.
 * - IPv6 autoconfiguration is off, because link-local addresses would let tasks bypass network policies.
 * - Duplicate address detection is off, because it takes a second.
 * - Router advertisements are ignored, because any task could forge them.
 */
export function namespaceSysctls(families: readonly Family[]): string[] {
  const ipv6 = families.includes(6)
    ? ['addr_gen_mode=1', 'accept_dad=0', 'accept_ra=0', 'autoconf=0']
    : ['disable_ipv6=1'];
  return [
    'net.ipv4.ip_unprivileged_port_start=0',
    pingForAll,
    ...ipv6.map((setting) => `net.ipv6.conf.default.${setting}`),
  ];
}

/**
 * Unmounts each task's network namespace file. `gantry down` calls this. The node's bridge, rules and
 * addresses need no cleanup here, because they are deleted together with the node's own network namespace.
 */
export async function unmountTaskNetworks(runDirectory: string): Promise<void> {
  const directory = networkDirectory(runDirectory);
  for (const name of await readdir(directory).catch(ifMissing([]))) await unmount(join(directory, name));
}

function callOf(command: CniCall['command'], uid: string, netns: string): CniCall {
  return { command, containerId: uid, netns, interfaceName: 'eth0' };
}

function mappingOf({ hostPort = 0, containerPort, protocol, hostIP }: ContainerPort): PortMapping[] {
  if (hostPort === 0) return [];
  const on = hostIP ? { hostIP } : {};
  return [{ hostPort, containerPort, protocol: protocol.toLowerCase(), ...on }];
}

/**
 * A dummy port mapping to pass with the CNI DEL command. The portmap plugin removes all of a task's rules
 * when given any mapping, and does nothing when given none.
 */
const anyMapping: PortMapping = { hostPort: 1, containerPort: 1, protocol: 'tcp' };

function portmap(portMappings: readonly PortMapping[]): PluginConfig {
  return { type: 'portmap', backend: 'iptables', snat: true, runtimeConfig: { portMappings } };
}

/**
 * Removes any leftover masquerade rules of the task. The bridge plugin leaves these rules behind if the
 * task's interface was already deleted. Call this function after the plugin has run, because the plugin fails
 * if the rules are missing.
 */
async function removeMasquerading(uid: string): Promise<void> {
  const { stdout } = await tryCommand('iptables', ['-t', 'nat', '-S', 'POSTROUTING']);
  const rules = stdout.split('\n').filter((line) => line.includes(uid));
  if (rules.length === 0) return;
  const chains = new Set(rules.map((rule) => rule.split(' ').at(-1)));
  const removals = [
    ...rules.map((rule) => rule.replace('-A', '-D')),
    ...[...chains].flatMap((chain) => [`-F ${chain}`, `-X ${chain}`]),
  ];
  await runCommand('iptables-restore', ['--noflush'], { input: `*nat\n${removals.join('\n')}\nCOMMIT\n` });
}

/** Removes the task bridge. Idempotent. */
export async function removeTaskBridge(): Promise<void> {
  await tryCommand('ip', ['link', 'delete', taskBridge]);
}

async function isMounted(path: string): Promise<boolean> {
  return (await mountPoints()).includes(path);
}

async function unmount(path: string): Promise<void> {
  while (await isMounted(path)) {
    const { exitCode } = await tryCommand('umount', [path]);
    if (exitCode !== 0) await runCommand('umount', ['--lazy', path]);
  }
}
