/** Builds the writes that cordon and uncordon a node for an object. They conflict if the node has changed. */
import { cordonedByAnnotation, cordonFinalizer } from '../../../api/kinds/nodes/cordon-owner.ts';
import { Node } from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { withoutFinalizer } from '../../../api/meta/object-meta.ts';
import type { Write } from '../../../client/client.ts';

const nameOf = ({ kind, metadata }: KubeObject): string => `${kind.toLowerCase()}/${metadata.name}`;

/**
 * Returns whether the node's annotation names `owner` as the cause of its cordon. An agent can annotate its
 * own Node, so callers must also check that the owner's status lists the node.
 */
export function isCordonedBy({ metadata, spec }: Node, owner: KubeObject): boolean {
  return spec.unschedulable === true && metadata.annotations?.[cordonedByAnnotation] === nameOf(owner);
}

export const cordon = (node: Node, owner: KubeObject): Write => cordonWrite(node, nameOf(owner), true);
export const uncordon = (node: Node): Write => cordonWrite(node, null, false);

/**
 * Keeps the node cordoned but removes the annotation that names `owner`, so that `gantry why` tells the operator to
 * uncordon the node.
 */
export function disownCordon(node: Node, owner: KubeObject): Write[] {
  return isCordonedBy(node, owner) ? [cordonWrite(node, null, true)] : [];
}

function cordonWrite(
  { metadata: { name, resourceVersion } }: Node,
  owner: string | null,
  isCordoned: boolean,
): Write {
  const body = {
    metadata: { resourceVersion, annotations: { [cordonedByAnnotation]: owner } },
    spec: { unschedulable: isCordoned || null },
  };
  return { verb: 'patch', resource: Node, key: { name }, patch: { type: 'merge', body } };
}

export function withoutCordonFinalizer<T extends KubeObject>(owner: T): T {
  return withoutFinalizer(owner, cordonFinalizer);
}
