/**
 * Warns if an Ingress served by Gantry has annotations meant for other ingress controllers, because they have
 * no effect.
 */

import { names } from '../../kinds/names.ts';
import { notServedMessage, unsupportedAnnotations } from '../../kinds/networking/ingress-annotations.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isOwnIngress } from '../access/ingress-references.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';

export function warnOfIngressAnnotations(call: Call, object: AnyObject): void {
  const { served, path, backend, warnings } = call;
  if (kindId(served.kind) !== kindId(names.Ingress) || path.subresource !== undefined) return;
  if (!isOwnIngress(backend.cache, object)) return;
  const { access, other } = unsupportedAnnotations(object);
  if (access.length > 0) warnings.push(notServedMessage('the Ingress', access));
  if (other.length > 0)
    warnings.push(`Gantry ignores annotations of other ingress controllers: ${other.join(', ')}`);
}
