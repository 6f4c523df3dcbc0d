/**
 * The digests in `status.idle`. A deployer records them when it has nothing to do, and the controllers compute them again
 * while it sleeps, so both must agree. A difference only wakes the deployer. Pure functions.
 *
 * Invariant: editors can write the status, so no digest depends on an object that is not the application's own (R12).
 */
import { sortedJson } from '../../../lib/json.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { apiVersionOf, names } from '../names.ts';
import { webhookSecretName } from './application-names.ts';
import type { Application, Member } from './application-shapes.ts';
import { belongsTo, conditionTypes } from './application-state.ts';
import type { RemoteHeads } from './git-refs.ts';
import { previewNamespace } from './preview-names.ts';

/** With a shorter interval, the deployer keeps running and checks the repository itself. */
export const minSleepIntervalMs = 10_000;

const digestOf = (value: unknown): string => sha256Hex(sortedJson(value), 32);

/** Covers the spec, the requests in annotations, and what other writers change in the status. */
export function applicationDigest(application: Application): string {
  return getOrCreate(applicationDigests, application, () => digestOfApplication(application));
}

const applicationDigests = new WeakMap<Application, string>();

function digestOfApplication({ metadata, status }: Application): string {
  const { idle: _idle, notifications: _notifications, conditions = [], ...recorded } = status;
  const states = conditions.flatMap(({ type, status }) =>
    type === conditionTypes.released ? [] : `${type}=${status}`,
  );
  return digestOf([metadata.uid, metadata.generation, metadata.annotations ?? {}, recorded, states]);
}

/** With previews, every branch counts, because matching a tenant's patterns would take the controllers' time. */
export function refsDigest({ spec }: Application, { followed, branches }: RemoteHeads): string {
  const others = spec.previews ? [...branches].map((entry) => entry.join(' ')).sort() : [];
  return digestOf([followed.ref, followed.commit, others]);
}

export interface WatchedObject extends Member {
  role: 'member' | 'secret' | 'preview';
}

/** Lists the objects whose change gives the deployer work: its Secrets, the members, and the previews. */
export function watchedObjects(application: Application): WatchedObject[] {
  const { metadata, spec, status } = application;
  const secrets = [webhookSecretName(metadata.name), spec.source?.secretName ?? []].flat();
  return [
    ...secrets.map(
      (name): WatchedObject => ({
        role: 'secret',
        apiVersion: 'v1',
        kind: 'Secret',
        namespace: metadata.namespace ?? '',
        name,
      }),
    ),
    ...(status.objects ?? []).flatMap((member) => (member.run ? [] : { ...member, role: 'member' as const })),
    ...(status.previews ?? []).map(
      ({ branch }): WatchedObject => ({
        role: 'preview',
        apiVersion: apiVersionOf(names.Application),
        kind: names.Application.kind,
        namespace: previewNamespace(application, branch),
        name: metadata.name,
      }),
    ),
  ];
}

export interface Sighting {
  watched: WatchedObject;
  /** Unset if the object does not exist. */
  object: KubeObject | undefined;
}

/** Includes the UID of the Git credentials, so only a writer who could read that Secret can record a matching digest. */
export function objectsDigest(application: Application, sightings: readonly Sighting[]): string {
  const versions = sightings.map(({ watched: { role }, object }) => {
    if (!object || (role === 'member' && !belongsTo(object, application))) return '';
    return role === 'preview' ? applicationDigest(object as Application) : versionOf(object);
  });
  return digestOf([application.metadata.uid, application.metadata.generation, versions]);
}

const versions = new WeakMap<KubeObject, string>();

/** Does not change with the object's status. */
function versionOf(object: KubeObject): string {
  const { uid, generation, resourceVersion, labels = {}, annotations = {} } = object.metadata;
  return getOrCreate(versions, object, () =>
    digestOf([uid, generation ?? resourceVersion, labels, annotations]),
  );
}
