/** Reads whether a running container lacks memory. One that was killed for it says so in its status. Pure functions. */
import type { ContainerUse, MemoryUse } from '../../../api/kinds/tasks/limit-report.ts';
import { sumBy } from '../../../lib/sum.ts';
import { recentKillMs } from '../causes/finding.ts';
import type { Remedy } from '../diagnosis.ts';
import { isShared, raised } from './raise.ts';
import {
  bytesText,
  largest,
  type Observation,
  perContainer,
  percent,
  placeOf,
  processText,
  sentence,
} from './reading.ts';
import { isFailing } from './symptoms.ts';
import { mainUser } from './users.ts';

export const memoryError = /ENOMEM|cannot allocate memory|out of memory|bad_alloc|MemoryError/i;
/** About 2 MiB a second. */
const thrashingPages = 500;

export function isThrashing({ newLimitHits, newRefaults, stalledShare = 0 }: MemoryUse): boolean {
  return newLimitHits > 0 && (newRefaults >= thrashingPages || stalledShare >= 0.3);
}

export const oomKills = perContainer((container, observation) => {
  // The agent knows no time for a kill that its last periodic sample has missed.
  const { memory, oomKillAgeMs = 0 } = container;
  if (!memory?.oomKills || oomKillAgeMs > 12 * recentKillMs) return undefined;
  const { oomKills, limitBytes } = memory;
  const { task, report } = observation;
  const user = limitBytes
    ? undefined
    : mainUser((each) => each.memoryBytes, report.node.tasks?.memory?.heldBytes ?? 0, observation);
  return {
    reason: 'ProcessOOMKilled',
    level: oomKillAgeMs <= recentKillMs && isFailing(observation) ? 'Exhausted' : 'High',
    message: sentence(
      `${placeOf(observation, container)} ran out of memory: the kernel killed ${oomKills} of its processes, the last about ${Math.ceil((oomKillAgeMs + 1) / 10_000) * 10}s ago`,
      limitBytes
        ? `its memory limit is ${bytesText(limitBytes)}${sharesLimit(container, observation) ? ', which all containers share' : ''}`
        : `it has no limit, so node ${task.spec.nodeName} lacked memory`,
      user && `${user.text} uses ${bytesText(user.amount)}`,
    ),
    fix: moreMemory(container, observation),
  };
});

export const memoryLimit = perContainer((container, observation) => {
  const { memory, processes } = container;
  if (!memory?.limitBytes) return undefined;
  const { sharedBytes, limitBytes, newRefaults } = memory;
  const users = sharesLimit(container, observation) ? observation.report.containers : [container];
  const heldBy = (each: ContainerUse): number => each.memory?.heldBytes ?? 0;
  // Report a shared limit once, for the container that uses the most of it.
  const sharers = users.filter((each) => each === container || sharesLimit(each, observation));
  if (largest(sharers, heldBy) !== container) return undefined;
  const heldBytes = sumBy(users, heldBy);
  // A program that reads more files than fit into its cache also reloads pages, but has memory to spare.
  const thrashes = isThrashing(memory) && heldBytes >= limitBytes / 2;
  if (!thrashes && heldBytes < 0.9 * limitBytes) return undefined;
  const biggest = largest(processes, ({ residentBytes }) => residentBytes);
  return {
    reason: thrashes ? 'MemoryThrashing' : 'MemoryLimit',
    level: thrashes ? 'Saturated' : 'High',
    error: memoryError,
    message: sentence(
      users.length > 1
        ? `the containers of task ${observation.task.metadata.name} use ${percent(heldBytes / limitBytes)} of their shared memory limit of ${bytesText(limitBytes)}, and ${container.name} uses ${bytesText(memory.heldBytes)}`
        : `${placeOf(observation, container)} uses ${percent(heldBytes / limitBytes)} of its memory limit of ${bytesText(limitBytes)}`,
      thrashes &&
        `it thrashes: the kernel reclaimed ${newRefaults} pages that it needed again within a second`,
      sharedBytes >= heldBytes / 3
        ? `${bytesText(sharedBytes)} are shared memory, or files in a volume in memory`
        : biggest && processes.length > 1 && `${processText(biggest)} uses the most`,
    ),
    fix: moreMemory(container, observation),
  };
});

function sharesLimit({ name }: ContainerUse, { task }: Observation): boolean {
  return isShared(task, { container: name, resource: 'memory' });
}

function moreMemory({ name, memory }: ContainerUse, observation: Observation): Remedy | undefined {
  const { limitBytes } = memory ?? {};
  return limitBytes
    ? raised(observation, { container: name, resource: 'memory', atLeast: 2 * limitBytes })
    : undefined;
}
