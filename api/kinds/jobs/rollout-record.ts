/** The schema of `status.rollout`, which the job controller needs to enforce the progress deadline. */
import type { Static } from 'typebox';
import { closedObject, count, flag, optional, time } from '../shapes.ts';

const setbacksShape = closedObject(
  {
    count: count('The number of setbacks.'),
    since: time('The time of the first setback, or of the last progress if that was later.'),
    lastTime: time('The time of the latest setback.'),
  },
  { description: 'How often a ready task of the new version has crashed or become unready.' },
);

export const rolloutRecordShape = closedObject(
  {
    mostReady: count('The highest number of ready tasks so far.'),
    mostUpdated: count('The highest number of tasks with the current template so far.'),
    mostUpdatedReady: count('The highest number of ready tasks with the current template so far.'),
    updatedReady: count('The number of ready tasks with the current template.'),
    setbacks: optional(setbacksShape),
    isStableFailing: optional(
      flag('Whether the tasks of the stable version fail too, which postpones an automatic rollback.'),
    ),
  },
  {
    description:
      'How far the unfinished rollout of a Service or PerNode job has come. Only exceeding one of these numbers restarts the progress deadline.',
  },
);

export type RolloutRecord = Static<typeof rolloutRecordShape>;
