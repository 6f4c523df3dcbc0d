/**
 * Assigns the default StorageClass to a PersistentVolumeClaim that specifies none. If several classes are
 * marked as the default, the newest is used.
 */

import { type KindNames, names } from '../../kinds/names.ts';
import {
  builtInIngressClass,
  defaultIngressClassAnnotation,
  ingressClassAnnotation,
} from '../../kinds/networking/ingress-names.ts';
import type { Ingress } from '../../kinds/resources.ts';
import type { PersistentVolumeClaim } from '../../kinds/storage/persistent-volume-claim.ts';
import { defaultClassAnnotation } from '../../kinds/storage/volume-names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export function admitClaim({ backend: { cache } }: Call, claim: AnyObject): void {
  const { spec } = claim as PersistentVolumeClaim;
  if (spec.storageClassName !== undefined) return;
  const name = newestDefault(cache, names.StorageClass, defaultClassAnnotation)[0];
  if (name !== undefined) spec.storageClassName = name;
}

/**
 * Assigns the default IngressClass to an Ingress that specifies none. A user-defined default class takes
 * precedence over Gantry's built-in class, which is also marked as the default.
 */
export function admitIngress({ backend: { cache } }: Call, object: AnyObject): void {
  const { metadata, spec } = object as Ingress;
  if (!spec || spec.ingressClassName !== undefined || metadata.annotations?.[ingressClassAnnotation]) return;
  const classes = newestDefault(cache, names.IngressClass, defaultIngressClassAnnotation);
  const name = classes.find((each) => each !== builtInIngressClass) ?? classes[0];
  if (name !== undefined) spec.ingressClassName = name;
}

/**
 * Returns the names of the objects of `kind`, such as IngressClass, that are annotated as the default class.
 * The newest comes first.
 */
function newestDefault(cache: WatchCache, kind: KindNames, annotation: string): string[] {
  return [...cache.kind(kind).list()]
    .map((each) => each.parse().metadata)
    .filter(({ annotations = {} }) => annotations[annotation] === 'true')
    .sort((left, right) => ((left.creationTimestamp ?? '') > (right.creationTimestamp ?? '') ? -1 : 1))
    .map(({ name }) => name);
}
