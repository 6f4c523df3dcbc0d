import { describe, expect, it } from 'vitest';
import type { CronJob, Job } from '../../../../api/kinds/resources.ts';
import { decideCron } from '../../../../controllers/workloads/cron-job/decide.ts';

const at = (time: string): number => Date.parse(`2030-01-01T${time}Z`);

/** Returns an hourly CronJob that was created shortly after midnight. */
function cronJob(spec: object = {}, status: object = {}): CronJob {
  return {
    metadata: { name: 'backup', creationTimestamp: '2030-01-01T00:10:00Z' },
    spec: {
      schedule: '0 * * * *',
      concurrencyPolicy: 'Allow',
      successfulJobsHistoryLimit: 3,
      failedJobsHistoryLimit: 1,
      ...spec,
    },
    status,
  } as unknown as CronJob;
}

function job(name: string, end?: { type: 'Complete' | 'Failed'; time: string }): Job {
  const ended = end && {
    completionTime: new Date(at(end.time)).toISOString(),
    conditions: [{ type: end.type, status: 'True' }],
  };
  return { metadata: { name, uid: `uid of ${name}` }, spec: {}, status: ended ?? {} } as unknown as Job;
}

const namesOf = (jobs: readonly Job[]): string[] => jobs.map(({ metadata }) => metadata.name);

describe('a cron job', () => {
  it('starts one job at the scheduled time and reports when the next is due', () => {
    expect(decideCron(cronJob(), [], at('00:59:59'))).toMatchObject({
      nextMs: at('01:00:00'),
    });
    expect(decideCron(cronJob(), [], at('00:59:59')).startMs).toBeUndefined();
    expect(decideCron(cronJob(), [], at('01:00:00')).startMs).toBe(at('01:00:00'));
    const started = cronJob({}, { lastScheduleTime: '2030-01-01T01:00:00Z' });
    expect(decideCron(started, [], at('01:00:01')).startMs).toBeUndefined();
  });

  it('starts only the latest of several missed runs, unless its starting deadline has passed', () => {
    expect(decideCron(cronJob(), [], at('05:30:00')).startMs).toBe(at('05:00:00'));
    const late = decideCron(cronJob({ startingDeadlineSeconds: 600 }), [], at('05:30:00'));
    expect(late).toMatchObject({ skipped: { reason: 'MissSchedule' } });
    expect(late.startMs).toBeUndefined();
  });

  it('starts no job for a time before its creation, or while it is suspended', () => {
    expect(decideCron(cronJob(), [], at('00:30:00')).startMs).toBeUndefined();
    const { startMs, nextMs, times } = decideCron(cronJob({ suspend: true }), [], at('05:30:00'));
    expect({ startMs, nextMs, times }).toEqual({ times: {} });
  });

  it('follows concurrencyPolicy Allow, Forbid or Replace while a job is running', () => {
    const running = job('backup-1');
    const decide = (concurrencyPolicy: string) =>
      decideCron(cronJob({ concurrencyPolicy }), [running], at('01:00:00'));
    expect(decide('Allow')).toMatchObject({ startMs: at('01:00:00'), replaced: [] });
    expect(decide('Replace')).toMatchObject({ startMs: at('01:00:00'), replaced: [running] });
    expect(decide('Forbid').startMs).toBeUndefined();
    expect(decide('Forbid').skipped?.message).toContain('is waiting for job backup-1');
    expect(decide('Forbid').active).toEqual([running]);
  });

  it('retains the newest finished jobs, with separate limits for successes and failures', () => {
    const jobs = [
      ...['01', '02', '03', '04'].map((hour) =>
        job(`ok-${hour}`, { type: 'Complete', time: `${hour}:10:00` }),
      ),
      ...['01', '02'].map((hour) => job(`bad-${hour}`, { type: 'Failed', time: `${hour}:20:00` })),
    ];
    const { outdated, times } = decideCron(cronJob({ suspend: true }), jobs, at('05:00:00'));
    expect(namesOf(outdated)).toEqual(['ok-01', 'bad-01']);
    expect(times.lastSuccessfulTime).toBe('2030-01-01T04:10:00Z');
  });

  it('retains the later of two jobs that finished in the same second', () => {
    const jobs = ['web-999', 'web-1000'].map((name) => job(name, { type: 'Failed', time: '01:20:00' }));
    expect(namesOf(decideCron(cronJob({}), jobs, at('01:30:00')).outdated)).toEqual(['web-999']);
  });

  it.each(['Forbid', 'Replace'])(
    'with %s, does not conflict with the job it just started while its cached status is stale',
    (concurrencyPolicy) => {
      const started = job(`backup-${at('01:00:00') / 60_000}`);
      const decision = decideCron(cronJob({ concurrencyPolicy }), [started], at('01:00:01'));
      expect(decision.replaced).toEqual([]);
      expect(decision.skipped).toBeUndefined();
      expect(decision.startMs).toBeUndefined();
    },
  );

  it('does not repeat a run when the clock is set back', () => {
    const started = cronJob({}, { lastScheduleTime: '2030-01-01T05:00:00Z' });
    expect(decideCron(started, [], at('03:30:00')).startMs).toBeUndefined();
  });
});
