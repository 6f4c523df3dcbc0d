/** Derives the health of objects, and reads the related objects that this needs. */
import { type ControllersStatus, controllersStatusPath } from '../../api/kinds/health/evidence.ts';
import {
  type Health,
  healthOf,
  type Related,
  relatedIn,
  relatedKindsOf,
} from '../../api/kinds/health/health.ts';
import { hasReason, undefinedIf } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';

export type HealthReader = (object: KubeObject) => Promise<Health | undefined>;

/** Returns a function that derives an object's health. Objects with the same related kinds share the lists. */
export function healthReader(
  client: Client,
  nowMs: number,
  derive: (object: KubeObject, related: Related) => Health | undefined = healthOf,
): HealthReader {
  const known = new Map<string, Related>();
  let controllers: ControllersStatus | undefined;
  return async (object) => {
    controllers ??= await readControllersStatus(client);
    const key = `${object.metadata.namespace} ${relatedKindsOf(object).map(({ group, kind }) => `${group}/${kind}`)}`;
    const related = known.get(key) ?? (await readRelated(client, object, nowMs));
    known.set(key, related);
    return derive(object, { ...related, ...controllers });
  };
}

export async function readControllersStatus(client: Pick<Client, 'raw'>): Promise<ControllersStatus> {
  // An older API server does not serve the path, and refuses unknown paths to all but administrators.
  return (await client.raw(controllersStatusPath).catch(undefinedIf('NotFound', 'Forbidden'))) ?? {};
}

async function readRelated(client: Client, object: KubeObject, nowMs: number): Promise<Related> {
  const { namespace } = object.metadata;
  const scope = namespace === undefined ? {} : { namespace };
  try {
    const lists = await Promise.all(
      relatedKindsOf(object).map(async (resource) => {
        const { apiVersion, kind } = resource;
        return (await client.list(resource, scope)).items.map((item) => ({ ...item, apiVersion, kind }));
      }),
    );
    return relatedIn(lists.flat(), nowMs);
  } catch (error) {
    // Return no related objects instead of an empty list, so that those the user may not read do not count as missing.
    if (hasReason(error, 'Forbidden')) return { nowMs };
    throw error;
  }
}
