/** The versions of an object that the API server keeps on record, with who made each: for weeks, also of what is deleted. */
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { objectPath, withQuery } from '../../client/resource-path.ts';
import type { Located } from '../objects/object-source.ts';

/** A change, as it is on record. */
export interface Edit {
  revision: number;
  time: string;
  user: string;
  /** The program. */
  manager?: string;
  /** As the change left them: they may have changed on without a new version. */
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
}

export interface Version {
  /** Undefined: there was no such object. */
  object: AnyObject | undefined;
  /** One at which it was so. */
  revision: number;
  /** What the change after it made; undefined: none is known. */
  next?: Version;
  /** The change that made it, if it is on record. */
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

/** Its state now and before, the newest first. Undefined: nothing is on record, or the server is older than that. */
export async function recordedVersions(client: Client, located: Located): Promise<Version[] | undefined> {
  const { resource, key } = located;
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
