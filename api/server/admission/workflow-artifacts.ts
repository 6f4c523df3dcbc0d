/**
 * Shows admission the containers that the workflow controller adds to provide, save and delete artifacts. Otherwise a
 * workflow would be accepted, and then stop at the first step that needs one.
 */

import { imagelessLabel } from '../../kinds/jobs/security-labels.ts';
import { names } from '../../kinds/names.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import type { StepJobSpec, WorkflowDefinition, WorkflowStep } from '../../kinds/workflows/definition.ts';
import type { ArtifactStore } from '../../kinds/workflows/step-data.ts';
import { jobSpecOf, stepsIn } from '../../kinds/workflows/workflow-state.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { definitionsOf } from './job-specs.ts';
import { policyLabelsOf } from './namespace-policy.ts';

export interface ArtifactImage {
  /** Undefined if the containers run the programs of their node. */
  image: string | undefined;
  field: string;
  /** The task spec of a step that gets such a container, and whose pull secrets the container uses. */
  spec: TaskSpec;
}

/** Returns one entry for each definition in the object whose steps get added containers. */
export function artifactImagesOf(kind: string, object: AnyObject): ArtifactImage[] {
  return definitionsOf(kind, object).flatMap(({ definition, path }) => {
    const job = firstJobWithAddedContainers(definition);
    const image = definition.artifactStore?.image;
    return job ? [{ image, field: `${path}.artifactStore.image`, spec: job.template.spec as TaskSpec }] : [];
  });
}

function firstJobWithAddedContainers(definition: Partial<WorkflowDefinition>): StepJobSpec | undefined {
  const { artifactStore: store } = definition;
  const found = store && stepsIn(definition, '').find(({ step }) => getsAddedContainers(step, store));
  return found && jobSpecOf(definition, found.step);
}

/** A step that only writes artifacts to a volume gets no added container, unless its files are cached or deleted later. */
function getsAddedContainers(
  { artifacts: { inputs = [], outputs = [] } = {}, cache }: WorkflowStep,
  store: ArtifactStore,
): boolean {
  return (
    inputs.length > 0 ||
    (outputs.length > 0 && Boolean(store.s3 || cache || store.reclaimPolicy === 'Delete'))
  );
}

/** Throws ApiError Forbidden if the namespace requires an image, and the added containers would have none. */
export function admitArtifactImages({ backend, served: { kind } }: Call, object: AnyObject): void {
  const { namespace = '', name } = object.metadata;
  const labels = backend.cache.kind(names.Namespace).get(namespace)?.fact(policyLabelsOf);
  if (labels?.[imagelessLabel] !== 'forbid') return;
  const { field } = artifactImagesOf(kindId(kind), object).find(({ image }) => image === undefined) ?? {};
  if (field === undefined) return;
  const message = `is required, because namespace "${namespace}" has the label ${imagelessLabel}=forbid; name an image with sh and, for S3, rclone for the containers that handle artifacts`;
  throw forbiddenWrite(kind, name, {
    why: `${field}: ${message}`,
    causes: [{ field, message, reason: 'FieldValueRequired' }],
  });
}
