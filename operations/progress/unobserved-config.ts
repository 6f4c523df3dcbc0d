/**
 * A change to a ConfigMap or Secret alone leaves the generation of a job with `update.follow: settings` as it is.
 * The job therefore looks up to date until its controller records the new revision.
 */
import { isDeepStrictEqual } from 'node:util';
import { followedAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { followedConfigObjects, parseConfigPins } from '../../api/kinds/tasks/config-pins.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Fetched } from '../objects/object-source.ts';
import { shownName } from '../objects/resource-names.ts';

/** Returns the name of an applied ConfigMap or Secret that the job has not yet picked up, such as `configmap/conf`. */
export async function unobservedConfig(
  client: Client,
  job: Job,
  applied: readonly Fetched[],
): Promise<string | undefined> {
  const { metadata, spec } = job;
  if (spec.update.follow !== 'settings' || isFinished(job)) return undefined;
  const used = followedConfigObjects(spec.template.spec);
  const pins = parseConfigPins(metadata, followedAnnotation);
  for (const { resource, object } of applied) {
    const name = shownName(resource, object.metadata.name);
    const pin = object.metadata.namespace === metadata.namespace && used.includes(name) && pins.get(name);
    if (!pin || Number(pin.revision) >= Number(object.metadata.resourceVersion)) continue;
    const pinned = await client
      .get(resource, object.metadata, { asOf: pin.revision })
      .catch(undefinedIfNotFound);
    if (!pinned || !isDeepStrictEqual(dataOf(pinned), dataOf(object))) return name;
  }
  return undefined;
}

const dataOf = ({ data = {}, binaryData = {} }: AnyObject): unknown[] => [data, binaryData];
