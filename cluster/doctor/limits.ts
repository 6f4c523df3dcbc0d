/**
 * Checks that the kernel's limits suffice for a full node in a cluster of the current size. The estimates are for
 * ordinary tasks, so the check also reports a limit that is nearly reached, whatever the estimate.
 */
import { Node } from '../../api/kinds/resources.ts';
import { wholeUnits } from '../../api/meta/quantity.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect } from '../../client/http-client.ts';
import { counted } from '../../lib/plural.ts';
import { machineCapacity } from '../../nodeagent/node/machine.ts';
import {
  type KernelLimit,
  type KernelLimits,
  readKernelLimits,
} from '../../nodeagent/stats/kernel-limits.ts';
import { isAlive } from '../host/process-identity.ts';
import { rangesOf } from '../install/cluster-ranges.ts';
import { kubeconfigIn } from '../install/machine-home.ts';
import { readComponents } from '../supervisor.ts';
import { type Finding, findingsOf, problemsOr } from './finding.ts';
import { agentOf, type Host } from './host.ts';

const { ok, warning } = findingsOf('limits');

/** What a machine must be able to handle. */
export interface Load {
  /** The node's task capacity, or 0 on a machine without an agent. */
  tasks: number;
  nodes: number;
  usesIpv6: boolean;
}

type LimitName = Exclude<keyof KernelLimits, 'memoryBytes' | 'hasSystemd'>;

interface Rule {
  /** The name by which the user knows the limit. */
  setting: string;
  needed: (load: Load, limits: KernelLimits) => number;
  /** What happens at the limit. */
  effect: string;
  /** Returns the shell command that raises the limit, now and after a reboot. */
  fix: (value: number, limits: KernelLimits) => string;
}

/** Each limit has its own file, so that one command does not undo another. */
function persist(name: string, ...settings: string[]): string {
  const file = `/etc/sysctl.d/90-gantry-${name}.conf`;
  return `printf '%s\\n' ${settings.join(' ')} >${file} && sysctl -p ${file}`;
}

const sysctl = (name: string, setting: string): Pick<Rule, 'setting' | 'fix'> => ({
  setting,
  fix: (value) => persist(name, `${setting}=${value}`),
});

function neighbourTable(family: 'ipv4' | 'ipv6', needed: Rule['needed']): Rule {
  const prefix = `net.${family}.neigh.default.gc_thresh`;
  return {
    setting: `${prefix}3`,
    needed,
    effect: 'the kernel drops packets to new neighbours',
    fix: (value) => persist(`neighbours-${family}`, `${prefix}2=${value / 2}`, `${prefix}3=${value}`),
  };
}

const ownFilesNeeded = ({ tasks, nodes }: Load): number => 1024 + 16 * tasks + 8 * nodes;

const rules: Readonly<Record<LimitName, Rule>> = {
  // All network namespaces share one table. A task and its gateway have an entry for each other, and the task has
  // more for the tasks on its node that it talks to. IPv6 adds link-local addresses.
  neighbours4: neighbourTable('ipv4', ({ tasks, nodes }) => 128 + 4 * tasks + nodes),
  neighbours6: neighbourTable('ipv6', ({ tasks, nodes, usesIpv6 }) =>
    usesIpv6 ? 128 + 6 * tasks + 2 * nodes : 0,
  ),
  conntrack: {
    setting: 'net.netfilter.nf_conntrack_max',
    // Up to 1 GiB, the kernel's default is small, but memory runs out long before the node has all its tasks.
    needed: ({ tasks, nodes }, { memoryBytes }) => (memoryBytes > 2 ** 30 ? 512 * tasks : 0) + 16 * nodes,
    effect: 'the kernel drops new connections',
    // At boot, the setting exists only if its module is loaded first.
    fix: (value) =>
      `echo nf_conntrack >/etc/modules-load.d/gantry-conntrack.conf && ${persist('conntrack', `net.netfilter.nf_conntrack_max=${value}`)}`,
  },
  inotifyInstances: {
    ...sysctl('inotify-instances', 'fs.inotify.max_user_instances'),
    // With cgroup v2, conmon takes one instance for each container.
    needed: ({ tasks }) => 16 + tasks,
    effect: 'programs that watch files fail with "too many open files"',
  },
  inotifyWatches: {
    ...sysctl('inotify-watches', 'fs.inotify.max_user_watches'),
    needed: ({ tasks }) => 1024 + 64 * tasks,
    effect: 'programs that watch files fail with "no space left on device"',
  },
  files: {
    ...sysctl('files', 'fs.file-max'),
    needed: ({ tasks, nodes }) => 4096 + 256 * tasks + 8 * nodes,
    effect: 'programs cannot open files or connections',
  },
  filesPerProcess: {
    ...sysctl('files-per-process', 'fs.nr_open'),
    needed: ownFilesNeeded,
    effect: 'Gantry cannot open files or connections',
  },
  ownFiles: {
    setting: "Gantry's limit of open files",
    needed: ownFilesNeeded,
    effect: 'Gantry cannot open files or connections',
    fix: (value, { hasSystemd }) =>
      hasSystemd
        ? `mkdir -p /etc/systemd/system/gantry.service.d && printf '[Service]\\nLimitNOFILE=${value}\\n' >/etc/systemd/system/gantry.service.d/open-files.conf && systemctl daemon-reload && systemctl restart gantry`
        : `echo 'root - nofile ${value}' >/etc/security/limits.d/gantry.conf # then log in again, and restart Gantry`,
  },
};

const nearlyFull = 0.8;

/** Returns a warning for each limit that is too low. */
export function limitProblems(limits: KernelLimits, load: Load): Finding[] {
  return Object.entries(rules).flatMap(([name, rule]) => {
    const limit = limits[name as LimitName];
    const shortfall = shortfallOf(limit, rule.needed(load, limits), load);
    if (!shortfall) return [];
    const value = 2 ** Math.ceil(Math.log2(shortfall.wanted));
    return warning(
      `${rule.setting} is ${limit.max}, ${shortfall.reason}; at the limit, ${rule.effect}`,
      `run as root: ${rule.fix(value, limits)}`,
    );
  });
}

function shortfallOf(
  { max = Number.POSITIVE_INFINITY, used = 0, overflows = 0 }: KernelLimit,
  needed: number,
  load: Load,
): { reason: string; wanted: number } | undefined {
  // Only a reboot resets the counter, so ignore it once every task can have an entry for every other.
  const fullMesh = Math.max(2 * needed + load.tasks ** 2, 4096);
  if (overflows > 0 && max < fullMesh)
    return { reason: 'and the table has overflowed since the machine booted', wanted: fullMesh };
  if (max < needed)
    return { reason: `but ${loadText(load)} can need ${needed}`, wanted: 2 * Math.max(needed, used) };
  if (used > max * nearlyFull) return { reason: 'and more than 80% are in use', wanted: 4 * max };
  return undefined;
}

function loadText({ tasks, nodes }: Load): string {
  const machine = tasks > 0 ? `a node with ${counted(tasks, 'task')}` : 'a server';
  return `${machine} in a cluster of ${counted(nodes, 'node')}`;
}

export async function checkLimits(host: Host): Promise<Finding[]> {
  if (process.platform !== 'linux') return [];
  const agent = agentOf(host);
  const load = {
    tasks: agent ? wholeUnits(machineCapacity(agent.capacity)['pods'] ?? 0) : 0,
    nodes: await countNodes(host),
    usesIpv6: rangesOf(host.machine).tasks.includes(':'),
  };
  const { supervisor } = await readComponents(host.home);
  const pid = supervisor && isAlive(supervisor) ? supervisor.pid : undefined;
  const limits = await readKernelLimits(pid);
  // A systemd unit sets its own limit. Without systemd, Gantry will inherit the limit of this command.
  if (pid === undefined && limits.hasSystemd) limits.ownFiles = {};
  return problemsOr(limitProblems(limits, load), ok(`the kernel's limits suffice for ${loadText(load)}`));
}

/** Returns 1 if there is no cluster yet, or if it does not respond. */
async function countNodes({ apiServer, known, home }: Host): Promise<number> {
  try {
    const config = apiServer ?? (known?.server && (await loadClusterConfig([kubeconfigIn(home, 'admin')])));
    if (!config) return 1;
    const client = connect(config, { deadlineMs: 3000 });
    const { items, metadata } = await client.list(Node, { limit: 1 }).finally(() => client.close());
    return Math.max(1, items.length + (metadata.remainingItemCount ?? 0));
  } catch {
    return 1;
  }
}
