/**
 * Builds the Kubernetes conditions that report which resources and finalizers remain in a Terminating
 * namespace.
 */
import type { Resource } from '../../../api/kinds/resources.ts';
import { type Condition, withCondition } from '../../../api/meta/conditions.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';

/** The objects of one kind that remain in a terminating namespace. The list of objects is never empty. */
export interface RemainingObjects {
  resource: Pick<Resource<KubeObject>, 'plural' | 'group'>;
  objects: readonly KubeObject[];
}

/**
 * Returns the namespace conditions that describe the objects that remain in a terminating namespace. The
 * messages omit object counts, so that they do not change with every deleted object.
 */
export function remainingContentConditions(
  conditions: readonly Condition[] | undefined,
  remains: readonly RemainingObjects[],
  nowMs: number,
): Condition[] {
  const kinds = remains.map(({ resource: { plural, group } }) => (group ? `${plural}.${group}` : plural));
  const finalizers = new Set(
    remains.flatMap(({ objects }) => objects.flatMap(({ metadata }) => metadata.finalizers ?? [])),
  );
  const content = withCondition(
    conditions,
    {
      type: 'NamespaceContentRemaining',
      status: 'True',
      reason: 'SomeResourcesRemain',
      message: `Some resources are remaining: ${kinds.join(', ')}`,
    },
    nowMs,
  );
  return withCondition(
    content,
    finalizers.size > 0
      ? {
          type: 'NamespaceFinalizersRemaining',
          status: 'True',
          reason: 'SomeFinalizersRemain',
          message: `Some content in the namespace has finalizers remaining: ${[...finalizers].sort().join(', ')}`,
        }
      : {
          type: 'NamespaceFinalizersRemaining',
          status: 'False',
          reason: 'ContentHasNoFinalizers',
          message: 'All content-preserving finalizers finished',
        },
    nowMs,
  );
}
