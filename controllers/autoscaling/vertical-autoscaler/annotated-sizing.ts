/**
 * Reads vertical autoscaling options from an annotation on a Kubernetes workload. The annotation has the same
 * format as a Gantry Job's `spec.resources`.
 */
import type { JobResources } from '../../../api/kinds/autoscaling/job-sizing.ts';
import { sizingCauses } from '../../../api/kinds/autoscaling/sizing-rules.ts';
import { resourcesAnnotation } from '../../../api/kinds/names.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { resourcesWith } from '../../../api/kinds/resources-by-trait.ts';
import { ownsJob } from '../../../api/kinds/traits.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import { isQuantity } from '../../../api/meta/quantity.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';

/** The long-running workloads that own a job. */
export const workloads = resourcesWith((traits) => ownsJob(traits) && traits.workload?.type !== 'Batch');

const modes: readonly unknown[] = ['Off', 'Recommend', 'Auto'];

/**
 * Returns the sizing options from the annotation on the job's owning workload, or undefined if there are
 * none. An invalid annotation is reported as a Warning event on the workload.
 */
export function annotatedSizing(
  job: Job,
  { cache, events }: Pick<ReconcileContext, 'cache' | 'events'>,
): JobResources | undefined {
  const owner = controllerOf(job);
  const resource = workloads.find(
    ({ kind, apiVersion }) => kind === owner?.kind && apiVersion === owner.apiVersion,
  );
  if (!owner || !resource) return undefined;
  const workload = cache(resource).get({ namespace: job.metadata.namespace, name: owner.name });
  const text = workload?.metadata.annotations?.[resourcesAnnotation];
  if (!workload || text === undefined) return undefined;
  try {
    return parsed(text, job);
  } catch (error) {
    const message = `metadata.annotations[${resourcesAnnotation}]: ${messageOf(error)}`;
    events.record(workload, { type: 'Warning', reason: 'InvalidResources', message });
    return undefined;
  }
}

/**
 * Parses a workload's `gantry.dev/resources` annotation, which has the format of a job's `spec.resources`.
 * Throws if the text is not valid JSON or does not match that format.
 */
function parsed(text: string, { spec: { template } }: Job): JobResources {
  const { mode = 'Recommend', min, max, ...others } = JSON.parse(text) as Partial<JobResources>;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new TypeError(
      `unknown field ${JSON.stringify(unknown)}; the supported fields are mode, min and max`,
    );
  if (!modes.includes(mode))
    throw new TypeError(`mode: must be one of ${modes.join(', ')}, not ${JSON.stringify(mode)}`);
  for (const [which, amounts] of Object.entries({ min, max }))
    for (const [name, amount] of Object.entries(amounts ?? {}))
      if (!isQuantity(amount))
        throw new TypeError(`${which}[${name}]: ${JSON.stringify(amount)} is not a quantity`);
  const resources = { mode, ...(min ? { min } : {}), ...(max ? { max } : {}) };
  const [cause] = sizingCauses({ resources, template });
  if (cause) throw new TypeError(`${cause.field.replace('spec.resources.', '')}: ${cause.message}`);
  return resources;
}
