/**
 * Detects whether this machine uses cgroup v1 or v2. control-groups.ts defines the interface that covers both
 * versions.
 */
import { readFile } from 'node:fs/promises';
import { CgroupsV1 } from './cgroups-v1.ts';
import { CgroupsV2 } from './cgroups-v2.ts';
import type { Cgroups } from './control-groups.ts';

export type { Cgroups, GroupDetails, GroupLimits, GroupUsage } from './control-groups.ts';

/**
 * Returns the implementation for this machine's cgroup version, or undefined if no supported cgroup file
 * system is mounted.
 */
export async function detectCgroups(root = '/sys/fs/cgroup'): Promise<Cgroups | undefined> {
  if (process.platform !== 'linux') return undefined;
  const mounts = await readFile('/proc/self/mounts', 'utf8');
  const types = new Map(
    mounts.split('\n').map((line) => {
      const [, target = '', type = ''] = line.split(' ');
      return [target, type] as const;
    }),
  );
  if (types.get(root) === 'cgroup2') return new CgroupsV2(root);
  return types.get(`${root}/memory`) === 'cgroup' ? new CgroupsV1(root) : undefined;
}
