/** Describes an installed machine's components, based on machine.json. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { allAddresses } from '../../nodeagent/network/ip-family.ts';
import {
  agentProgram,
  apiServerProgram,
  controllersProgram,
  schedulerProgram,
  toArgs,
} from '../command-lines.ts';
import {
  type Component,
  type ComponentProgram,
  type Installation,
  logFileOf,
  processOf,
} from '../component.ts';
import { agentPort } from '../default-ports.ts';
import { memberArgs } from '../etcd/store-member.ts';
import { packagesOfAgentFlags } from '../host/system-packages.ts';
import type { ControlPlanePlan } from '../plan.ts';
import { meshFiles } from '../wireguard/own-peer.ts';
import { rangesOf } from './cluster-ranges.ts';
import { filtersEtcd } from './exposure.ts';
import {
  kubeconfigIn,
  type MachineHome,
  type MachineRecord,
  meshOf,
  reachableAddress,
  type ServerRecord,
} from './machine-home.ts';

export interface ComponentOptions {
  installation: Installation;
  isRoot: boolean;
  /** Whether each component writes to its own log file instead of the supervisor's output. */
  hasLogs: boolean;
}

/**
 * Returns the Gantry installation from which the machine's components run. After `gantry upgrade`, this is
 * the release directory that the upgrade recorded. Otherwise it is `own`, the installation of the calling
 * process.
 */
export function installationOf(machine: MachineRecord | undefined, own: Installation): Installation {
  if (machine?.release === undefined) return own;
  return { node: programOf(machine, 'node') ?? own.node, dist: join(machine.release, 'dist') };
}

/** Returns the program that the machine's etcd member runs. */
export function etcdOf(machine: MachineRecord): string {
  return programOf(machine, 'etcd') ?? 'etcd';
}

/** After a downgrade, a build that does not know `programs` may have deleted their release. */
function programOf({ programs }: MachineRecord, name: 'node' | 'etcd'): string | undefined {
  const path = programs?.[name];
  return path !== undefined && existsSync(path) ? path : undefined;
}

/**
 * Returns the names of the sets of system packages that the machine's components require. The sets are
 * defined in cluster/system-packages.sh.
 */
export function packagesOf(machine: MachineRecord): string[] {
  const { agent, server } = machine;
  const hasContainers = agent !== undefined && agent.driver !== 'unconfined';
  return [
    ...(hasContainers ? ['node', ...packagesOfAgentFlags(agent.flags)] : []),
    ...(server?.member ? ['etcd'] : []),
    ...(!hasContainers && filtersEtcd(machine) ? ['port-filter'] : []),
    ...(meshOf(machine) ? ['wireguard'] : []),
  ];
}

/** Returns the machine's components in start order. */
export function machineComponents(
  home: MachineHome,
  machine: MachineRecord,
  { installation: own, isRoot, hasLogs }: ComponentOptions,
): Component[] {
  if (machine.server?.member?.isJoining) return [];
  const installation = installationOf(machine, own);
  const toComponent = (program: ComponentProgram): Component => processOf(installation, program);
  const server = machine.server?.member?.isRemoved
    ? []
    : [...storeMember(home, machine), ...serverPrograms(home, machine).map(toComponent)];
  const agent = machine.agent ? [toComponent(nodeProgram(home, machine, isRoot))] : [];
  return [...server, ...agent].map((part) =>
    hasLogs ? { ...part, logFile: logFileOf(home, part.name) } : part,
  );
}

function storeMember(home: MachineHome, machine: MachineRecord): Component[] {
  const { name, address, server } = machine;
  if (!server?.member) return [];
  const { joining } = server.member;
  const args = memberArgs({ name, address }, { directory: home.store, pki: home.storePki, joining });
  return [{ name: 'etcd', command: etcdOf(machine), args }];
}

export function controlPlanePlan(
  home: MachineHome,
  machine: MachineRecord,
  server: ServerRecord,
): ControlPlanePlan {
  const { cluster, name, address } = machine;
  const addresses = ['127.0.0.1', address];
  const reachable = reachableAddress(machine);
  const outer = [reachable, meshOf(machine)?.localAddress ?? address].filter((each) => each !== address);
  return {
    cluster,
    home,
    kubeconfigOf: (user) => kubeconfigIn(home, user),
    identitySuffix: `on-${name}`,
    store: server.store,
    etcd: server.member && {
      dataDirectory: home.store,
      commonName: name,
      hosts: addresses,
      acceptsMembers: true,
    },
    port: server.port,
    addresses,
    externalAddress: reachable === address ? undefined : reachable,
    names: [
      ...allAddresses(machine),
      ...new Set(outer),
      name,
      ...(server.hostName ? [server.hostName] : []),
      ...server.names,
    ],
    ranges: rangesOf(machine),
    settings: server,
    hasJoined: server.hasJoined,
  };
}

function serverPrograms(home: MachineHome, machine: MachineRecord): ComponentProgram[] {
  if (!machine.server) return [];
  const plan = controlPlanePlan(home, machine, machine.server);
  const socket = join(home.run, 'dashboard.sock');
  const dashboard = { server: `https://127.0.0.1:${plan.port}`, 'ca-file': join(home.pki, 'ca.crt'), socket };
  return [
    apiServerProgram(plan, { 'dashboard-socket': socket }),
    controllersProgram(plan),
    schedulerProgram(plan),
    { name: 'dashboard', entry: 'cluster/dashboard/main.js', args: toArgs(dashboard), role: 'dashboard' },
  ];
}

export function nodeProgram(home: MachineHome, machine: MachineRecord, isRoot: boolean): ComponentProgram {
  const { cluster, name, server, agent } = machine;
  const plan = {
    cluster,
    name,
    addresses: allAddresses(machine),
    port: agentPort,
    kubeconfig: kubeconfigIn(home, 'node'),
    pki: home.pki,
    // A server's supervisor renews the certificates of the server's own agent.
    rotatesCertificates: !server,
    rootDirectory: home.nodeRoot,
    runDirectory: home.nodeRun,
    machineDirectories: [home.config, home.data, home.run],
    driver: agent?.driver ?? 'auto',
    taskCidr: isRoot ? 'auto' : undefined,
    ownsNetwork: isRoot,
    userFlags: agent?.flags ?? [],
  };
  return agentProgram(plan, {
    'share-proxy': agent?.sharesProxy && 'auto',
    'external-address': machine.externalAddress,
    'wireguard-status': meshOf(machine) && meshFiles(home).status,
    'trusted-networks': isRoot && machine.trustedNetworks,
    'nodeport-addresses': isRoot && machine.nodePortAddresses,
  });
}
