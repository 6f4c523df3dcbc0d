/** The annotations in which controllers report on Ingresses, Gateways and routes, whose status has no room for that. */
import { certificateStatusAnnotation } from '../certificates/certificate-names.ts';
import {
  certificateExpiryAnnotation,
  certificateExpiryTimeAnnotation,
  problemsAnnotation,
  readyBackendsAnnotation,
} from '../services/ingress-columns.ts';
import { requestsFailingAnnotation } from '../services/request-failure.ts';

const reported: ReadonlySet<string> = new Set([
  readyBackendsAnnotation,
  certificateExpiryAnnotation,
  certificateExpiryTimeAnnotation,
  certificateStatusAnnotation,
  problemsAnnotation,
  requestsFailingAnnotation,
]);

type Annotations = Record<string, string>;

/** Separates the annotations that are really status from those that are part of the desired state. */
export function splitAnnotations(annotations: Annotations = {}): Record<'reported' | 'desired', Annotations> {
  const entries = Object.entries(annotations);
  return {
    reported: Object.fromEntries(entries.filter(([name]) => reported.has(name))),
    desired: Object.fromEntries(entries.filter(([name]) => !reported.has(name))),
  };
}
