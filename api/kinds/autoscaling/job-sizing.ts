/**
 * Schemas for vertical autoscaling of a job's tasks. `spec.resources` is the policy, and
 * `status.recommendation` holds the requests recommended from observed usage. Field names follow the
 * Kubernetes Vertical Pod Autoscaler.
 */
import Type, { type Static } from 'typebox';
import {
  closedObject,
  count,
  describedObject,
  list,
  oneOf,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';

const bounds = {
  min: optional(quantities('The minimum cpu and memory requests to recommend for a container.')),
  max: optional(quantities('The maximum cpu and memory requests to recommend for a container.')),
};

export const resourcesShape = describedObject(
  'Vertical autoscaling: recommends, and optionally applies, cpu and memory requests for the tasks based on their past usage.',
  {
    mode: withDefault(
      oneOf(
        ['Off', 'Recommend', 'Auto'],
        'Recommend publishes recommended requests in status.recommendation. Auto also applies them: new tasks start with them, and running tasks are resized in place. Off disables both.',
      ),
      'Recommend',
    ),
    ...bounds,
    containers: optional(
      list(
        closedObject({
          name: text('The name of the container.'),
          mode: optional(
            oneOf(
              ['Off', 'Auto'],
              "If set to Off, the container keeps the resource requests that the job's template specifies.",
            ),
          ),
          ...bounds,
        }),
        'Per-container overrides of mode, min and max.',
        { mapKeys: ['name'] },
      ),
    ),
  },
);

const containerRecommendation = closedObject({
  name: text('The name of the container.'),
  target: quantities('The recommended requests for the container.'),
  lowerBound: quantities(
    'The lower bound of the recommended resource requests. A container that requests less is under-provisioned.',
  ),
  upperBound: quantities(
    'The upper bound of the recommended resource requests. Anything above it is likely to be wasted. It moves closer to the recommended requests as more usage is observed.',
  ),
  uncappedTarget: optional(
    quantities(
      'The requests that would be recommended without the configured min and max. Set only if they differ from the `target` field.',
    ),
  ),
});

export const recommendationShape = describedObject(
  'The resource requests that the vertical autoscaler recommends for the tasks. For a Kubernetes workload such as a Deployment, status.recommendation.resources also holds a copy of the settings in its gantry.dev/resources annotation.',
  {
    containers: list(containerRecommendation, 'The recommendation for each container of the template.', {
      mapKeys: ['name'],
    }),
    since: time('The time at which the usage of the tasks was first measured.'),
    enoughSince: optional(
      time(
        'The time at which enough data had been collected for a reliable recommendation: one day of usage, or ten tasks that ran to completion.',
      ),
    ),
    resources: optional(resourcesShape),
    scaledBy: optional(
      list(
        Type.String(),
        'The resources, such as cpu, whose utilization drives horizontal autoscaling of the job. The vertical autoscaler does not change the requests for these resources.',
      ),
    ),
    runs: optional(
      count('For a Batch job, the number of completed tasks whose resource usage was measured.'),
    ),
    history: optional(text('The encoded usage history of the tasks. Internal to the vertical autoscaler.')),
  },
);

export type JobResources = Static<typeof resourcesShape>;
export type Recommendation = Static<typeof recommendationShape>;
export type ContainerRecommendation = Recommendation['containers'][number];
