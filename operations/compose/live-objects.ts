/** Compares a Compose project with what its namespace holds. Labels record which project an object belongs to. */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import {
  ConfigMap,
  Ingress,
  Job,
  Namespace,
  NetworkPolicy,
  PersistentVolumeClaim,
  type Resource,
  Secret,
  Service,
  Task,
  VolumeBackupSchedule,
} from '../../api/kinds/resources.ts';
import { hasReason, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import { wholeUnits } from '../../api/meta/quantity.ts';
import { merged } from '../apply/three-way-merge.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import { refuseReplacedClaims } from './bind-claims.ts';
import type { Project } from './file/project.ts';
import { type ComposeObject, objectName, projectLabel, serviceLabel } from './objects/compose-object.ts';
import { refuseSecondWriters, warnOfReplacedVolumes } from './renames.ts';

export interface LiveObject {
  resource: Resource<KubeObject>;
  object: KubeObject;
}

/** The kinds that only some projects have. A project without them needs no permission to list them. */
const optionalResources: readonly Resource<KubeObject>[] = [
  Secret,
  Ingress,
  NetworkPolicy,
  VolumeBackupSchedule,
];
const resources: readonly Resource<KubeObject>[] = [
  Job,
  Service,
  ConfigMap,
  ...optionalResources,
  PersistentVolumeClaim,
];

/**
 * Adapts the objects to the namespace: an existing claim keeps its size if that is larger, and a claim that belongs
 * to no project is used unchanged. Throws if any other name is taken by an object outside the project.
 */
export async function fitToNamespace(
  objects: readonly ComposeObject[],
  project: Project,
  { client, namespace }: NamespaceScope,
): Promise<ComposeObject[]> {
  await refuseReplacedClaims(objects, project, { client, namespace });
  await checkRenames(objects, project, { client, namespace });
  const existing = await Promise.all(
    objects.map(({ object: { kind, metadata } }) =>
      client
        .get(resources.find((each) => each.kind === kind)!, { namespace, name: metadata.name })
        .catch(undefinedIfNotFound),
    ),
  );
  return objects.flatMap(({ object, at }, index) => {
    const live = existing[index];
    if (!live) return [{ object, at }];
    const owner = live.metadata.labels?.[projectLabel];
    const isClaim = object.kind === PersistentVolumeClaim.kind;
    if (owner === project.name) return [{ at, object: isClaim ? withSizeOf(live, object) : object }];
    const name = `${object.kind} "${object.metadata.name}" in namespace "${namespace}"`;
    if (isClaim && owner === undefined) {
      project.warn(at, `uses the existing ${name}, which this project did not create`);
      return [];
    }
    const whose =
      owner === undefined ? 'was not created from a Compose file' : `belongs to the project "${owner}"`;
    throw at.error(`the ${name} ${whose}; give the project "${project.name}" a namespace of its own with -n`);
  });
}

async function checkRenames(
  objects: readonly ComposeObject[],
  project: Project,
  { client, namespace }: NamespaceScope,
): Promise<void> {
  if (project.services.every(({ mounts }) => mounts.length === 0)) return;
  const { items: jobs } = await client.list(Job, {
    namespace,
    labelSelector: `${projectLabel}=${project.name}`,
  });
  const labelSelector = `${jobNameLabel},${jobNameLabel} notin (${project.serviceNames.map(objectName).join()})`;
  const tasks = await client.list(Task, { namespace, labelSelector }).catch(undefinedIf('Forbidden'));
  const stopping = (tasks?.items ?? []).filter(({ metadata }) => metadata.deletionTimestamp);
  const live = { namespace, jobs, stopping };
  refuseSecondWriters(objects, project, live);
  warnOfReplacedVolumes(objects, project, live);
}

function withSizeOf(live: KubeObject, wanted: AnyObject): AnyObject {
  const sizeOf = (claim: KubeObject): string | number =>
    (claim as PersistentVolumeClaim).spec.resources.requests?.['storage'] ?? 0;
  const storage = sizeOf(live);
  if (wholeUnits(storage) <= wholeUnits(sizeOf(wanted))) return wanted;
  return merged(wanted, { spec: { resources: { requests: { storage } } } }) as AnyObject;
}

export interface ProjectObjects {
  /** The objects of the services that the files define, in any profile. */
  defined: LiveObject[];
  /** The objects of services that the files no longer define. */
  orphans: LiveObject[];
  claims: LiveObject[];
}

export async function listProjectObjects(
  project: Project,
  { client, namespace }: NamespaceScope,
): Promise<ProjectObjects> {
  const lists = await Promise.all(
    resources.map(async (resource): Promise<LiveObject[]> => {
      try {
        const { items } = await client.list(resource, {
          namespace,
          labelSelector: `${projectLabel}=${project.name}`,
        });
        return items.map((object) => ({ resource, object }));
      } catch (error) {
        if (optionalResources.includes(resource) && hasReason(error, 'Forbidden')) return [];
        throw error;
      }
    }),
  );
  const names = project.serviceNames.map(objectName);
  const found: ProjectObjects = { defined: [], orphans: [], claims: [] };
  for (const live of lists.flat())
    if (live.resource === PersistentVolumeClaim) found.claims.push(live);
    else found[names.includes(serviceOf(live.object)) ? 'defined' : 'orphans'].push(live);
  return found;
}

export function serviceOf({ metadata }: KubeObject): string {
  return metadata.labels?.[serviceLabel] ?? '';
}

/**
 * Returns the objects that an active service no longer has, such as the Service of a port or an Ingress. Unused
 * ConfigMaps and Secrets stay until the service is deleted, because its previous version may still need them.
 */
export function staleObjects({ defined }: ProjectObjects, wanted: readonly ComposeObject[]): LiveObject[] {
  const isWanted = (kind: string, name: string): boolean =>
    wanted.some(({ object }) => object.kind === kind && object.metadata.name === name);
  // A service that has moved into the task of another has a container, but no job of its own.
  const active = wanted
    .flatMap(({ object }) => (object.kind === Job.kind ? (object as Job).spec.template.spec.containers : []))
    .map(({ name }) => name);
  return defined.filter(
    ({ resource, object }) =>
      resource !== ConfigMap &&
      resource !== Secret &&
      active.includes(serviceOf(object)) &&
      !isWanted(resource.kind, object.metadata.name),
  );
}

/** Returns false for a user who may not read the namespace. */
export async function lacksNamespace({ client, namespace }: NamespaceScope): Promise<boolean> {
  try {
    await client.get(Namespace, { name: namespace });
    return false;
  } catch (error) {
    if (!hasReason(error, 'NotFound', 'Forbidden')) throw error;
    return hasReason(error, 'NotFound');
  }
}
