/**
 * Protects volumes when a service or a volume gets a new name in the Compose file. The cluster sees a new object,
 * and keeps the old one. Pure functions.
 */
import type { Job } from '../../api/kinds/jobs/job.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import type { Task } from '../../api/kinds/tasks/task.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { Project } from './file/project.ts';
import { type ComposeObject, objectName, projectLabel, serviceLabel } from './objects/compose-object.ts';

export interface LiveWork {
  namespace: string;
  /** The project's jobs. */
  jobs: readonly Job[];
  /** Tasks that are being deleted, whose job may be gone already. */
  stopping: readonly Task[];
}

interface DataMount {
  service: string;
  /** Such as `pvc/data`. */
  volume: string;
  path: string;
  isWritable: boolean;
}

/** Throws if a service would start writing to a volume that a service removed from the file can still write to. */
export function refuseSecondWriters(
  objects: readonly ComposeObject[],
  project: Project,
  live: LiveWork,
): void {
  const defined = project.serviceNames.map(objectName);
  const writers = [
    ...live.jobs.filter((job) => !isFinished(job) && job.spec.replicas !== 0),
    ...live.stopping.filter(({ status }) => !isTerminal(status?.phase)),
  ]
    .flatMap(dataMountsOf)
    .filter(({ isWritable }) => isWritable);
  for (const { at, service, volume, isWritable } of wantedMounts(objects)) {
    const current = writers.filter((writer) => writer.volume === volume).map((writer) => writer.service);
    const old = current.find((name) => !defined.includes(name));
    if (!isWritable || old === undefined || current.includes(service)) continue;
    const command = `gantry delete jobs,services -l ${projectLabel}=${project.name},${serviceLabel}=${old} -n ${live.namespace}`;
    throw at.error(
      `the service ${old} is no longer in the Compose file, but can still write to ${volume}, and two writers can corrupt its data; remove ${old} first, which keeps the volume, and let its tasks stop:\n  ${command}`,
    );
  }
}

/** Warns if a mount path switches to another claim, and no service mounts the old claim, which has the data. */
export function warnOfReplacedVolumes(
  objects: readonly ComposeObject[],
  project: Project,
  live: LiveWork,
): void {
  const defined = project.serviceNames.map(objectName);
  const [before, after] = [live.jobs.flatMap(dataMountsOf), wantedMounts(objects)];
  const unused = before.filter(({ volume }) => !after.some((mount) => mount.volume === volume));
  for (const { at, service, volume, path } of after) {
    const own = before.filter((mount) => mount.service === service);
    const old = unused.find(
      (mount) =>
        mount.path === path &&
        (own.includes(mount) || (own.length === 0 && !defined.includes(mount.service))),
    );
    if (old)
      project.warn(
        at,
        `${path} is now on ${volume}, and its data stays in ${old.volume}; to go on using that data, mount the old volume again`,
      );
  }
}

function wantedMounts(objects: readonly ComposeObject[]): (DataMount & Pick<ComposeObject, 'at'>)[] {
  return objects
    .filter(({ object }) => object.kind === 'Job')
    .flatMap(({ object, at }) => dataMountsOf(object as Job).map((mount) => ({ ...mount, at })));
}

function dataMountsOf({ metadata, spec }: Job | Task): DataMount[] {
  const { containers, volumes = [] } = 'template' in spec ? spec.template.spec : spec;
  const service = metadata.labels?.[jobNameLabel] ?? metadata.name;
  return containers
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .flatMap(({ name, mountPath: path, readOnly }) => {
      const { persistentVolumeClaim: claim, hostPath } = volumes.find((each) => each.name === name) ?? {};
      const volume = claim ? `pvc/${claim.claimName}` : hostPath && `the node's ${hostPath.path}`;
      return volume ? [{ service, volume, path, isWritable: !readOnly }] : [];
    });
}
