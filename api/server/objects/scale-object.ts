/** Builds the autoscaling/v1 Scale representation of an object that has replicas. */
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { AnyObject } from '../../meta/object-meta.ts';

export const scaleKind = { group: 'autoscaling', version: 'v1', kind: 'Scale' } as const;

/** Returns the object's Scale. The kind must support the scale subresource. */
export function scaleOf({ scale }: AnyKind, object: AnyObject): AnyObject {
  const { name, namespace, uid, resourceVersion, creationTimestamp } = object.metadata;
  const { specReplicas, statusReplicas, selector } = scale!;
  return {
    kind: scaleKind.kind,
    apiVersion: `${scaleKind.group}/${scaleKind.version}`,
    metadata: JSON.parse(JSON.stringify({ name, namespace, uid, resourceVersion, creationTimestamp })),
    spec: { replicas: specReplicas(object) },
    status: { replicas: statusReplicas(object), selector: selector(object) },
  };
}
