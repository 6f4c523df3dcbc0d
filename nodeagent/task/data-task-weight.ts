/**
 * Chooses the CPU weight of a data task, which copies, backs up or restores a volume. Data tasks request no CPU, so
 * that they fit on a full node. With the lowest weight, they would starve there while a workload waits for them.
 *
 * Invariant: a data task has no more weight than a running task that uses its volume.
 */
import { dataTaskLabel, dataTaskVolumes } from '../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import { cpuShares, type GroupLimits, wholeTaskLimits } from './limits.ts';
import { liveCid, type TaskRecord } from './task-record.ts';

interface WeightFacts {
  memoryBytes: number;
  claims?: Pick<NonNullable<NodeFacts['claims']>, 'pathOf'>;
}

/** The paths of each data task's volumes on this node. Finding them takes a request to the API server. */
const knownPaths = new WeakMap<TaskRecord, string[]>();

/** Returns the limits of a data task's cgroup. `tasks` lists all tasks on the node. */
export async function dataTaskLimits(
  node: WeightFacts,
  record: TaskRecord,
  tasks: readonly TaskRecord[],
): Promise<GroupLimits> {
  const volumes = [...dataTaskVolumes(record.task), ...(await pathsOf(node, record))];
  const stateful = tasks.filter((other) => other.containers.some(liveCid) && volumesOf(other).length > 0);
  const served = stateful.filter((other) => volumesOf(other).some((volume) => volumes.includes(volume)));
  // A backup of a snapshot shares no volume with a workload, so it takes its weight from all tasks with volumes.
  const isBackup = record.task.metadata.labels?.[dataTaskLabel]?.startsWith('backup');
  const weights = (served.length === 0 && isBackup ? stateful : served).map(
    ({ task }) => wholeTaskLimits(task.spec, node.memoryBytes).cpuShares,
  );
  const limits = wholeTaskLimits(record.task.spec, node.memoryBytes);
  return { ...limits, cpuShares: Math.min(cpuShares(1000), ...weights) };
}

/** Returns the path or the name of the volume of each of a task's claims. */
function volumesOf({ task: { spec } }: TaskRecord): string[] {
  const names = Object.values(spec.claimVolumes ?? {}).map(({ volumeName }) => volumeName);
  return [...Object.values(spec.claimPaths ?? {}), ...names];
}

async function pathsOf({ claims }: WeightFacts, record: TaskRecord): Promise<string[]> {
  const known = knownPaths.get(record);
  if (known) return known;
  // A network volume has no path. Tasks that use it are matched by the volume's name instead.
  const found = dataTaskVolumes(record.task).map(
    async (name) => (await claims?.pathOf(name).catch(noPath)) ?? [],
  );
  const paths = (await Promise.all(found)).flat();
  knownPaths.set(record, paths);
  return paths;
}

/** Treats an error as "no path", but rethrows an API server error, so that the result is not cached. */
function noPath(error: unknown): undefined {
  if (error instanceof ApiError) throw error;
  return undefined;
}
