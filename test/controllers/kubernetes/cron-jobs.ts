/**
 * CronJob scenarios. The schedules were due at the start of last month, so that no test has to wait for the
 * next minute.
 */
import { timestamp } from '../../../api/meta/object-meta.ts';
import { type Scenario, type Stage, template } from './scenario.ts';

const today = new Date();
const dayOfLastMonth = (day: number): Date =>
  new Date(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() - 1, day));
const schedule = (day: number): string => `0 0 ${day} ${dayOfLastMonth(day).getUTCMonth() + 1} *`;
/** Returns the name of the Job that was due on the given day of last month. */
const jobName = (day: number): string => `web-${dayOfLastMonth(day).getTime() / 60_000}`;

const jobOf = (image: string) => {
  const { metadata, spec } = template(image);
  return { spec: { backoffLimit: 0, template: { metadata, spec: { ...spec, restartPolicy: 'Never' } } } };
};
const change = (stage: Stage, spec: object) => stage.patch('BatchCronJob', 'web', { spec });

const create = async (stage: Stage, image: string, spec: object = {}): Promise<void> => {
  const all = { schedule: schedule(1), jobTemplate: jobOf(image), ...spec, suspend: true };
  await stage.create('BatchCronJob', 'web', { spec: all });
  await stage.patchStatus('BatchCronJob', 'web', {
    lastScheduleTime: timestamp(dayOfLastMonth(-30).getTime()),
  });
};
/**
 * Changes the schedule while the CronJob is suspended, so that the last write starts the Job. Kubernetes acts on a
 * schedule change only at the next scheduled time, but on any other change immediately. A later write could conflict
 * with the status update that records the Job, and Kubernetes 1.34 then never records it (kubernetes#136918).
 */
const reschedule = async (stage: Stage, day: number): Promise<void> => {
  await change(stage, { schedule: schedule(day), suspend: true });
  await change(stage, { suspend: false });
};
const start = async (stage: Stage, image: string, spec?: object): Promise<void> => {
  await create(stage, image, spec);
  await change(stage, { suspend: false });
};
/** Makes a second run due while the first Job is still running. */
const twice = (concurrencyPolicy: string) => async (stage: Stage) => {
  await start(stage, 'runs', { concurrencyPolicy });
  await stage.until('BatchJob', jobName(1), { active: 1, ready: 1 });
  await reschedule(stage, 2);
};
/** Runs four Jobs in sequence, waiting for each to reach the condition `type`. */
const severalTimes = async (stage: Stage, image: string, type: string, spec: object): Promise<void> => {
  await start(stage, image, spec);
  await stage.untilCondition('BatchJob', jobName(1), type);
  for (const day of [2, 3, 4]) {
    await reschedule(stage, day);
    await stage.untilCondition('BatchJob', jobName(day), type);
  }
};

export const cronJobs: readonly Scenario[] = [
  { name: 'a CronJob whose job runs', run: (stage) => start(stage, 'runs') },
  {
    name: 'whose job has succeeded',
    run: async (stage) => {
      await start(stage, 'succeeds');
      await stage.untilCondition('BatchJob', jobName(1), 'Complete');
    },
  },
  {
    name: 'with two jobs at once',
    run: async (stage) => {
      await twice('Allow')(stage);
      await stage.until('BatchJob', jobName(2), { active: 1, ready: 1 });
    },
  },
  {
    name: 'with one job at a time',
    run: async (stage) => {
      await twice('Forbid')(stage);
      await stage.untilEvent('JobAlreadyActive');
    },
  },
  {
    name: 'whose next job takes the place of the last',
    run: async (stage) => {
      await twice('Replace')(stage);
      await stage.until('BatchJob', jobName(2), { active: 1, ready: 1 });
    },
  },
  { name: 'suspended', run: (stage) => create(stage, 'runs') },
  {
    name: 'too late to start',
    run: (stage) => start(stage, 'runs', { startingDeadlineSeconds: 60 }),
  },
  {
    name: 'not too late to start',
    run: (stage) => start(stage, 'runs', { startingDeadlineSeconds: 400 * 24 * 3600 }),
  },
  {
    name: 'with no more than its last success',
    run: (stage) => severalTimes(stage, 'succeeds', 'Complete', { successfulJobsHistoryLimit: 1 }),
  },
  {
    name: 'with its last two failures',
    run: (stage) => severalTimes(stage, 'fails', 'Failed', { failedJobsHistoryLimit: 2 }),
  },
  {
    name: 'without a history',
    run: async (stage) => {
      await start(stage, 'succeeds', { successfulJobsHistoryLimit: 0 });
      await stage.untilEvent('SuccessfulCreate');
      await stage.untilThereAre(0, 'BatchJob');
    },
  },
];
