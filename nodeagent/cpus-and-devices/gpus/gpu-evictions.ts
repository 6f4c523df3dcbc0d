/**
 * Decides which tasks cannot continue on this node because of its NVIDIA GPUs, so that their jobs can replace
 * them. Pure functions.
 */
import { nvidiaGpu } from '../../../api/kinds/nodes/gpus.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { allContainersTerminated, type TaskRecord } from '../../task/task-record.ts';
import { allNames, type Device } from '../cdi-spec.ts';
import { heldBy } from '../device-pool.ts';
import { type GpuInventory, unitsOf } from './gpu-inventory.ts';

export interface GpuEviction {
  uid: string;
  message: string;
}

export interface GpuState {
  inventory: GpuInventory;
  /** The result of `nvidiaDevices`. */
  devices: readonly Device[];
  /** Whether a device plugin or `--capacity` sets the node's GPU count, which may then exceed the GPUs found. */
  hasOtherCount: boolean;
}

/** Returns the tasks to evict. Returns none while the GPUs' state is unknown, because they may be healthy. */
export function gpuEvictions(records: readonly TaskRecord[], state: GpuState): GpuEviction[] {
  const { gpus, queryProblem, specProblem } = state.inventory;
  if (gpus.length === 0 || queryProblem) return [];
  const units = unitsOf(gpus);
  const evictions: GpuEviction[] = [];
  const others: TaskRecord[] = [];
  for (const record of records.filter((each) => !each.stop && !allContainersTerminated(each))) {
    const uuids = gpusOf(record).map((name) => uuidOf(name, state.devices));
    const problem = units.find((unit) => unit.problem && uuids.includes(unit.uuid))?.problem;
    if (problem) evictions.push({ uid: record.uid, message: problem });
    else others.push(record);
  }
  const awaitsSpec = specProblem !== undefined && state.devices.length < units.length;
  return state.hasOtherCount || awaitsSpec
    ? evictions
    : [...evictions, ...withoutGpus(others, state.devices)];
}

/**
 * Returns the tasks that would wait for GPUs without end. They were bound just before a GPU failed, or before a
 * reboot after which it is gone.
 */
function withoutGpus(records: readonly TaskRecord[], devices: readonly Device[]): GpuEviction[] {
  const healthy = devices.filter(({ isOutOfService }) => !isOutOfService);
  const names = new Set(healthy.flatMap(allNames));
  const runs = ({ containers }: TaskRecord): boolean =>
    containers.some(({ life }) => life.state === 'running');
  const inOrder = [...records].sort(
    (left, right) => Number(runs(right)) - Number(runs(left)) || left.startedAtMs - right.startedAtMs,
  );
  let free = healthy.length;
  return inOrder.flatMap((record) => {
    const { uid, task } = record;
    const wanted = taskRequests(task.spec)[nvidiaGpu] ?? 0;
    const gone = Object.keys(task.spec.devices ?? {}).find((name) => isNvidia(name) && !names.has(name));
    if (!runs(record) && gone) return { uid, message: `the node no longer has the GPU ${gone}` };
    if (!runs(record) && wanted > Math.max(0, free))
      return { uid, message: `too few of the node's GPUs are healthy (${healthy.length}) to start the task` };
    free -= wanted;
    return [];
  });
}

const isNvidia = (name: string): boolean => name.startsWith('nvidia.com/');

/** Returns the NVIDIA devices that a task holds or shares, as `resource=name`. */
export function gpusOf({ task, containers }: TaskRecord): string[] {
  const held = containers.filter(({ life }) => life.state !== 'ended').flatMap(heldBy);
  return [...Object.keys(task.spec.devices ?? {}), ...held].filter(isNvidia);
}

/** Returns the UUID for `resource=name`. With time slicing, NVIDIA's plugin names replicas `UUID::0` and so on. */
export function uuidOf(name: string, devices: readonly Device[]): string {
  const own = name.replace(/^[^=]*=|::\d+$/g, '');
  return devices.find(({ aliases }) => aliases?.includes(own))?.name ?? own;
}
