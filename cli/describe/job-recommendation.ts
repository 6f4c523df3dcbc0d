/** The section of `gantry describe job` that shows the recommended resource requests for the job's tasks. */

import { sizingPolicy } from '../../api/kinds/autoscaling/apply-recommendation.ts';
import type { Job } from '../../api/kinds/jobs/job.ts';
import { type Entry, line, optionalSection, timestampWithAge } from './outline.ts';
import { amounts } from './task.ts';

export function recommendationEntries(job: Job, nowMs: number): Entry[] {
  const { recommendation } = job.status;
  if (!recommendation) return [];
  const containers = recommendation.containers.map(
    ({ name, target, lowerBound, upperBound }): Entry => ({
      key: name,
      entries: [
        ...line('Recommended requests', amounts(target)),
        ...line('Lower bound', amounts(lowerBound)),
        ...line('Upper bound', amounts(upperBound)),
      ],
    }),
  );
  const { since, enoughSince, scaledBy } = recommendation;
  return optionalSection('Vertical autoscaling', [
    ...line('Mode', sizingPolicy(job)?.mode ?? 'Recommend'),
    ...line('Observed since', timestampWithAge(since, nowMs)),
    ...line('Enough data', timestampWithAge(enoughSince, nowMs) ?? 'not yet'),
    ...line(
      'Not resized',
      scaledBy &&
        `${scaledBy.join(' and ')}: vertical autoscaling does not change these requests, because horizontal autoscaling is based on them`,
    ),
    ...optionalSection('Containers', containers),
  ]);
}
