/**
 * Reads the version history that the API server records for an object, including the author of each change.
 * The history is retained for weeks, even after the object is deleted.
 */

import type { Resource } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { objectPath, withQuery } from '../../client/resource-path.ts';

/** One recorded change to an object. */
export interface Edit {
  revision: number;
  time: string;
  user: string;
  /** The field manager (client program) that made the change. */
  manager?: string;
  /**
   * The labels that the object had right after this edit. The next field holds its annotations at that time.
   * Both may have changed since, because the object's history does not record edits that touch only labels or
   * annotations.
   */
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
}

export interface Version {
  /** The object's state at this version, or undefined if the object did not exist at that time. */
  object: AnyObject | undefined;
  /** A store revision at which the object had this state. */
  revision: number;
  /** The version of the object that came after this one, if it is known. */
  next?: Version;
  /** The change that produced this version, if it was recorded. */
  edit?: Edit;
}

interface PastVersion extends Edit {
  before?: AnyObject;
}

interface VersionList {
  kind: string;
  metadata: { resourceVersion: string };
  items: PastVersion[];
}

/**
 * Returns the object's versions, newest first. Returns undefined if none are recorded, or if the API server
 * is too old to record them.
 */
export async function recordedVersions(
  client: Client,
  { resource, key }: { resource: Resource<KubeObject>; key: ObjectKey },
): Promise<Version[] | undefined> {
  const path = withQuery(objectPath(resource, key), { versions: true });
  const answer = (await client.raw(path).catch(undefinedIfNotFound)) as VersionList | undefined;
  if (answer?.kind !== 'VersionList' || answer.items.length === 0) return undefined;
  const object = (await client.get(resource, key).catch(undefinedIfNotFound)) as AnyObject | undefined;
  let next: Version = { object, revision: Number(answer.metadata.resourceVersion) };
  const versions = [next];
  for (const { before, ...edit } of answer.items) {
    next.edit = edit;
    next = { object: before, revision: edit.revision - 1, next };
    versions.push(next);
  }
  return versions;
}
