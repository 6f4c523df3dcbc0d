/** Tells whether crun can run containers on this machine. */
import { readIfExists } from '../../cgroup/cgroup-files.ts';

export function crunProblem(): string | undefined {
  const isHybrid = readIfExists('/sys/fs/cgroup/unified/cgroup.controllers').trim() !== '';
  return isHybrid ? 'crun does not support cgroup v1 and v2 controllers together' : undefined;
}
