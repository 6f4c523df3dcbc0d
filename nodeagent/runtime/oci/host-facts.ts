/** Reads what this host and this agent's own privileges allow containers to have. */
import { access, readFile } from 'node:fs/promises';
import { capabilityNames } from '../../../api/kinds/tasks/linux-names.ts';
import { limitsSwap } from '../../cgroup/group-files.ts';
import type { ContainerRoot } from '../runtime.ts';
import { findPrivatePaths, hostMounts } from './node-files.ts';
import type { PrivateFileScan } from './private-file-scan.ts';

/** What this host allows; read once by the driver. */
export interface HostFacts {
  /** Own hard limit of open files: nobody may give more than he has. */
  maxOpenFiles: number;
  /** The lowest oom_score_adj this agent may give. */
  minOomScoreAdj: number;
  /** Those of `hostMounts` that exist, and what an engine has to be told of below them. */
  hostPaths: string[];
  /** Files and directories within them that are masked. */
  privatePaths?: string[];
  /** Whether swap can be limited: some kernels keep no account of it. */
  limitsSwap: boolean;
  /** What this agent may give on, with the prefix CAP_. */
  capabilities: readonly string[];
  architecture: NodeJS.Architecture;
}

const capSysResource = 24n;

export async function readHostFacts(): Promise<HostFacts> {
  const [limits, status, score, paths] = await Promise.all([
    readFile('/proc/self/limits', 'utf8'),
    readFile('/proc/self/status', 'utf8'),
    readFile('/proc/self/oom_score_adj', 'utf8'),
    Promise.all(hostMounts.map(existing)),
  ]);
  const openFiles = /^Max open files\s+\S+\s+(\S+)/m.exec(limits)?.[1];
  const capabilities = BigInt(`0x${/^CapEff:\s*(\S+)/m.exec(status)?.[1] ?? '0'}`);
  const mayLowerScore = (capabilities >> capSysResource) & 1n;
  return {
    maxOpenFiles: openFiles === 'unlimited' ? Number.MAX_SAFE_INTEGER : Number(openFiles),
    minOomScoreAdj: mayLowerScore ? -1000 : Number(score),
    capabilities: capabilityNames
      .filter((_name, bit) => (capabilities >> BigInt(bit)) & 1n)
      .map((name) => `CAP_${name}`),
    architecture: process.arch,
    limitsSwap: limitsSwap(),
    hostPaths: paths.filter((path) => path !== undefined),
  };
}

/** For one container. Files come and go, so they are searched for again each time. */
export async function withPrivatePaths(
  host: HostFacts,
  root: ContainerRoot,
  scan: PrivateFileScan | undefined,
): Promise<HostFacts> {
  if (root.from !== 'host') return host;
  return { ...host, privatePaths: findPrivatePaths((await scan?.paths()) ?? []) };
}

function existing(path: string): Promise<string | undefined> {
  return access(path).then(
    () => path,
    () => undefined,
  );
}
