/** Sets the number of replicas of a job or workload, through its scale subresource. */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { objectPath } from '../../client/resource-path.ts';
import { retryOnConflict } from '../objects/conflict-retry.ts';
import type { Located } from '../objects/object-source.ts';
import { shownName } from '../objects/resource-names.ts';

export interface ScaleRequest {
  replicas: number;
  /** Scale only if the object has this many replicas now. */
  current?: number | undefined;
}

interface Scale {
  metadata: { resourceVersion?: string };
  spec?: { replicas?: number };
}

/**
 * Sets the object's replica count. Throws ApiError Conflict if `current` is set and differs from the live
 * count, or MethodNotAllowed if the kind cannot be scaled.
 */
export async function scaleObject(
  client: Client,
  { resource, key }: Located,
  { replicas, current }: ScaleRequest,
): Promise<void> {
  if (!resource.subresources.includes('scale'))
    throw new ApiError('MethodNotAllowed', `${resource.plural} cannot be scaled`);
  const readPrecondition = async () => {
    if (current === undefined) return {};
    const live = (await client.raw(objectPath(resource, key, 'scale'))) as Scale;
    const there = live.spec?.replicas ?? 0;
    if (there !== current)
      throw new ApiError(
        'Conflict',
        `${shownName(resource, key.name)} has ${there} replicas, not the expected ${current}`,
      );
    return { metadata: { resourceVersion: live.metadata.resourceVersion } };
  };
  await retryOnConflict(readPrecondition, (precondition) =>
    client.patch(
      resource,
      key,
      { type: 'merge', body: { ...precondition, spec: { replicas } } },
      { subresource: 'scale', fieldManager: 'gantry' },
    ),
  );
}
