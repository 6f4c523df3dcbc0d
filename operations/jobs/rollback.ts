/**
 * Lists the revisions of a Deployment (its ReplicaSets), StatefulSet or DaemonSet (ControllerRevisions), and
 * rolls back to one.
 */
import {
  ControllerRevision,
  Deployment,
  ReplicaSet,
  type ControllerRevision as Revision,
} from '../../api/kinds/resources.ts';
import {
  changeCauseAnnotation,
  podHashLabel,
  revisionAnnotation,
} from '../../api/kinds/workloads/revision-labels.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type AnyObject, controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Patch } from '../../client/client.ts';
import { ephemeralVolumeNotes } from '../history/ephemeral-data.ts';
import type { Located } from '../objects/object-source.ts';
import { shownName } from '../objects/resource-names.ts';

export interface WorkloadRevision {
  number: number;
  /** The ReplicaSet or ControllerRevision that stores this revision. */
  object: KubeObject;
  template: { metadata?: { labels?: Record<string, string> }; spec: { containers: { image?: string }[] } };
}

export interface Rollback {
  revision: number;
  /** False if the workload was already at the requested revision. */
  changed: boolean;
  /** What the rollback means for volumes. It changes only the template, so no persistent claim is affected. */
  notes: string[];
}

/**
 * Rolls a workload back to the given revision, or to the previous one if the revision is unset or `0`. Throws
 * ApiError NotFound, or Conflict if the workload is paused.
 */
export async function rollBack(
  client: Client,
  located: Located,
  { toRevision: wanted, dryRun }: { toRevision?: string | undefined; dryRun?: boolean | undefined },
): Promise<Rollback> {
  const { resource, key } = located;
  const owner = await client.get(resource, key);
  if ((owner as Partial<Deployment>).spec?.paused)
    throw new ApiError('Conflict', `${nameOf(located)} is paused: resume it first`);
  const versions = await revisionsOf(client, located, owner);
  const version =
    wanted === undefined || wanted === '0' ? versions.at(-2) : findRevision(versions, wanted, located);
  if (!version) throw new ApiError('NotFound', `${nameOf(located)} has no previous revision`);
  if (version === versions.at(-1)) return { revision: version.number, changed: false, notes: [] };
  const patched = await client.patch(resource, key, patchTo(version), { fieldManager: 'gantry', dryRun });
  return {
    revision: version.number,
    changed: true,
    notes: ephemeralVolumeNotes({ now: owner, wanted: patched }),
  };
}

function patchTo({ object, template }: WorkloadRevision): Patch {
  const { metadata } = object;
  const cause = metadata.annotations?.[changeCauseAnnotation] ?? null;
  const body = {
    metadata: { annotations: { [changeCauseAnnotation]: cause } },
    spec: { template: { ...template, $patch: 'replace' } },
  };
  return { type: 'strategic', body };
}

export function findRevision(
  versions: readonly WorkloadRevision[],
  wanted: string,
  located: Located,
): WorkloadRevision {
  const found = versions.find(({ number }) => String(number) === wanted);
  if (!found) throw new ApiError('NotFound', `${nameOf(located)} has no revision ${wanted}`);
  return found;
}

/** Returns the workload's revisions, oldest first. */
export async function revisionsOf(
  client: Client,
  { resource, key }: Located,
  known?: AnyObject,
): Promise<WorkloadRevision[]> {
  const { uid } = (known ?? (await client.get(resource, key))).metadata;
  const scope = key.namespace === undefined ? {} : { namespace: key.namespace };
  const isOwn = (object: KubeObject): boolean => controllerOf(object)?.uid === uid;
  const versions =
    resource.kind === Deployment.kind
      ? (await client.list(ReplicaSet, scope)).items.filter(isOwn).map(ofReplicaSet)
      : (await client.list(ControllerRevision, scope)).items.filter(isOwn).map(ofRevision);
  return versions.sort((left, right) => left.number - right.number);
}

function ofReplicaSet(object: ReplicaSet): WorkloadRevision {
  const { metadata, spec } = object.spec.template;
  const { [podHashLabel]: _hash, ...labels } = metadata.labels ?? {};
  const number = Number(object.metadata.annotations?.[revisionAnnotation] ?? 0);
  return {
    number,
    object,
    template: { metadata: { ...metadata, labels }, spec } as WorkloadRevision['template'],
  };
}

function ofRevision(object: Revision): WorkloadRevision {
  const { $patch: _directive, ...template } = (
    object.data as { spec: { template: WorkloadRevision['template'] & { $patch?: string } } }
  ).spec.template;
  return { number: object.revision, object, template };
}

const nameOf = ({ resource, key }: Located): string => shownName(resource, key.name);
