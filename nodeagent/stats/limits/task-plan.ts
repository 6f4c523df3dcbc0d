/** Says where the kernel shows the resources of a task. Pure functions. */
import { claimSourceOf } from '../../../api/kinds/tasks/task-claims.ts';
import { effectiveLimit } from '../../../api/kinds/tasks/task-resources.ts';
import { containerCgroup, taskCgroup } from '../../hooks/cgroup.ts';
import type { NodeFacts } from '../../node/node-facts.ts';
import { runtimeTypeOf } from '../../runtime/oci/runtimes/runtime-types.ts';
import { type ContainerRecord, containerSpec, type TaskRecord } from '../../task/task-record.ts';
import { taskDirectory, taskVolumeDirectory } from '../../volumes/task-directory.ts';
import type { MountPlan, TaskPlan } from './plan.ts';

export type PlanFacts = Pick<NodeFacts, 'cgroupParent' | 'volumeDirectory'> & { runsContainers: boolean };

export function taskPlanOf(record: TaskRecord, node: PlanFacts): TaskPlan {
  const { hostNetwork = true, runtimeHandler } = record.task.spec;
  const { hasOwnKernel = false } = runtimeTypeOf(runtimeHandler);
  const running = record.containers.flatMap((container) => {
    const { name, life } = container;
    if (life.state !== 'running') return [];
    const cgroup = containerCgroup(node, record, life.cid);
    return { name, pid: life.pid, cgroup, ...(sharesLimits(record, container) && { sharesLimits: true }) };
  });
  const mounts = record.containers
    .filter(({ life, role }) => role !== 'ephemeral' && life.state !== 'ended')
    .flatMap((container) => {
      const { life } = container;
      const pid = life.state === 'running' && node.runsContainers && !hasOwnKernel ? life.pid : undefined;
      return mountsOf({ record, container, pid }, node);
    });
  // Containers share their volumes. The last entry of each wins, so those of running containers come last.
  const ordered = mounts.toSorted((left, right) => Math.sign(left.pid ?? 0) - Math.sign(right.pid ?? 0));
  return {
    cgroup: taskCgroup(node, record),
    hostNetwork,
    hasOwnKernel,
    // The containers of a sandbox share one cgroup.
    containers: hasOwnKernel ? running.slice(0, 1) : running,
    mounts: [...new Map(ordered.map((mount) => [mount.volume ?? mount.path, mount])).values()],
  };
}

/** Returns the mounts to which a container may write. */
function mountsOf(
  { record, container, pid }: { record: TaskRecord; container: ContainerRecord; pid: number | undefined },
  node: PlanFacts,
): MountPlan[] {
  const { task, uid } = record;
  const { volumeMounts = [], securityContext } = containerSpec(record, container);
  const volumes = new Map(task.spec.volumes?.map((volume) => [volume.name, volume]));
  const mounted = volumeMounts.flatMap(({ name, mountPath: path, readOnly }): MountPlan[] => {
    const volume = volumes.get(name);
    if (!volume || readOnly) return [];
    const claim = claimSourceOf(task, volume);
    const source = claim ?? volume.nfs ?? volume.csi ?? volume.persistentVolume;
    if (source ? source.readOnly : !volume.emptyDir && !volume.hostPath) return [];
    const hostPath = volume.emptyDir
      ? taskVolumeDirectory(taskDirectory(node, uid), name)
      : claim && task.spec.claimPaths?.[claim.claimName];
    return [{ path, volume: name, pid, hostPath: typeof hostPath === 'string' ? hostPath : undefined }];
  });
  const hasOwnShm = pid !== undefined && !volumeMounts.some(({ mountPath }) => mountPath === '/dev/shm');
  return [
    ...(securityContext?.readOnlyRootFilesystem ? [] : [{ path: '/', pid }]),
    ...(hasOwnShm ? [{ path: '/dev/shm', pid }] : []),
    ...mounted,
  ];
}

function sharesLimits(record: TaskRecord, container: ContainerRecord): boolean {
  const { spec } = record.task;
  const names = Object.keys(spec.resources?.limits ?? {});
  return (
    names.length > 0 &&
    names.every((name) => effectiveLimit(spec, containerSpec(record, container), name)?.isShared)
  );
}
