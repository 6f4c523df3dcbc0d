/** Derives the health of objects, and reads the related objects that this needs. */

import { needsOnlyMetadata, optionalKindsOf } from '../../api/kinds/health/applications.ts';
import { customKindsOf, servedKindsIn } from '../../api/kinds/health/custom-members.ts';
import { type ControllersStatus, controllersStatusPath } from '../../api/kinds/health/evidence.ts';
import {
  type Health,
  healthOf,
  type Related,
  relatedIn,
  relatedKindsOf,
} from '../../api/kinds/health/health.ts';
import type { ServedKinds } from '../../api/kinds/health/related.ts';
import { isCustomKind } from '../../api/kinds/names.ts';
import { Application, type Resource } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIf } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { fetchResources } from './discovery.ts';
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
  let discovery: Promise<ServedKinds> | undefined;
  let served: ServedKinds | undefined;
  const nestedKinds = new Map<string | undefined, Promise<Resource<KubeObject>[]>>();
  const kindsOf = async (objects: KubeObject[] = []): Promise<Resource<KubeObject>[]> => {
    const custom = objects.flatMap(customKindsOf);
    if (custom.length > 0) served = await (discovery ??= fetchResources(client).then(servedKindsIn));
    const builtin = objects.flatMap((each) => [...relatedKindsOf(each), ...optionalKindsOf(each)]);
    return [...new Set([...builtin, ...custom.flatMap((key) => served?.get(key) ?? [])])];
  };
  return async (object) => {
    controllers ??= await readControllersStatus(client);
    const { namespace } = object.metadata;
    const keyOf = ({ group, kind }: Resource<KubeObject>): string => `${namespace} ${group}/${kind}`;
    const required = relatedKindsOf(object);
    const read = (kind: Resource<KubeObject>): Promise<KubeObject[] | undefined> =>
      getOrCreate(lists, keyOf(kind), () => list(client, kind, namespace));
    const own = await kindsOf([object]);
    const nested = own.includes(Application)
      ? await getOrCreate(nestedKinds, namespace, () => read(Application).then(kindsOf))
      : [];
    const kinds = [...new Set([...nested, ...own])];
    const found = await Promise.all(kinds.map(read));
    const hasRead = (kind: Resource<KubeObject>): boolean => found[kinds.indexOf(kind)] !== undefined;
    // Pass no related objects instead of an empty list, so that those the user may not read do not count as missing.
    if (!required.every(hasRead)) return derive(object, { nowMs, ...controllers });
    const related = getOrCreate(indexes, kinds.map(keyOf).join(), () =>
      relatedIn(
        found.flatMap((items) => items ?? []),
        nowMs,
      ),
    );
    return derive(object, { ...related, ...controllers, hasRead, servedKinds: () => served });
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
  // A conversion webhook or an extension API server that is down must not hide the other members.
  const skip = (error: unknown): undefined => {
    if (isCustomKind(resource) ? error instanceof ApiError : hasReason(error, 'Forbidden')) return undefined;
    throw error;
  };
  return (await listing.catch(skip))?.items.map((item) => ({
    ...item,
    apiVersion,
    kind,
  }));
}
