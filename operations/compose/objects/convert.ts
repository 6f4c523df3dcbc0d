/** Converts a Compose project to API objects. The same files and images always give the same objects. */

import type { PackedUpload } from '../../run/pack-upload.ts';
import { buildGroups, imageNameOf } from '../build-groups.ts';
import type { Mount } from '../file/mounts.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import { backupObjects, labeledClaims } from './backups.ts';
import { readBindSources, withBoundVolumes, withNestedClaims } from './bind-sources.ts';
import { claimsOf } from './claims.ts';
import type { ComposeObject } from './compose-object.ts';
import { ingressObjects } from './ingress.ts';
import { type ConvertedJob, convertJob } from './job.ts';
import { runsOnce } from './job-policy.ts';
import { forLocalCluster } from './local-cluster.ts';
import { serviceObjects } from './network.ts';
import { networkPolicyObjects } from './network-policies.ts';
import { taskGroupsOf } from './task-groups.ts';
import type { ProjectStorage } from './task-volumes.ts';

export interface ConvertOptions {
  /** Whether the target is a local cluster on this machine, whose nodes share the machine's files and ports. */
  local?: boolean;
  /** The claims that take the place of bind mounts because of what the cluster has. If unset, call `withKeptClaims()` next. */
  keptClaims?: ReadonlySet<string>;
}

export interface Conversion {
  project: Project;
  local: boolean;
  /** Each object comes after the objects that it needs. Built images are named by tag, not yet by digest. */
  objects: ComposeObject[];
  uploads: PackedUpload[];
  /** The paths that tasks mount from their node. */
  hostPaths: Mount[];
  /** Returns the objects with their images replaced by `images`, which is keyed by service name. */
  withImages(images: ReadonlyMap<string, string>): ComposeObject[];
}

/** Needs no cluster. Throws ApiError BadRequest, with the file and line, for the first error. */
export async function convertProject(
  written: Project,
  { local = false, keptClaims }: ConvertOptions = {},
): Promise<Conversion> {
  const project = withNestedClaims(local ? withBoundVolumes(written) : written, { local, keptClaims });
  const binds = await readBindSources(project, { local, keptClaims });
  const inputs = { project, binds, local };
  const objects = objectsOf(inputs, new Map());
  requireUniqueNames(objects);
  return {
    project,
    local,
    objects,
    uploads: [...binds.values()].flatMap((bind) => (bind.type === 'upload' ? [bind.upload] : [])),
    hostPaths: [...binds].flatMap(([mount, { type }]) => (type === 'hostPath' ? [mount] : [])),
    withImages: (images) => (images.size === 0 ? objects : objectsOf(inputs, images)),
  };
}

function objectsOf(
  { project, binds, local }: Omit<ProjectStorage, 'claims'>,
  images: ReadonlyMap<string, string>,
): ComposeObject[] {
  const claims = claimsOf(project, binds);
  const groups = buildGroups(project);
  const imageOf = (service: ComposeService): string =>
    images.get(service.name) ??
    groups.find(({ users }) => users.includes(service))?.tags[0] ??
    imageNameOf(service, project);
  const converted = new Map<string, ConvertedJob>();
  const objects = labeledClaims(project, claims);
  for (const group of taskGroupsOf(project)) {
    const [service] = group;
    const result = convertJob(group, { project, local, binds, claims, imageOf, converted });
    for (const { name } of group) converted.set(name, result);
    const services = serviceObjects(service, project, local);
    const needsName = !runsOnce(service, project) || service.ports.length + service.exposed.length > 0;
    // The policy comes before the job, so that no task runs without it.
    objects.push(...networkPolicyObjects(service, project));
    objects.push(...result.configuration, ...(needsName ? services : []), result.job);
    objects.push(...ingressObjects(service, project), ...backupObjects(service, project, claims));
  }
  return local ? objects.map((object) => forLocalCluster(object, project)) : objects;
}

function requireUniqueNames(objects: readonly ComposeObject[]): void {
  const keys = new Map<string, string>();
  for (const { object, at } of objects) {
    const name = `${object.kind} "${object.metadata.name}"`;
    if (keys.has(name))
      throw at.error(`becomes the ${name}, and so does ${keys.get(name)}; rename one of them`);
    keys.set(name, at.origin.key);
  }
}
