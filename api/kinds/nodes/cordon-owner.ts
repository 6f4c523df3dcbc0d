/** Records which object cordoned a node, so that a controller never lifts an operator's cordon. */
import type { KubeObject } from '../../meta/object-meta.ts';

/** An annotation on a Node, such as `nodemaintenance/patch`. `gantry cordon` and `gantry uncordon` remove it. */
export const cordonedByAnnotation = 'gantry.dev/cordoned-by';

/**
 * The node pool controller sets this annotation when it cordons a node in order to remove it. The annotation
 * distinguishes such a node from one that a user cordoned.
 */
export const leavingAnnotation = 'gantry.dev/leaves-pool';

/** Delays the deletion of an object until it has released the nodes that it cordoned. */
export const cordonFinalizer = 'gantry.dev/cordons';

/** Ignores a malformed annotation, because agents can write it and `gantry why` puts it in a command. */
export function cordonOwnerOf({ metadata }: Pick<KubeObject, 'metadata'>): string | undefined {
  return /^[a-z]+\/[a-z0-9-]+$/.exec(metadata.annotations?.[cordonedByAnnotation] ?? '')?.[0];
}
