/**
 * One machine of a cluster on several: where it keeps what, and what it is.
 *
 *   /etc/gantry        machine.json (MachineRecord), pki/, pki/store/, admin.kubeconfig and those of its processes
 *   /var/lib/gantry    store/, node/ (images, volumes, records of tasks), logs/
 *   /run/gantry        parts.json, node/
 */

import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { ApiServerSettings } from '../api-server-settings.ts';
import type { Driver } from '../host/driver.ts';
import { readJson } from '../host/json-file.ts';
import type { SupervisedHome } from '../part.ts';

/** machine.json */
export interface MachineRecord {
  /** The cluster's name: its context, and what the names of its tasks end with. */
  cluster: string;
  /** Of the machine, and of its node. */
  name: string;
  /** Where the other machines reach this one. */
  address: string;
  /** The same of the other IP family: tasks and services of the cluster have addresses of both then. */
  secondAddress?: string;
  /** Absent: it only runs tasks. */
  server?: ServerRecord;
  /** Absent: it runs no tasks. */
  agent?: AgentRecord;
  /** The build that its processes run from, since `gantry upgrade`; absent: that of their supervisor. */
  release?: string;
  /** The user's kubeconfigs that the context was merged into. */
  kubeconfigs?: string[];
}

export interface ServerRecord extends ApiServerSettings {
  /** The store's URL, without the certificates of the cluster's own etcd. */
  store: string;
  port: number;
  /** Further names and addresses of the API server. */
  names: string[];
  /** Its member of the store that all servers share; absent: the store is elsewhere, or in files of this machine alone. */
  member?: MemberRecord;
  /** Servers that were there have signed the authorities that it signs with. */
  hasJoined?: boolean;
}

export interface MemberRecord {
  /** What it is started with for the first time (cluster/etcd); absent: it was the first. */
  joining?: string;
  /** The cluster has removed it. The machine runs no server processes until it joins again. */
  isRemoved?: boolean;
}

export interface AgentRecord {
  driver: Driver;
  /** Without the dashes: `cpu-policy=static`. */
  flags: string[];
}

export interface MachineDirectories {
  config: string;
  data: string;
  run: string;
}

export interface MachineHome extends Omit<SupervisedHome, 'name'>, MachineDirectories {
  pki: string;
  /** Who has these certificates, has the store. */
  storePki: string;
  store: string;
  /** Of the node agent: what outlives a reboot, and what does not. */
  nodeRoot: string;
  nodeRun: string;
}

export const usualDirectories: MachineDirectories = {
  config: '/etc/gantry',
  data: '/var/lib/gantry',
  run: '/run/gantry',
};

export interface DirectoryFlags {
  configDir: string;
  dataDir: string;
  runDir: string;
}

export function homeOfFlags({ configDir, dataDir, runDir }: DirectoryFlags): MachineHome {
  return machineHome({ config: resolve(configDir), data: resolve(dataDir), run: resolve(runDir) });
}

export function machineHome(directories: MachineDirectories): MachineHome {
  const { config, data, run } = directories;
  return {
    ...directories,
    recordFile: join(config, 'machine.json'),
    pki: join(config, 'pki'),
    storePki: join(config, 'pki/store'),
    store: join(data, 'store'),
    logs: join(data, 'logs'),
    nodeRoot: join(data, 'node'),
    partsFile: join(run, 'parts.json'),
    nodeRun: join(run, 'node'),
  };
}

export const kubeconfigIn = ({ config }: MachineHome, user: string): string =>
  join(config, `${user}.kubeconfig`);

/** Repeatable. Keys are private; agents make the directories they run in. */
export async function createMachineHome(home: MachineHome): Promise<void> {
  await mkdir(home.storePki, { recursive: true, mode: 0o700 });
  for (const directory of [home.config, home.data, home.run, home.logs])
    await mkdir(directory, { recursive: true });
}

export const readMachine = (home: MachineHome): Promise<MachineRecord | undefined> =>
  readJson<MachineRecord>(home.recordFile);
