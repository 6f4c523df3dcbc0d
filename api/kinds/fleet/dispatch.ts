/** The status and the validation rules of a job that runs in a member cluster. */
import { isJsonObject, type JsonObject, sameJson } from '../../../lib/json.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { forbidden } from '../causes.ts';
import { closedObject, count, describedObject, flag, list, oneOf, optional, text, time } from '../shapes.ts';
import { referenceOf } from '../tasks/volume-references.ts';
import { inlineSourcesOf } from '../tasks/volume-types/volume-types.ts';
import { annotatedPlacement, forwardedFields, placementAnnotation } from './dispatch-names.ts';
import { type Placement, placementCauses } from './placement.ts';

export const dispatchShape = describedObject('For a job with a placement, the member cluster that runs it.', {
  attempt: count('The number of times that the hub has chosen a member for the job.'),
  cluster: optional(text('The chosen member. Unset while the job waits at the hub.')),
  clusterId: optional(text("The chosen member's status.clusterId.")),
  time: optional(time('When the hub chose the member.')),
  apiVersion: optional(
    oneOf(['gantry.dev/v1', 'batch/v1'], "The API version of the job's copy in the member."),
  ),
  uid: optional(
    text('The UID of the only copy that may start. Once it is set, the job never moves to another member.'),
  ),
  restored: optional(
    flag(
      'True after a restore from a backup, until the hub has checked whether a member already started the job.',
    ),
  ),
  refusals: optional(
    list(
      closedObject({
        cluster: text('The name of the member.'),
        message: text('Why the member cannot run the job.'),
        retryTime: time('When the hub may try the member again.'),
      }),
      'The members that could not accept the job.',
    ),
  ),
});

type JobSpec = JsonObject & {
  placement?: Placement;
  template: { spec: { volumes?: object[] } };
};

/** The spec fields that a job with a placement may not set. They depend on objects or controllers of one cluster. */
const localFields = ['queue', 'after', 'outputs', 'indexEnv', 'resources'];
const mutableFields: readonly string[] = [...forwardedFields, 'ttlSecondsAfterFinished', 'notify'];

export function jobPlacementCauses(spec: JobSpec, old?: JobSpec): Cause[] {
  if (old && !sameJson(spec.placement, old.placement))
    return [forbidden('spec.placement', 'field is immutable; create a new job instead')];
  if (!spec.placement) return [];
  const local = [
    ...localFields.filter((field) => spec[field] !== undefined),
    ...(spec.template.spec.volumes ?? []).flatMap((volume, index) =>
      referenceOf(volume, 'Upload')
        ? [`template.spec.volumes[${index}].${inlineSourcesOf(volume)[0]?.name}`]
        : [],
    ),
  ];
  const changed = Object.keys({ ...old, ...spec }).filter(
    (field) => old && !mutableFields.includes(field) && !sameJson(spec[field], old[field]),
  );
  return [
    ...placementCauses(spec.placement, 'spec.placement'),
    ...(spec['type'] === 'Batch' ? [] : [forbidden('spec.placement', 'may be set only in a Batch job')]),
    ...local.map((field) => forbidden(`spec.${field}`, 'may not be set in a job with spec.placement')),
    ...changed.map((field) => forbidden(`spec.${field}`, 'is immutable in a job with spec.placement')),
  ];
}

/** Checks the annotation's form. Its fields are validated when the controller creates the backing Gantry Job. */
export function placementAnnotationCauses(job: KubeObject, old?: KubeObject): Cause[] {
  const field = `metadata.annotations[${placementAnnotation}]`;
  const placement = annotatedPlacement(job);
  if (old)
    return causeIf(
      field,
      !sameJson(placement, annotatedPlacement(old)) && 'is immutable; create a new job instead',
    );
  return causeIf(
    field,
    placement !== undefined &&
      !isJsonObject(placement) &&
      'must be a JSON object, such as {"regions": ["eu"]} or {}',
  );
}
