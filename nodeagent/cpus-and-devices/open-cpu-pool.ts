/** Creates the pool of exclusive CPUs if the agent runs with `--cpu-policy static`. */
import { ApiError } from '../../api/meta/api-error.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Cgroups } from '../cgroup/cgroups.ts';
import { taskCgroup } from '../hooks/cgroup.ts';
import type { Reserves } from '../node/allocatable.ts';
import { isRootless } from '../rootless.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { CpuPool } from './cpu-pool.ts';
import { machineCpus } from './machine-cpus.ts';

export interface CpuPoolFlags {
  flags: { cpuPolicy: 'none' | 'static'; cgroupParent: string; reserves: Reserves };
  cgroups: Cgroups;
  records: () => readonly TaskRecord[];
  logger: Logger;
}

/**
 * Creates the pool of CPUs for the static CPU policy. Returns undefined for `--cpu-policy none`. Throws
 * ApiError BadRequest if the node cannot support the static policy.
 */
export async function openCpuPool(options: CpuPoolFlags): Promise<CpuPool | undefined> {
  const { flags, cgroups, records, logger } = options;
  const { cpuPolicy, cgroupParent, reserves } = flags;
  if (cpuPolicy === 'none') return undefined;
  const milli = [reserves.system, reserves.agent].map((list) => resourceAmounts(list)['cpu'] ?? 0);
  const reserved = Math.ceil(milli.reduce((sum, amount) => sum + amount) / 1000);
  if (reserved === 0)
    throw staticPolicyError(
      'requires a cpu amount in --system-reserved or --agent-reserved, such as cpu=1, so that at least one CPU is never assigned exclusively to a container',
    );
  if (isRootless) throw staticPolicyError('requires a node that runs as root');
  if (cgroups.cpus('/') === undefined)
    throw staticPolicyError('requires the cpuset cgroup controller, which is not mounted on this machine');
  const groupOf = (record: TaskRecord): string => taskCgroup({ cgroupParent }, record);
  return new CpuPool({ cpus: await machineCpus(), reserved, records, cgroups, groupOf, logger });
}

function staticPolicyError(why: string): ApiError {
  return new ApiError('BadRequest', `--cpu-policy static ${why}`);
}
