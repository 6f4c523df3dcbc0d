/** Validates the annotations that stand for fields of a Deployment's job, with the schemas of those fields. */

import { surplusShape } from '../../kinds/jobs/job-surplus.ts';
import { type ReleasePlan, releaseCauses, releaseShape } from '../../kinds/jobs/staged-release.ts';
import { names, traitsOf } from '../../kinds/names.ts';
import type { Deployment } from '../../kinds/resources.ts';
import { closedObject } from '../../kinds/shapes.ts';
import {
  releaseAnnotation,
  resizeAnnotation,
  surplusAnnotation,
} from '../../kinds/workloads/deployment-annotations.ts';
import type { Cause } from '../../meta/api-error.ts';
import { suggestionText } from '../../meta/field-path.ts';
import { jsonAnnotation } from '../../meta/json-annotation.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { invalidError } from '../schema/field-errors.ts';
import { type CompiledSchema, compileSchema } from '../schema/schema.ts';

const validators = Object.entries({
  [releaseAnnotation]: stagingCauses,
  [resizeAnnotation]: resizeCauses,
  [surplusAnnotation]: surplusCauses,
});
const releaseSchema = compileSchema(closedObject({ value: releaseShape }));
const surplusSchema = compileSchema(closedObject({ value: surplusShape }));

const fieldOf = (annotation: string): string => `metadata.annotations[${annotation}]`;

/** Throws ApiError Invalid. */
export function admitDeploymentAnnotations(
  { served: { kind }, path, warnings }: Call,
  object: AnyObject,
  old?: AnyObject,
): void {
  const { name, annotations } = object.metadata;
  const { workload } = traitsOf(kind);
  // Skip ReplicaSets, which get copies of their Deployment's annotations.
  if (!annotations || !workload || workload.isRevision) return;
  // A status update can change annotations too. Check only those that it changes, so that a stored one cannot fail it.
  const isChecked = (key: string): boolean =>
    key in annotations &&
    (path.subresource === undefined || annotations[key] !== old?.metadata.annotations?.[key]);
  const checked = validators.filter(([key]) => isChecked(key));
  if (kind.kind !== names.Deployment.kind) {
    warnings.push(
      ...checked.map(([key]) => `${fieldOf(key)}: has no effect, because it applies only to Deployments`),
    );
    return;
  }
  const causes = checked.flatMap(([, validate]) => validate(object as unknown as Deployment));
  if (causes.length > 0) throw invalidError(kind, name, causes);
}

function stagingCauses(deployment: Deployment): Cause[] {
  const field = fieldOf(releaseAnnotation);
  if (deployment.spec.strategy.type === 'Recreate')
    return [{ field, message: 'requires the strategy RollingUpdate' }];
  const plan = jsonAnnotation(deployment, releaseAnnotation);
  const causes = schemaCauses(releaseSchema, plan, field);
  return causes.length > 0 ? causes : releaseCauses(plan as ReleasePlan, field);
}

function resizeCauses({ metadata: { annotations = {} }, spec }: Deployment): Cause[] {
  const [field, value] = [fieldOf(resizeAnnotation), annotations[resizeAnnotation]];
  if (value === 'Replace') return [];
  if (value !== 'InPlace')
    return [{ field, message: `must be "InPlace" or "Replace", not ${JSON.stringify(value)}` }];
  if (spec.strategy.type === 'Recreate') return [{ field, message: 'requires the strategy RollingUpdate' }];
  return releaseAnnotation in annotations
    ? [
        {
          field,
          message: `cannot be combined with ${releaseAnnotation}, because a resize would skip the steps`,
        },
      ]
    : [];
}

function surplusCauses(deployment: Deployment): Cause[] {
  return schemaCauses(
    surplusSchema,
    jsonAnnotation(deployment, surplusAnnotation),
    fieldOf(surplusAnnotation),
  );
}

function schemaCauses(schema: CompiledSchema, value: unknown, field: string): Cause[] {
  if (typeof value === 'string') return [{ field, message: 'must be a valid JSON object' }];
  const holder = { value } as unknown as AnyObject;
  const unknown = schema
    .unknownFields(holder)
    .map(({ path, suggestion }) => ({ field: path, message: `unknown field${suggestionText(suggestion)}` }));
  return [...unknown, ...schema.validate(holder)].map((cause) => ({
    ...cause,
    field: cause.field.replace('value', field),
  }));
}
