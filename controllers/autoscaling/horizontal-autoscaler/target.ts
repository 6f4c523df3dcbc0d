/**
 * Resolves an autoscaler's target, which can be any built-in or custom resource that has a `scale`
 * subresource.
 */

import type { TargetReference } from '../../../api/kinds/autoscaling/metrics.ts';
import { apiVersionOf } from '../../../api/kinds/names.ts';
import { builtinResources, CustomResourceDefinition, type Resource } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { KubeObject, ObjectMeta } from '../../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { customResources } from '../../deletion/custom-resources.ts';

/** The autoscaling/v1 Scale object, as served by the `scale` subresource. */
export interface Scale {
  metadata: ObjectMeta;
  spec: { replicas?: number };
  status: { replicas: number; selector?: string };
}

/**
 * Returns the API resource for the group and kind in an autoscaler's target reference. The version in the
 * reference is ignored. Throws ApiError NotFound if no such resource exists.
 */
export function kindOf(
  { apiVersion = 'v1', kind }: TargetReference,
  { cache }: Pick<ReconcileContext, 'cache'>,
): Resource<KubeObject> {
  const group = apiVersion.includes('/') ? apiVersion.split('/')[0] : '';
  const all = [...builtinResources, ...customResources(cache(CustomResourceDefinition).list())];
  const found = all.find((resource) => resource.group === group && resource.kind === kind);
  if (found) return found;
  throw new ApiError(
    'NotFound',
    `no matches for kind ${JSON.stringify(kind)} in group ${JSON.stringify(group)}`,
  );
}

export function readScale(
  resource: Resource<KubeObject>,
  { namespace, name }: { namespace: string; name: string },
  { client, signal }: Pick<ReconcileContext, 'client' | 'signal'>,
): Promise<Scale> {
  const root = resource.group === '' ? '/api' : '/apis';
  const path = `${root}/${apiVersionOf(resource)}/namespaces/${namespace}/${resource.plural}/${encodeURIComponent(name)}/scale`;
  return client.raw(path, { signal }) as Promise<Scale>;
}
