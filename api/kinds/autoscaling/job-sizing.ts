/**
 * The right size of a job's tasks: what the job allows (`spec.resources`), and what its tasks need by what they used
 * (`status.recommendation`), in the terms of Kubernetes' Vertical Pod Autoscaler.
 */
import Type, { type Static } from 'typebox';
import {
  closedObject,
  count,
  list,
  oneOf,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';

const bounds = {
  min: optional(quantities('The least that a container is to request: cpu and memory.')),
  max: optional(quantities('The most that a container is to request: cpu and memory.')),
};

export const resourcesShape = closedObject(
  {
    mode: withDefault(
      oneOf(
        ['Off', 'Recommend', 'Auto'],
        'Recommend tells in the status what its tasks should request. Auto also gives it to them: to new ones, and to running ones in place. Off does neither.',
      ),
      'Recommend',
    ),
    ...bounds,
    containers: optional(
      list(
        closedObject({
          name: text('Name of the container.'),
          mode: optional(oneOf(['Off', 'Auto'], 'Off: this container keeps what the template says.')),
          ...bounds,
        }),
        'Containers for which something else holds than for the others.',
        { mapKeys: ['name'] },
      ),
    ),
  },
  { description: 'Whether its tasks get the size that their work needs, by what they used before.' },
);

const containerRecommendation = closedObject({
  name: Type.String(),
  target: quantities('What it should request.'),
  lowerBound: quantities('Less than this is too little.'),
  upperBound: quantities(
    'More than this is wasted. The longer it was watched, the closer it is to the target.',
  ),
  uncappedTarget: optional(
    quantities('What it should request if there were no bounds; only where they matter.'),
  ),
});

export const recommendationShape = closedObject(
  {
    containers: list(containerRecommendation, 'For each container of the template.', { mapKeys: ['name'] }),
    since: time('When its tasks were first measured.'),
    enoughSince: optional(
      time('Since when there is enough evidence: a day of usage, or ten tasks that ran to their end.'),
    ),
    resources: optional(resourcesShape),
    scaledBy: optional(
      list(
        Type.String(),
        'Resources by whose use the number of its tasks is scaled: their requests stay as the template has them.',
      ),
    ),
    runs: optional(count('Batch: tasks measured that ran to their end.')),
    history: optional(text('What they used so far, for the controller that recommends.')),
  },
  {
    description:
      'What its tasks should request, and, for a workload of Kubernetes, what its annotation says in place of spec.resources. Set by the right-size controller.',
  },
);

export type JobResources = Static<typeof resourcesShape>;
export type Recommendation = Static<typeof recommendationShape>;
export type ContainerRecommendation = Recommendation['containers'][number];
