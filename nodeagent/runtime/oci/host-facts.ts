/** Detects the limits that the host and the agent's own privileges place on containers. */

import { access, readFile } from 'node:fs/promises';
import { capabilityNames } from '../../../api/kinds/tasks/capabilities-and-signals.ts';
import { hardLimit } from '../../../lib/hard-limit.ts';
import { succeeds } from '../../../lib/succeeds.ts';
import { hasSwapAccounting } from '../../cgroup/cgroup-files.ts';
import { isRootless } from '../../rootless.ts';
import type { ContainerRoot } from '../runtime.ts';
import { findPrivatePaths, hostMounts } from './node-files.ts';
import type { PrivateFileScan } from './private-file-scan.ts';

/**
 * The host's limits and features that affect containers. The container runtime driver reads them only once.
 */
export interface HostFacts {
  /** The agent's hard RLIMIT_NOFILE, which containers cannot exceed. */
  maxOpenFiles: number;
  /** The lowest oom_score_adj that the agent is allowed to set. */
  minOomScoreAdj: number;
  /**
   * The host paths to mount read-only into containers. These are the entries of `hostMounts` (node-files.ts)
   * that exist on this host. With the CRI runtime, file systems that are mounted below these paths are
   * included too.
   */
  hostPaths: string[];
  /**
   * The files and directories to hide from containers. They lie under the host directories that are mounted
   * into containers (`hostPaths`).
   */
  privatePaths?: string[];
  /** Whether swap can be limited. Some kernels have swap accounting disabled. */
  limitsSwap: boolean;
  /** The capabilities that the agent can grant to containers, with the CAP_ prefix. */
  capabilities: readonly string[];
  architecture: NodeJS.Architecture;
  /** Whether the agent is root only in a user namespace. */
  isRootless?: boolean;
}

const capSysResource = 24n;

export async function readHostFacts(): Promise<HostFacts> {
  const [limits, status, score, paths] = await Promise.all([
    readFile('/proc/self/limits', 'utf8'),
    readFile('/proc/self/status', 'utf8'),
    readFile('/proc/self/oom_score_adj', 'utf8'),
    Promise.all(hostMounts.map(existing)),
  ]);
  const capabilities = BigInt(`0x${/^CapEff:\s*(\S+)/m.exec(status)?.[1] ?? '0'}`);
  const mayLowerScore = !isRootless && (capabilities >> capSysResource) & 1n;
  return {
    maxOpenFiles: hardLimit(limits, 'open files') ?? Number.MAX_SAFE_INTEGER,
    minOomScoreAdj: mayLowerScore ? -1000 : Number(score),
    capabilities: capabilityNames
      .filter((_name, bit) => (capabilities >> BigInt(bit)) & 1n)
      .map((name) => `CAP_${name}`),
    architecture: process.arch,
    isRootless,
    limitsSwap: hasSwapAccounting(),
    hostPaths: paths.filter((path) => path !== undefined),
  };
}

/**
 * Returns a copy of `host` with `privatePaths` set to the private host files that must be hidden from the
 * container. Only a container without an image needs this list, because only such a container sees the host's
 * files. The list is recomputed for each container, because the files can change.
 */
export async function withPrivatePaths(
  host: HostFacts,
  root: ContainerRoot,
  scan: PrivateFileScan | undefined,
): Promise<HostFacts> {
  if (root.from !== 'host') return host;
  return { ...host, privatePaths: findPrivatePaths((await scan?.paths()) ?? []) };
}

async function existing(path: string): Promise<string | undefined> {
  return (await succeeds(access(path))) ? path : undefined;
}
