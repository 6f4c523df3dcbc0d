/** Records which object cordoned a node, so that a controller never lifts an operator's cordon. */
import type { KubeObject } from '../../meta/object-meta.ts';

/**
 * Annotation on Node, set by the controller that cordons it. The object that cordoned the node, such as
 * `nodemaintenance/patch`. `gantry cordon` and `gantry uncordon` remove it.
 */
export const cordonedByAnnotation = 'gantry.dev/cordoned-by';

/**
 * Annotation on Node, set by the node pool controller. Marks a node that the controller has cordoned in order to
 * remove it, unlike one that a user cordoned.
 */
export const leavingAnnotation = 'gantry.dev/leaves-pool';

/**
 * Finalizer on NodeMaintenance and NodeHealthCheck, set by the API server. Keeps the object until it has released
 * the nodes that it cordoned.
 */
export const cordonFinalizer = 'gantry.dev/cordons';

/**
 * Returns the object that cordoned the node. Ignores a malformed annotation, because agents can write it and
 * `gantry why` puts it in a command.
 */
export function cordonOwnerOf({ metadata }: Pick<KubeObject, 'metadata'>): string | undefined {
  return /^[a-z]+\/[a-z0-9-]+$/.exec(metadata.annotations?.[cordonedByAnnotation] ?? '')?.[0];
}
