/** The fields of a job's status in which the job controller records what is wrong with the job's tasks. */
import { count, describedObject, oneOf, optional, text, time } from '../shapes.ts';

export const problemFields = {
  problem: optional(
    describedObject("What is wrong with the job's tasks. Unset if nothing is.", {
      state: oneOf(['Degraded', 'Unavailable'], 'Unavailable if no task works, and Degraded otherwise.'),
      reason: text('The cause as one CamelCase word, such as CrashLoopBackOff, OOMKilled or NodeLost.'),
      message: text('A human-readable explanation that names an affected task.'),
      since: time(
        'The time at which the job entered this state. Repeated crashes and outages do not reset it.',
      ),
    }),
  ),
  outages: optional(
    describedObject(
      'The recent outages of a Service or PerNode job. Removed five minutes after the last one, or when the template changes.',
      {
        count: count(
          'The number of times that the job lost its last ready task, or a node evicted a ready task.',
        ),
        reason: text('The cause of the last outage, as one CamelCase word.'),
        message: text('A human-readable explanation of the last outage.'),
        endTime: optional(time('The time at which the last outage ended. Unset while it lasts.')),
      },
    ),
  ),
};
