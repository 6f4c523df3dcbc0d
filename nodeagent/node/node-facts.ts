/** What the tasks of a node need to know of it: where things are, and who hands out what. */
import type { Service } from '../../api/kinds/resources.ts';
import type { Cgroups } from '../cgroup/cgroups.ts';
import type { CpuPool } from '../cpus-and-devices/cpu-pool.ts';
import type { DevicePool } from '../cpus-and-devices/device-pool.ts';
import type { TaskResolution } from '../dns/resolv-conf.ts';
import type { Fence } from '../fence/fence.ts';
import type { KeptLogs } from '../logs/kept-logs.ts';
import type { NodePolicies } from '../network/policies/node-policies.ts';
import type { TaskNetworks } from '../network/task-networks.ts';
import type { TaskRecord } from '../task/task-record.ts';
import type { ApiAccess } from '../volumes/api-access.ts';
import type { ClaimDirectories } from '../volumes/claim-directories.ts';
import type { FetchCaches } from '../volumes/fetch-caches.ts';
import type { AllowedPath } from '../volumes/host-path.ts';
import type { TaskCertificates } from '../volumes/task-certificates.ts';

export interface AgentPrograms {
  /** What runs them. */
  node: string;
  /** Where they are, with all that they load. */
  directory: string;
}

export interface NodeFacts {
  name: string;
  address: string;
  /** Beside it, of the other IP family. */
  secondAddress?: string | undefined;
  memoryBytes: number;
  /** Another after each boot of the machine. */
  bootId?: string;
  /** Where the agent keeps all that is its own: nobody else is told of a path below them. */
  ownDirectories?: readonly string[];
  logDirectory: string;
  /** Logs of tasks that are gone; absent: they go, too. */
  keptLogs?: KeptLogs;
  imageDirectory: string;
  /** Files of tasks, one directory each. */
  volumeDirectory: string;
  /** Absent: it has no volumes of claims. */
  claims?: ClaimDirectories;
  /** Files of the node that tasks may mount; none by default. */
  allowedHostPaths?: readonly AllowedPath[];
  /** Directories of the node that every container without an image sees. */
  sharedDirectories?: readonly AllowedPath[];
  /** Who answers the cluster's names; absent: nobody here. */
  resolution?: TaskResolution;
  /** For tasks that want a network of their own; absent: they cannot have one here. */
  networks?: TaskNetworks;
  /** Who may reach these tasks, and whom they may; absent where there are no such networks. */
  policies?: NodePolicies;
  /** Services whose addresses tasks of the namespace find in their environment. */
  linkedServices?: (namespace: string) => readonly Service[];
  /** Devices it hands out; absent where it has none. */
  devices?: Pick<DevicePool, 'assign'>;
  /** How tasks reach the API as their service accounts; absent: they cannot. */
  apiAccess?: ApiAccess;
  /** By which tasks know each other; absent: they have none. */
  certificates?: Pick<TaskCertificates, 'credential' | 'root'>;
  /** Cores for tasks that want some for themselves; absent: all share all. */
  cpus?: Pick<CpuPool, 'assign'>;
  /** Parent of the tasks' groups. */
  cgroupParent: string;
  /** Whether tasks can have users of their own, or why not; absent: they have none. */
  userNamespaces?: { problem?: string };
  /** Why no images can run here; absent: they can. */
  imageProblem?: string;
  /** For the programs of frameworks that run tasks themselves; absent: they cannot run here. */
  executors?: {
    /** Gives the executor an address where it finds its agent from now on. */
    open(record: TaskRecord): Promise<void>;
    /** False when it does not listen. */
    shutDown(uid: string): boolean;
  };
  /** What containers without an image can run of the agent's own; absent: nothing. */
  programs?: AgentPrograms;
  /** For `gantry-fetch --cache`; absent: it downloads every time. */
  fetchCaches?: FetchCaches;
  /** Absent with the unconfined driver. */
  cgroups?: Cgroups;
  /** The disk that tasks' files are on, `254:0`; absent: none that can be limited. */
  disk?: string;
  /** For tasks that may run at most once; absent: they cannot run here. */
  fence?: Fence;
}
