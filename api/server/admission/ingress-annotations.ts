/**
 * Warns about what Gantry will not do as an Ingress or IngressClass asks: annotations that are invalid or
 * unsupported, invalid regular expressions, and a class that does not exist.
 */

import { names } from '../../kinds/names.ts';
import { unsupportedAnnotations } from '../../kinds/networking/ingress-annotations.ts';
import { classNameOf, ingressController, missingClassMessage } from '../../kinds/networking/ingress-names.ts';
import {
  interpretIngress,
  interpretIngressClass,
  usesPatterns,
} from '../../kinds/networking/ingress-settings.ts';
import { pathPatternsOf } from '../../kinds/networking/nginx/path-pattern.ts';
import type { Ingress, IngressClass } from '../../kinds/resources.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isOwnIngress } from '../access/ingress-references.ts';
import type { Call } from '../call.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export function warnOfIngress({ backend, warnings }: Call, ingress: AnyObject): void {
  warnings.push(...ingressWarnings(ingress as Ingress, backend.cache));
}

export function warnOfIngressClass({ warnings }: Call, ingressClass: AnyObject): void {
  warnings.push(...classWarnings(ingressClass as IngressClass));
}

/** Clients limit the size of response headers, so a response has only the first warnings about paths. */
const maxPathWarnings = 5;

function ingressWarnings(ingress: Ingress, cache: WatchCache): string[] {
  const className = classNameOf(ingress);
  if (!cache.kind(names.IngressClass).get(className))
    return ingress.status?.loadBalancer?.ingress?.length ? [] : [missingClassMessage(className)];
  if (!isOwnIngress(cache, ingress as AnyObject)) return [];
  const patterns = usesPatterns(ingress) ? [...pathPatternsOf(ingress).values()] : [];
  return [
    ...interpretIngress(ingress).problems.map(({ message }) => message),
    ...patterns.flatMap((pattern) => ('problem' in pattern ? pattern.problem : [])).slice(0, maxPathWarnings),
  ];
}

function classWarnings(ingressClass: IngressClass): string[] {
  if (ingressClass.spec?.controller !== ingressController) return [];
  const { access } = unsupportedAnnotations(ingressClass);
  const { problems } = interpretIngressClass(ingressClass);
  return problems.map(({ reason, message }) =>
    reason === 'UnsupportedAccessControl'
      ? `Gantry ignores ${access.join(', ')} on an IngressClass; annotate each Ingress instead`
      : message,
  );
}
