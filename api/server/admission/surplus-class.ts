/**
 * Restricts surplus replicas to the PriorityClasses that everyone may use. The class is outside the template, so
 * it also applies to templates that other users write, such as that of an adopted ReplicaSet.
 */
import { surplusLabel } from '../../kinds/jobs/job-labels.ts';
import type { Surplus } from '../../kinds/jobs/job-surplus.ts';
import { names } from '../../kinds/names.ts';
import { surplusAnnotation } from '../../kinds/workloads/deployment-annotations.ts';
import { jsonAnnotation } from '../../meta/json-annotation.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';
import { isGuardedClass } from './priority-use.ts';

interface Source {
  field: string;
  read: (object: AnyObject) => string | undefined;
}

const classOf = (surplus: unknown): string | undefined => (surplus as Surplus | undefined)?.priorityClassName;

const sources = new Map<string, Source>([
  [
    kindId(names.Job),
    { field: 'spec.surplus.priorityClassName', read: ({ spec }) => classOf(spec?.['surplus']) },
  ],
  [
    kindId(names.Deployment),
    {
      field: `metadata.annotations[${surplusAnnotation}].priorityClassName`,
      read: (object) => classOf(jsonAnnotation(object, surplusAnnotation)),
    },
  ],
  // Check tasks too: the class may have been created, or recreated with a higher value, since the job was admitted.
  [
    kindId(names.Task),
    { field: 'spec.priorityClassName', read: ({ metadata }) => metadata.labels?.[surplusLabel] },
  ],
]);

/** Throws ApiError Invalid. */
export function admitSurplusClass(
  { served: { kind }, backend }: Call,
  object: AnyObject,
  old?: AnyObject,
): void {
  const source = sources.get(kindId(kind));
  const name = source?.read(object);
  if (!source || name === undefined || (old && source.read(old) === name)) return;
  if (!backend.cache.kind(names.PriorityClass).get(name)?.fact(isGuardedClass)) return;
  const message = `PriorityClass ${JSON.stringify(name)} is too high for surplus replicas; choose a class that needs no permission, such as best-effort`;
  throw invalidError(kind, object.metadata.name, [{ field: source.field, message }]);
}
