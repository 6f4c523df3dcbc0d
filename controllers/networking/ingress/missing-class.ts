/** Finds the Ingresses that no controller serves, because their class does not exist. Pure functions. */
import { classNameOf, missingClassMessage } from '../../../api/kinds/networking/ingress-names.ts';
import type { Ingress, IngressClass } from '../../../api/kinds/resources.ts';
import type { Problem } from './routes.ts';

export const missingClassReason = 'ClassNotFound';

/**
 * Returns a problem if the Ingress's class does not exist. An Ingress that has an address counts as served, because
 * some ingress controllers serve a class without an IngressClass object.
 */
export function missingClassProblem(ingress: Ingress, classes: readonly IngressClass[]): Problem | undefined {
  const className = classNameOf(ingress);
  if (ingress.metadata.deletionTimestamp || ingress.status?.loadBalancer?.ingress?.length) return undefined;
  if (classes.some(({ metadata }) => metadata.name === className)) return undefined;
  return { reason: missingClassReason, message: missingClassMessage(className) };
}
