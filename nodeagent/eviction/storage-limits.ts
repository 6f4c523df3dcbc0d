/**
 * Checks whether a task exceeds a local storage limit: the `sizeLimit` of an emptyDir volume, or the
 * `ephemeral-storage` limit of the task or a container. The rules, their order and the eviction messages are
 * the same as in the kubelet. Gantry appends the measured usage to each message. Pure functions.
 */

import type { Task } from '../../api/kinds/resources.ts';
import { containerTotals } from '../../api/kinds/tasks/task-request.ts';
import { inlineSourcesOf } from '../../api/kinds/tasks/volume-types/volume-types.ts';
import { formatBytes, resourceAmounts } from '../../api/meta/quantity.ts';
import type { DiskUsage } from '../stats/disk-usage.ts';
import type { ContainerUsage, TaskStorage } from '../stats/usage-sampler.ts';
import { diskLimitOf } from '../volumes/plugins/volume-plugins.ts';

export type StorageUsage = Pick<TaskStorage, 'disk' | 'volumes'> & {
  record: { task: Pick<Task, 'spec'> };
  containers: readonly Pick<ContainerUsage, 'name' | 'rootfs' | 'logs'>[];
};

/** Returns an eviction message if the task exceeds one of its storage limits. Otherwise returns undefined. */
export function overStorageLimit(usage: StorageUsage): string | undefined {
  return overVolume(usage) ?? overAll(usage) ?? overContainer(usage);
}

function overVolume({ record, volumes }: StorageUsage): string | undefined {
  for (const volume of record.task.spec.volumes ?? []) {
    const sizeLimit = diskLimitOf(volume) ?? '0';
    const limit = resourceAmounts({ memory: sizeLimit })['memory'] ?? 0;
    const used = volumes.get(volume.name)?.usedBytes ?? 0;
    if (limit === 0 || used <= limit) continue;
    const type = inlineSourcesOf(volume)[0]?.name.replace(/^./, (first) => first.toUpperCase());
    return `Usage of ${type} volume "${volume.name}" exceeds the limit "${sizeLimit}": ${formatBytes(used)}`;
  }
  return undefined;
}

/** Checks the task's total usage, including volumes, against the combined limits of its containers. */
function overAll({ record, disk }: StorageUsage): string | undefined {
  const limits = containerTotals(record.task.spec, 'limits');
  const [limit, used] = [limits[resource] ?? 0, disk?.usedBytes ?? 0];
  if (limit === 0 || used <= limit) return undefined;
  return `Task ephemeral local storage usage exceeds the total limit of its containers: limit ${formatBytes(limit)}, used ${formatBytes(used)}`;
}

function overContainer({ record, containers }: StorageUsage): string | undefined {
  const { spec } = record.task;
  const specs = [...(spec.initContainers ?? []), ...spec.containers];
  for (const { name, rootfs, logs } of containers) {
    const limits = specs.find((each) => each.name === name)?.resources.limits;
    const limit = resourceAmounts(limits)[resource] ?? 0;
    const used = bytesOf(rootfs) + bytesOf(logs);
    if (limit > 0 && used > limit)
      return `Container ${name} exceeded its local ephemeral storage limit "${limits?.[resource]}": ${formatBytes(used)}`;
  }
  return undefined;
}

const resource = 'ephemeral-storage';

function bytesOf(usage: DiskUsage | undefined): number {
  return usage?.usedBytes ?? 0;
}
