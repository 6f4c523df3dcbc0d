/**
 * The versions an object has had: those on record, or else what the store has at past revisions. It remembers the last five
 * minutes at least.
 */
import { hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Located } from '../objects/object-source.ts';
import { recordedVersions, type Version } from './recorded-versions.ts';

/**
 * Its state now and before, the newest first, as far back as the store remembers; what differs in status or metadata
 * only is one version. A version that lasted shorter than it is past may be left out.
 */
export async function* versionsOf(client: Client, located: Located): AsyncGenerator<Version> {
  const recorded = await recordedVersions(client, located);
  if (recorded) return yield* recorded;
  const { namespace } = located.key;
  const scope = namespace === undefined ? {} : { namespace };
  const { metadata } = await client.list(located.resource, { ...scope, limit: 1 });
  const at = (revision: number): Promise<Version | undefined> => versionAt(client, located, revision);
  let version = await at(Number(metadata.resourceVersion));
  while (version) {
    yield version;
    version = await lastOther(version, at);
  }
}

/** The object as it was at a revision. Throws ApiError NotFound, and Expired when that is too long ago. */
export function objectAt(
  client: Client,
  { resource, key }: Located,
  resourceVersion: string,
): Promise<AnyObject> {
  return client.get(resource, key, { resourceVersion, resourceVersionMatch: 'Exact' });
}

/** Undefined when the store has forgotten. */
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

/** What was there last before `version`: steps back ever further until it finds something else, then halves the gap. */
async function lastOther(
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

/** Kinds without a generation have no status either: each of their revisions is a version. */
function isSame(one: AnyObject | undefined, other: AnyObject | undefined): boolean {
  if (!one || !other) return one === other;
  const { uid, generation } = one.metadata;
  return uid === other.metadata.uid && generation !== undefined && generation === other.metadata.generation;
}
