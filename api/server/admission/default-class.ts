/** Claims and Ingresses that name no class get the class that is marked as the default; of several, the newest. */

import { type KindNames, names } from '../../kinds/names.ts';
import {
  defaultIngressClassAnnotation,
  ingressClassAnnotation,
  ownIngressClass,
} from '../../kinds/networking/ingress-names.ts';
import type { Ingress } from '../../kinds/resources.ts';
import type { PersistentVolumeClaim } from '../../kinds/storage/persistent-volume-claim.ts';
import { defaultClassAnnotation } from '../../kinds/storage/volume-names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export function admitClaim({ backend: { cache } }: Call, claim: AnyObject): void {
  const { spec } = claim as unknown as PersistentVolumeClaim;
  if (spec.storageClassName !== undefined) return;
  const name = newestDefault(cache, names.StorageClass, defaultClassAnnotation)[0];
  if (name !== undefined) spec.storageClassName = name;
}

/** Whoever marks a class of their own as the default means it, though Gantry's is marked as well. */
export function admitIngress({ backend: { cache } }: Call, object: AnyObject): void {
  const { metadata, spec } = object as unknown as Ingress;
  if (!spec || spec.ingressClassName !== undefined || metadata.annotations?.[ingressClassAnnotation]) return;
  const classes = newestDefault(cache, names.IngressClass, defaultIngressClassAnnotation);
  const name = classes.find((each) => each !== ownIngressClass) ?? classes[0];
  if (name !== undefined) spec.ingressClassName = name;
}

/** Names of the classes that are marked, the newest first. */
function newestDefault(cache: WatchCache, kind: KindNames, annotation: string): string[] {
  return [...cache.kind(kind).list()]
    .map((each) => each.parse().metadata)
    .filter(({ annotations = {} }) => annotations[annotation] === 'true')
    .sort((left, right) => ((left.creationTimestamp ?? '') > (right.creationTimestamp ?? '') ? -1 : 1))
    .map(({ name }) => name);
}
