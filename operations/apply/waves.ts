/**
 * Splits a list of objects into consecutive batches, called waves. The objects in one wave can be written
 * concurrently. Some kinds are prerequisites for other objects: namespaces, CustomResourceDefinitions,
 * classes, roles, service accounts, LimitRanges, ResourceQuotas and WorkflowTemplates. An object of one of these
 * kinds is written before the objects of other kinds that follow it in the list. So are ConfigMaps and Secrets,
 * because a task that starts before they are written gets their old content, or has to start again.
 * Queues and WorkflowTemplates are written one at a time, because each can refer to the one before it.
 */

import type { ObjectKey } from '../../client/client.ts';
import type { ApiResource } from '../objects/discovery.ts';

export interface Placed {
  resource: Pick<ApiResource, 'group' | 'kind' | 'namespaced'>;
  key: ObjectKey;
}

/**
 * Splits the items into waves, preserving their order. A wave is a batch of objects that can be written
 * concurrently.
 */
export function wavesOf<T>(items: readonly T[], placeOf: (item: T) => Placed): T[][] {
  const waves: T[][] = [];
  const seen = new Set<string>();
  let last: Placed['resource'] | undefined;
  let hasConfig = false;
  for (const item of items) {
    const { resource, key } = placeOf(item);
    const id = [resource.group, resource.kind, key.namespace, key.name].join('/');
    const begins =
      !last ||
      seen.has(id) ||
      (resource.group === 'gantry.dev' && ['Queue', 'WorkflowTemplate'].includes(resource.kind)) ||
      (hasConfig && !isConfig(resource)) ||
      (!isSame(last, resource) && (isFoundation(last) || isFoundation(resource)));
    if (begins) {
      waves.push([]);
      seen.clear();
      hasConfig = false;
    }
    waves.at(-1)!.push(item);
    seen.add(id);
    hasConfig ||= isConfig(resource);
    last = resource;
  }
  return waves;
}

function isSame(left: Placed['resource'], right: Placed['resource']): boolean {
  return left.kind === right.kind && left.group === right.group;
}

function isConfig({ group, kind }: Placed['resource']): boolean {
  return group === '' && (kind === 'ConfigMap' || kind === 'Secret');
}

const namespacedFoundations = ['ServiceAccount', 'Role', 'LimitRange', 'ResourceQuota', 'WorkflowTemplate'];

function isFoundation({ kind, namespaced }: Placed['resource']): boolean {
  return !namespaced || namespacedFoundations.includes(kind);
}
