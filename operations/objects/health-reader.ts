/** Derives the health of objects, and reads the related objects that this needs. */

import { needsOnlyMetadata, optionalKindsOf } from '../../api/kinds/health/applications.ts';
import { type ControllersStatus, controllersStatusPath } from '../../api/kinds/health/evidence.ts';
import {
  type Health,
  healthOf,
  type Related,
  relatedIn,
  relatedKindsOf,
} from '../../api/kinds/health/health.ts';
import type { Resource } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { listMetadata } from './list-metadata.ts';

export type HealthReader = (object: KubeObject) => Promise<Health | undefined>;

/** Returns a function that derives an object's health. Objects with the same related kinds share the lists. */
export function healthReader(
  client: Client,
  nowMs: number,
  derive: (object: KubeObject, related: Related) => Health | undefined = healthOf,
): HealthReader {
  const lists = new Map<string, Promise<KubeObject[] | undefined>>();
  const indexes = new Map<string, Related>();
  let controllers: ControllersStatus | undefined;
  return async (object) => {
    controllers ??= await readControllersStatus(client);
    const { namespace } = object.metadata;
    const keyOf = ({ group, kind }: Resource<KubeObject>): string => `${namespace} ${group}/${kind}`;
    const required = relatedKindsOf(object);
    const kinds = [...new Set([...required, ...optionalKindsOf(object)])];
    const found = await Promise.all(
      kinds.map((kind) => getOrCreate(lists, keyOf(kind), () => list(client, kind, namespace))),
    );
    const hasRead = (kind: Resource<KubeObject>): boolean => found[kinds.indexOf(kind)] !== undefined;
    // Pass no related objects instead of an empty list, so that those the user may not read do not count as missing.
    if (!required.every(hasRead)) return derive(object, { nowMs, ...controllers });
    const related = getOrCreate(indexes, kinds.map(keyOf).join(), () =>
      relatedIn(
        found.flatMap((items) => items ?? []),
        nowMs,
      ),
    );
    return derive(object, { ...related, ...controllers, hasRead });
  };
}

export async function readControllersStatus(client: Pick<Client, 'raw'>): Promise<ControllersStatus> {
  // An older API server does not serve the path, and refuses unknown paths to all but administrators.
  return (await client.raw(controllersStatusPath).catch(undefinedIf('NotFound', 'Forbidden'))) ?? {};
}

async function list(
  client: Client,
  resource: Resource<KubeObject>,
  namespace: string | undefined,
): Promise<KubeObject[] | undefined> {
  const { apiVersion, kind } = resource;
  const listing = needsOnlyMetadata(resource)
    ? listMetadata(client, resource, { namespace })
    : client.list(resource, { namespace });
  return (await listing.catch(undefinedIf('Forbidden')))?.items.map((item) => ({
    ...item,
    apiVersion,
    kind,
  }));
}
