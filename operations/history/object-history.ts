/**
 * Lists an object's previous versions. They come from the history that the API server records for the object.
 * If there is no such history, they are read from past store revisions, which the store retains for at least
 * five minutes.
 */
import { hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Located } from '../objects/object-source.ts';
import { recordedVersions, type Version } from './recorded-versions.ts';

/**
 * Yields all retained versions of the object, newest first. Store revisions that differ only in status or
 * metadata count as one version.
 *
 * If the API server has no recorded history of the object, this searches past store revisions. The search
 * takes larger steps the further back it goes, so it may miss an old version that existed only briefly.
 */
export async function* versionsOf(client: Client, located: Located): AsyncGenerator<Version> {
  const recorded = await recordedVersions(client, located);
  if (recorded) return yield* recorded;
  const { namespace } = located.key;
  const { metadata } = await client.list(located.resource, { namespace, limit: 1 });
  const at = (revision: number): Promise<Version | undefined> => versionAt(client, located, revision);
  let version = await at(Number(metadata.resourceVersion));
  while (version) {
    yield version;
    version = await previousVersion(version, at);
  }
}

/**
 * Returns the object at a past revision. Throws ApiError NotFound if it did not exist, or Expired if the
 * revision was compacted.
 */
export function objectAt(
  client: Client,
  { resource, key }: Located,
  resourceVersion: string,
): Promise<AnyObject> {
  return client.get(resource, key, { resourceVersion, resourceVersionMatch: 'Exact' });
}

/** Returns the object's version at a revision, or undefined if the revision was compacted. */
async function versionAt(client: Client, located: Located, revision: number): Promise<Version | undefined> {
  if (revision < 1) return undefined;
  try {
    return { revision, object: await objectAt(client, located, String(revision)) };
  } catch (error) {
    if (hasReason(error, 'NotFound')) return { revision, object: undefined };
    if (hasReason(error, 'Expired', 'Gone')) return undefined;
    throw error;
  }
}

/**
 * Finds the version of the object that preceded `version`. The search steps backwards through the store
 * revisions, doubling the step size until it reads a different version of the object. A binary search then
 * finds the exact revision at which the object changed.
 */
async function previousVersion(
  version: Version,
  at: (revision: number) => Promise<Version | undefined>,
): Promise<Version | undefined> {
  const { object } = version;
  let next = object ? { object, revision: Number(object.metadata.resourceVersion) } : version;
  let other = next.revision - 1;
  let found = await at(other);
  for (let step = 1; found && isSame(found.object, object); step *= 2) {
    next = found;
    other -= step;
    found = await at(other);
  }
  while (next.revision - other > 1) {
    const middle = Math.floor((other + next.revision) / 2);
    const there = await at(middle);
    if (there && isSame(there.object, object)) next = there;
    else [other, found] = [middle, there];
  }
  return found && { ...found, next };
}

/**
 * Returns whether two revisions of an object count as the same version. They do if they have the same UID and
 * generation, so a status update does not create a new version. Some kinds have neither a generation nor a
 * status. For those kinds, every revision is a separate version.
 */
function isSame(one: AnyObject | undefined, other: AnyObject | undefined): boolean {
  if (!one || !other) return one === other;
  const { uid, generation } = one.metadata;
  return uid === other.metadata.uid && generation !== undefined && generation === other.metadata.generation;
}
