/** The schema of `status.rollout`, which the job controller needs to enforce the progress deadline. */
import type { Static } from 'typebox';
import { count, describedObject, flag, optional, time } from '../shapes.ts';

const setbacksShape = describedObject(
  'How often a ready task of the new version has crashed or become unready.',
  {
    count: count('The number of setbacks.'),
    since: time('The time of the first setback, or of the last progress if that was later.'),
    lastTime: time('The time of the latest setback.'),
  },
);

export const rolloutRecordShape = describedObject(
  'How far the unfinished rollout of a Service or PerNode job has come. Only exceeding one of these numbers restarts the progress deadline.',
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
);

export type RolloutRecord = Static<typeof rolloutRecordShape>;
