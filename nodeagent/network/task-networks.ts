/**
 * Networks of their own for tasks that ask for one (`hostNetwork: false`): a network namespace per task, on a
 * bridge of the node, made by the CNI plugins bridge, host-local, and where they are needed portmap (hostPort) and bandwidth (limits).
 *
 *   <run>/netns/<uid>         the namespace, as a mounted file
 *   <run>/netns/<uid>.users   the user namespace it belongs to, where the task has users of its own
 *   <run>/netns/<uid>.json    the plugins' result: written last, so that it says the network is whole
 *
 * Invariant: whatever step an agent died at, `ensure` makes it anew and `remove` leaves nothing.
 */
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { NetworkRates } from '../../api/kinds/tasks/bandwidth.ts';
import type { ContainerPort } from '../../api/kinds/tasks/task-spec.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import type { Family } from '../../lib/ip-address.ts';
import { runCommand, tryCommand } from '../command.ts';
import { mountPoints } from '../mounts.ts';
import type { NetworkNamespace, UserRange } from '../runtime/runtime.ts';
import { runStartCommand } from '../start-command.ts';
import { allDone } from '../task/all-done.ts';
import { type CniCall, type CniResult, type PluginConfig, runPlugin } from './cni.ts';
import { type Addresses, type FamilyWords, familyWords, wordsOf } from './ip-family.ts';
import { makeNetworkNamespace } from './network-namespace.ts';
import { hasRates, rateLimit, removeQueues } from './rate-limit.ts';
import { taskBridge } from './service-table.ts';

export interface TaskNetworksOptions {
  /** Wiped by a reboot, as namespaces are. */
  runDirectory: string;
  /** Addresses of tasks are taken from these: `10.88.1.0/24`, or one of each IP family; none: they can have none yet. */
  subnets: () => readonly string[];
  /** Whether the node sees to it that tasks go out as the node; default: each task has rules for that. */
  masquerades?: () => boolean;
  /** How long packets may be on the node's own link; default: as Ethernet has it. */
  mtu?: number | undefined;
  /** Called with the link of a task before anything runs in its network. */
  onLink?: (link: TaskLink) => Promise<void>;
}

/** How a task is connected to the bridge. */
export interface TaskLink {
  /** The node's end. */
  link: string;
  /** Hardware address of the task's end. */
  mac: string;
  addresses: string[];
}

const parallelChecks = 4;

interface Attachment extends Addresses {
  hasUsers: boolean;
  result: CniResult;
  mappings: PortMapping[];
  /** What its traffic is limited to; absent: nothing. `changing`: an agent was killed while it set that. */
  rates?: NetworkRates | 'changing';
  /** No plugin has done anything for it. */
  offline?: boolean;
}

interface PortMapping {
  hostPort: number;
  containerPort: number;
  /** In lower case. */
  protocol: string;
  hostIP?: string;
}

export interface TaskNetwork extends Addresses {
  namespace: NetworkNamespace;
}

export interface NetworkWish {
  /** Those with a hostPort are also reached on the node's address. */
  ports: readonly ContainerPort[];
  /** The task's own users, whose network it is to be; absent: the node's. */
  userRange?: UserRange | undefined;
  rates?: NetworkRates;
  /** Only the loopback. */
  offline?: boolean;
}

/** Where the namespaces are, each in a file with the uid of its task. */
export function networkDirectory(runDirectory: string): string {
  return join(runDirectory, 'netns');
}

/** Of a task that has only its loopback. */
const nowhere = { address: '127.0.0.1', result: {}, mappings: [], offline: true };

export class TaskNetworks {
  readonly #directory: string;
  readonly #runDirectory: string;
  readonly #options: Omit<TaskNetworksOptions, 'runDirectory'>;
  /** The containers of a task start side by side; one makes the network, the others find it. */
  readonly #inHand = new Map<string, Promise<TaskNetwork>>();
  /** An agent that starts again has all its tasks to look after, not just their networks. */
  readonly #checks = new InFlightLimit(parallelChecks);
  readonly #acceptsForwarded = new Set<FamilyWords>();
  /** Rules that all tasks share are made when they are missed: two at once would both. */
  readonly #sharedRules = new InFlightLimit(1);

  constructor({ runDirectory, ...options }: TaskNetworksOptions) {
    this.#directory = networkDirectory(runDirectory);
    this.#runDirectory = runDirectory;
    this.#options = options;
  }

  /** The plugin wants a range also where it takes no address from it. */
  #bridge(given = this.#options.subnets()): PluginConfig {
    const { mtu } = this.#options;
    const subnets = given.length > 0 ? given : ['0.0.0.0/8'];
    return {
      type: 'bridge',
      bridge: taskBridge,
      isGateway: true,
      // A node that was deleted and has joined again may have another part.
      forceAddress: true,
      ...(mtu === undefined ? {} : { mtu }),
      hairpinMode: true,
      ipam: {
        type: 'host-local',
        dataDir: join(this.#runDirectory, 'cni'),
        ranges: subnets.map((subnet) => [{ subnet }]),
        routes: subnets.map((subnet) => ({ dst: familyWords(subnet).everywhere })),
      },
    };
  }

  /** The network of the task, made if it is not there. */
  async ensure(uid: string, wish: NetworkWish): Promise<TaskNetwork> {
    const before = this.#inHand.get(uid);
    if (before) return before;
    const making = this.#ensure(uid, wish).finally(() => this.#inHand.delete(uid));
    this.#inHand.set(uid, making);
    return making;
  }

  async #ensure(
    uid: string,
    { ports, userRange, rates = {}, offline = false }: NetworkWish,
  ): Promise<TaskNetwork> {
    const path = join(this.#directory, uid);
    const users = `${path}.users`;
    const known = await this.#attachment(uid);
    if (known && (await isMounted(path)))
      return { namespace: { path, ...(known.hasUsers ? { users } : {}) }, ...addressesOf(known) };
    await this.remove(uid);
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    await makeNetworkNamespace(path, userRange && { range: userRange, path: users });
    await runStartCommand('nsenter', [`--net=${path}`, 'ip', 'link', 'set', 'lo', 'up']);
    await runStartCommand('nsenter', [
      `--net=${path}`,
      'sysctl',
      '-eqw',
      ...ownSettings(this.#families(offline)),
    ]);
    const hasUsers = userRange !== undefined;
    const attached = offline ? nowhere : await this.#attach(uid, ports);
    const isLimited = !offline && hasRates(rates);
    if (isLimited) await runPlugin(callOf('ADD', uid, path), rateLimit(rates), attached.result);
    await this.#write(uid, { ...attached, hasUsers, ...(isLimited ? { rates } : {}) });
    return { namespace: { path, ...(hasUsers ? { users } : {}) }, ...addressesOf(attached) };
  }

  #families(offline: boolean): Family[] {
    return offline ? [] : this.#options.subnets().map((subnet) => familyWords(subnet).family);
  }

  /** To the bridge of the node, with ports of the node that lead to it. */
  async #attach(uid: string, ports: readonly ContainerPort[]): Promise<Omit<Attachment, 'hasUsers'>> {
    const path = join(this.#directory, uid);
    const { subnets: subnetsOf, masquerades = () => false } = this.#options;
    const subnets = subnetsOf();
    if (subnets.length === 0)
      throw new ApiError('ServiceUnavailable', 'the node has no addresses for its tasks yet');
    const config = { ...this.#bridge(subnets), ipMasq: !masquerades() };
    const result = (await runPlugin(callOf('ADD', uid, path), config)) ?? {};
    for (const link of linksOf(result)) await this.#options.onLink?.(link);
    for (const words of subnets.map(familyWords)) {
      if (!this.#acceptsForwarded.has(words)) await this.#sharedRules.run(() => acceptForwarded(words));
      this.#acceptsForwarded.add(words);
    }
    const mappings = ports.flatMap(mappingOf);
    if (mappings.length > 0)
      await this.#sharedRules.run(() => runPlugin(callOf('ADD', uid, path), portmap(mappings), result));
    const [address = '', secondAddress] = (result.ips ?? []).map((each) => each.address.split('/')[0]);
    return { ...addressesOf({ address, secondAddress }), result, mappings };
  }

  /** Limits the traffic of a network that is in use to these rates, and to no others. */
  async limit(uid: string, rates: NetworkRates): Promise<void> {
    const known = await this.#attachment(uid);
    if (!known || known.offline || isDeepStrictEqual(known.rates ?? {}, rates)) return;
    const { rates: _before, ...attachment } = known;
    await this.#write(uid, { ...attachment, rates: 'changing' });
    const call = callOf('DEL', uid, join(this.#directory, uid));
    await runPlugin(call, rateLimit({}), known.result);
    await removeQueues(known.result);
    if (hasRates(rates)) await runPlugin({ ...call, command: 'ADD' }, rateLimit(rates), known.result);
    await this.#write(uid, { ...attachment, ...(hasRates(rates) ? { rates } : {}) });
  }

  /** Where the namespace of the task is, if it has one. */
  pathOf(uid: string): string {
    return join(this.#directory, uid);
  }

  /** What is wrong with a network that was whole once, as its plugin says; undefined: nothing. */
  async check(uid: string): Promise<string | undefined> {
    const path = join(this.#directory, uid);
    if (!(await isMounted(path))) return 'its namespace is gone';
    const known = await this.#attachment(uid);
    if (!known || known.offline) return undefined;
    try {
      // portmap is not asked: it misses rules for IPv6, which it never made.
      await this.#checks.run(() => runPlugin(callOf('CHECK', uid, path), this.#bridge(), known.result));
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  /** It is not whole any more: the next container to start gets a new one. */
  async giveUp(uid: string): Promise<void> {
    await rm(join(this.#directory, `${uid}.json`), { force: true });
  }

  /** Gives back the address, takes out the rules and the namespace. Repeatable. */
  async remove(uid: string): Promise<void> {
    const path = join(this.#directory, uid);
    const names = await readdir(this.#directory).catch(() => []);
    if (!names.some((name) => name.startsWith(uid))) return;
    const known = await this.#attachment(uid);
    if (!known?.offline) await this.#detach(uid, known);
    await unmount(path);
    await unmount(`${path}.users`);
    for (const name of [`${uid}.json`, `${uid}.json.part`, `${uid}.users`, uid])
      await rm(join(this.#directory, name), { force: true });
  }

  async #detach(uid: string, known: Attachment | undefined): Promise<void> {
    const path = join(this.#directory, uid);
    const call = callOf('DEL', uid, (await isMounted(path)) ? path : '');
    // Without its result nobody knows whether it got as far as the rules.
    const mappings = known ? known.mappings : [anyMapping];
    if (mappings.length > 0) await runPlugin(call, portmap(mappings), known?.result);
    if (!known || known.rates) await runPlugin(call, rateLimit({}), known?.result);
    await runPlugin(call, this.#bridge(), known?.result);
    await removeMasquerading(uid);
  }

  /** Networks of tasks nobody knows, left by a deletion cut short. One that cannot be removed holds up no other. */
  async removeStrays(known: Pick<ReadonlySet<string>, 'has'>): Promise<void> {
    const names = await readdir(this.#directory).catch(() => []);
    const uids = [...new Set(names.map((name) => name.replace(/\..*$/, '')))];
    const strays = uids.filter((uid) => !known.has(uid));
    await allDone(strays.map((uid) => this.#checks.run(() => this.remove(uid))));
  }

  async #write(uid: string, attachment: Attachment): Promise<void> {
    const path = join(this.#directory, `${uid}.json`);
    await writeFile(`${path}.part`, JSON.stringify(attachment));
    await rename(`${path}.part`, path);
  }

  #attachment(uid: string): Promise<Attachment | undefined> {
    return readAttachment(join(this.#directory, `${uid}.json`));
  }
}

async function readAttachment(file: string): Promise<Attachment | undefined> {
  try {
    return JSON.parse(await readFile(file, 'utf8')) as Attachment;
  } catch {
    return undefined;
  }
}

/** Of all tasks whose networks are whole. */
export async function taskLinks(runDirectory: string): Promise<TaskLink[]> {
  const directory = networkDirectory(runDirectory);
  const files = (await readdir(directory).catch(() => [])).filter((name) => name.endsWith('.json'));
  const attachments = await Promise.all(files.map((name) => readAttachment(join(directory, name))));
  return attachments.flatMap((attachment) => linksOf(attachment?.result ?? {}));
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
 * All its ports are the task's, whoever it runs as, and everybody may ping. Of IPv6 it has the address that it is given, and none that the
 * kernel would make up, by which tasks of a node reach each other past all policies. It does not ask whether somebody else has it,
 * which takes a second, and hears no routers: any task could say that it is one.
 */
function ownSettings(families: readonly Family[]): string[] {
  const ipv6 = families.includes(6)
    ? ['addr_gen_mode=1', 'accept_dad=0', 'accept_ra=0', 'autoconf=0']
    : ['disable_ipv6=1'];
  return [
    'net.ipv4.ip_unprivileged_port_start=0',
    'net.ipv4.ping_group_range=0 2147483647',
    ...ipv6.map((setting) => `net.ipv6.conf.default.${setting}`),
  ];
}

/** For `gantry down`: the bridge, its rules and all addresses go with the node's namespace; only mounts are left. */
export async function unmountTaskNetworks(runDirectory: string): Promise<void> {
  const directory = networkDirectory(runDirectory);
  for (const name of await readdir(directory).catch(() => [])) await unmount(join(directory, name));
}

function callOf(command: CniCall['command'], uid: string, netns: string): CniCall {
  return { command, containerId: uid, netns, interfaceName: 'eth0' };
}

function mappingOf({ hostPort = 0, containerPort, protocol, hostIP }: ContainerPort): PortMapping[] {
  if (hostPort === 0) return [];
  const on = hostIP ? { hostIP } : {};
  return [{ hostPort, containerPort, protocol: protocol.toLowerCase(), ...on }];
}

/** The plugin takes out all rules of a task, whichever port it is told; told of none, it does nothing. */
const anyMapping: PortMapping = { hostPort: 1, containerPort: 1, protocol: 'tcp' };

function portmap(portMappings: readonly PortMapping[]): PluginConfig {
  return { type: 'portmap', backend: 'iptables', snat: true, runtimeConfig: { portMappings } };
}

/** A task's own rules, where it has some. The bridge plugin leaves them when the interface is gone before it, and fails when they are. */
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

const forwardRules = ['--in-interface', '--out-interface'].map((interfaceOf) => [
  'FORWARD',
  interfaceOf,
  taskBridge,
  ...['--jump', 'ACCEPT'],
]);

/** What a node passes on to its tasks and from them, Docker has the kernel drop unless somebody says otherwise. */
async function acceptForwarded({ iptables, family }: FamilyWords): Promise<void> {
  for (const rule of forwardRules) {
    const { exitCode } = await tryCommand(iptables, ['--wait', '--check', ...rule]);
    // A kernel that has no such table for IPv6 drops nothing by it.
    const insert = family === 6 ? tryCommand : runCommand;
    if (exitCode !== 0) await insert(iptables, ['--wait', '--insert', ...rule]);
  }
}

/** What all tasks of a node share. Repeatable. */
export async function removeTaskBridge(): Promise<void> {
  await tryCommand('ip', ['link', 'delete', taskBridge]);
  for (const { iptables } of Object.values(wordsOf))
    for (const rule of forwardRules) await tryCommand(iptables, ['--wait', '--delete', ...rule]);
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
