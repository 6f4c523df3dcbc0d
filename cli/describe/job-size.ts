/** What `gantry describe` says of the size of a job's tasks. */

import { sizingOf } from '../../api/kinds/autoscaling/sized-tasks.ts';
import type { Job } from '../../api/kinds/jobs/job.ts';
import { type Entry, line, moment, optionalSection } from './outline.ts';
import { amounts } from './task.ts';

export function sizeEntries(job: Job, nowMs: number): Entry[] {
  const { recommendation } = job.status;
  if (!recommendation) return [];
  const containers = recommendation.containers.map(
    ({ name, target, lowerBound, upperBound }): Entry => ({
      key: name,
      entries: [
        ...line('Should request', amounts(target)),
        ...line('At least', amounts(lowerBound)),
        ...line('At most', amounts(upperBound)),
      ],
    }),
  );
  const { since, enoughSince, scaledBy } = recommendation;
  return optionalSection('Right size', [
    ...line('Mode', sizingOf(job)?.mode ?? 'Recommend'),
    ...line('Watched since', moment(since, nowMs)),
    ...line('Enough evidence', moment(enoughSince, nowMs) ?? 'not yet'),
    ...line('Stays as it is', scaledBy && `${scaledBy.join(' and ')}: the number of tasks follows the use`),
    ...optionalSection('Containers', containers),
  ]);
}
