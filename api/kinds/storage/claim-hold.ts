/**
 * A controller holds a PersistentVolumeClaim while it replaces the claim's volume. No task that uses a held claim
 * is bound to a node, and only a held claim can be switched to another volume.
 */
import type { ObjectMeta } from '../../meta/object-meta.ts';

/**
 * Annotation on PersistentVolumeClaim, set by the controller that replaces its volume. The holder, such as
 * `VolumeMove/data`. No task that uses a held claim is bound to a node.
 */
export const heldByAnnotation = 'gantry.dev/held-by';

/**
 * Removes the hold from a claim template's annotations. Otherwise the template's author could have a controller
 * create a held claim, which users may not do themselves.
 */
export function withoutHold({
  [heldByAnnotation]: _holder,
  ...annotations
}: Record<string, string> = {}): Record<string, string> {
  return annotations;
}

export function holderOf({ metadata }: { metadata: ObjectMeta }): string | undefined {
  return metadata.annotations?.[heldByAnnotation];
}

/** Returns why no task can start to use the claim, as a phrase that follows its name, or undefined. */
export function holdProblem(claim: { metadata: ObjectMeta }): string | undefined {
  const holder = holderOf(claim);
  return holder === undefined ? undefined : `is held by ${holder}, which is replacing its volume`;
}
