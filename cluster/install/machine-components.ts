/** Builds the command lines of a machine's components from machine.json. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { defaultServiceCidr } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import { defaultClusterRange } from '../../controllers/networking/node-ipam/cluster-range.ts';
import { allAddresses } from '../../nodeagent/network/ip-family.ts';
import { apiServerSettingsArgs } from '../api-server-settings.ts';
import { type Component, type Installation, type Program, processOf } from '../component.ts';
import { agentPort } from '../default-ports.ts';
import { memberArgs } from '../etcd/store-member.ts';
import { rangesOf } from './cluster-ranges.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord, type ServerRecord } from './machine-home.ts';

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
  return machine?.release === undefined ? own : { ...own, dist: join(machine.release, 'dist') };
}

/**
 * Returns the names of the sets of system packages that the machine's components require. The sets are
 * defined in cluster/system-packages.sh.
 */
export function packagesOf({ agent, server }: MachineRecord): string[] {
  return [...(agent && agent.driver !== 'unconfined' ? ['node'] : []), ...(server?.member ? ['etcd'] : [])];
}

/** Returns the machine's components in start order. */
export function machineComponents(
  home: MachineHome,
  machine: MachineRecord,
  { installation: own, isRoot, hasLogs }: ComponentOptions,
): Component[] {
  const installation = installationOf(machine, own);
  const toPart = (program: Program): Component => processOf(installation, program);
  const server = machine.server?.member?.isRemoved
    ? []
    : [...storeMember(home, machine), ...serverPrograms(home, machine).map(toPart)];
  return [...server, ...agentPrograms(home, machine, isRoot).map(toPart)].map((part) => ({
    ...part,
    ...(hasLogs ? { logFile: join(home.logs, `${part.name}.log`) } : {}),
  }));
}

function storeMember(home: MachineHome, { name, address, server }: MachineRecord): Component[] {
  if (!server?.member) return [];
  const { joining } = server.member;
  const args = memberArgs({ name, address }, { directory: home.store, pki: home.storePki, joining });
  return [{ name: 'etcd', command: 'etcd', args }];
}

/**
 * Returns the path, without extension, of the CA files with which a server signs certificates. The cluster's
 * first server uses the root CA, until a CA rotation gives it an intermediate CA. Every server that joined
 * later uses its own intermediate CA.
 */
export function signingCaPath(directory: string, { hasJoined }: Pick<ServerRecord, 'hasJoined'>): string {
  return join(directory, hasJoined || existsSync(join(directory, 'authority.crt')) ? 'authority' : 'ca');
}

function serverPrograms(home: MachineHome, record: MachineRecord): Program[] {
  const { name: machine, address, server } = record;
  if (!server) return [];
  const { tasks, services } = rangesOf(record);
  // Use a stable leader election identity, so that a restarted process takes over immediately instead of
  // waiting for its old lease to expire.
  const elected = (name: string): string[] => [
    ...['--kubeconfig', kubeconfigIn(home, name)],
    ...['--identity', `${name}-on-${machine}`],
  ];
  const signingFor = (whose: string, directory: string): string[] => [
    ...[`--${whose}-signing-cert-file`, `${signingCaPath(directory, server)}.crt`],
    ...[`--${whose}-signing-key-file`, `${signingCaPath(directory, server)}.key`],
  ];
  const signing = [
    ...signingFor('cluster', home.pki),
    ...(server.member ? signingFor('store', home.storePki) : []),
  ];
  const dashboardSocket = join(home.run, 'dashboard.sock');
  const apiServer = [
    ...['--store', server.store],
    ...['--bind', '127.0.0.1', '--bind', address],
    ...['--port', String(server.port)],
    ...['--advertise-address', address],
    ...(services === defaultServiceCidr ? [] : ['--service-cidr', services]),
    ...['--pki-dir', home.pki],
    ...['--audit-log', join(home.logs, 'audit.log')],
    ...apiServerSettingsArgs(server),
    ...['--dashboard-socket', dashboardSocket],
  ];
  return [
    {
      name: 'apiserver',
      entry: 'api/server/main.js',
      args: apiServer,
      ...(server.member ? { env: { GANTRY_ETCD_DATA_DIR: home.store } } : {}),
      role: 'apiServer',
    },
    {
      name: 'controllers',
      entry: 'controllers/main.js',
      args: [
        ...elected('controllers'),
        ...signing,
        ...(tasks === defaultClusterRange.clusterCidr ? [] : ['--cluster-cidr', tasks]),
      ],
      role: 'controller',
    },
    {
      name: 'scheduler',
      entry: 'scheduler/main.js',
      args: elected('scheduler'),
      role: 'controller',
    },
    {
      name: 'dashboard',
      entry: 'cluster/dashboard/main.js',
      args: [
        ...['--server', `https://127.0.0.1:${server.port}`],
        ...['--ca-file', join(home.pki, 'ca.crt')],
        ...['--socket', dashboardSocket],
      ],
      role: 'dashboard',
    },
  ];
}

function agentPrograms(home: MachineHome, machine: MachineRecord, isRoot: boolean): Program[] {
  if (!machine.agent) return [];
  const args = agentArgs(home, machine, isRoot);
  return [{ name: agentComponentName(machine), entry: 'nodeagent/main.js', args, role: 'agent' }];
}

export const agentComponentName = ({ name }: Pick<MachineRecord, 'name'>): string => `node-${name}`;

export function agentArgs(home: MachineHome, machine: MachineRecord, isRoot: boolean): string[] {
  const { cluster, name, server, agent } = machine;
  return [
    ...['--kubeconfig', kubeconfigIn(home, 'node')],
    ...['--pki-dir', home.pki],
    // Pass --rotate-certificates only on machines that are not servers. A server renews the certificates of
    // its own node agent locally, without the API.
    ...(server ? [] : ['--rotate-certificates']),
    ...['--name', name],
    ...['--address', allAddresses(machine).join(','), '--port', String(agentPort)],
    ...['--cell', cluster],
    ...['--root-dir', home.nodeRoot],
    ...['--run-dir', home.nodeRun],
    ...['--machine', [home.config, home.data, home.run].join(',')],
    ...['--driver', agent?.driver ?? 'auto'],
    ...(isRoot ? ['--task-cidr', 'auto'] : ['--dns-port', '0', '--service-proxy', 'none']),
    // The user's flags come last, so that they override the defaults above.
    ...(agent?.flags ?? []).map((flag) => `--${flag}`),
  ];
}
