// @module-tag ci
/** Tests which notifications are sent for jobs and cron jobs, and how often. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job } from '../../../../api/kinds/resources.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { onClock } from '../../../../cluster/testing/test-cluster.ts';
import { AlertWorld, toSlack } from './world.ts';

let world: AlertWorld;

beforeEach(async () => {
  world = await AlertWorld.start();
});
afterEach(() => world.stop());

test('a failed batch job sends one notification, with the command to run next', async () => {
  await world.createJob('report');
  await world.fail('report');
  await world.passes(3600);
  expect(world.messages).toMatchObject([
    {
      title: 'job default/report failed',
      text: expect.stringMatching(
        /^job default\/report failed: too many failures\nSince 2030.*gantry logs job\/report$/,
      ),
      alarms: [
        { on: 'Failed', kind: 'Job', namespace: 'default', name: 'report', reason: 'BackoffLimitExceeded' },
      ],
    },
  ]);
  const { notifications } = (await world.job('report')).status;
  expect(notifications).toMatchObject([
    { on: 'Failed', state: 'Sent', attempts: 1, to: 'webhook chat.example' },
  ]);
  expect(JSON.stringify(notifications)).not.toContain('secret-part');
});

test('a burst of failures sends one message that names the jobs, and the next message waits a minute', async () => {
  const names = Array.from({ length: 12 }, (_, at) => `job-${at}`);
  for (const name of names) await world.createJob(name);
  for (const name of names) await world.fail(name);
  await world.passes(10);
  expect(world.titles).toEqual(['12 jobs failed in default']);
  expect(world.messages[0]?.text).toContain('12 jobs failed: job-0, job-1, job-2');
  expect(world.messages[0]?.text).toContain('job-4 and 7 more: too many failures');
  await world.createJob('late-comer');
  await world.fail('late-comer');
  await world.passes(30);
  expect(world.titles).toHaveLength(1);
  await world.passes(60);
  expect(world.titles).toEqual(['12 jobs failed in default', 'job default/late-comer failed']);
});

test('delivery to a failing receiver is retried with backoff and does not block other receivers', async () => {
  const other = { webhook: { url: 'https://other.example' } };
  world.receive = ({ webhook }) => {
    if (webhook?.url === toSlack.webhook.url && world.cluster.clock.monotonicMs() < startMs + 120_000)
      throw new Error('answered with 503');
    // The request to the other receiver hangs forever.
    return webhook?.url === other.webhook.url ? new Promise(() => {}) : undefined;
  };
  const startMs = world.cluster.clock.monotonicMs();
  await world.createJob('hangs', { notify: [other] });
  await world.createJob('report');
  await world.fail('hangs');
  await world.fail('report');
  await world.passes(20);
  expect((await world.job('report')).status.notifications).toMatchObject([
    { state: 'Pending', attempts: 2, error: 'answered with 503' },
  ]);
  await world.passes(180);
  expect(world.titles).toEqual(['job default/report failed']);
  expect((await world.job('report')).status.notifications?.[0]?.attempts).toBe(5);
});

test('a terminating object whose receiver was removed does not block other notifications', async () => {
  const { client } = world.cluster;
  const key = { namespace: 'default', name: 'a-job' };
  await world.createJob('a-job');
  await world.createJob('report');
  await client.patch(Job, key, { type: 'merge', body: { metadata: { finalizers: ['example.com/slow'] } } });
  await world.fail('a-job');
  await world.passes(2);
  await client.delete(Job, key);
  await client.patch(Job, key, { type: 'merge', body: { spec: { notify: null } } });
  await world.fail('report');
  await world.passes(20);
  expect(world.titles).toEqual(['job default/report failed']);
});

test('a controller that crashes after sending a message sends it again with the same ID', async () => {
  await world.createJob('report');
  await world.stopControllers();
  const faulty = new FaultyClient(world.controllersClient());
  // The first status write records the job's failure. The second marks the notification as sent.
  faulty.inject({ verb: 'updateStatus', kind: 'Job', nth: 2, fault: 'crashBefore' });
  await world.startControllers(faulty.client);
  await world.fail('report');
  await world.passes(30);
  expect(faulty.crashed).toBe(true);
  await world.stopControllers();
  await world.startControllers();
  await world.passes(3600);
  expect(world.messages).toHaveLength(2);
  expect(world.messages[0]).toEqual(world.messages[1]);
});

test('a crash-looping service sends one failure notification and one recovery notification', async () => {
  await world.createJob('web', { type: 'Service' });
  await world.say('web', 'Available', 'True');
  const ended = (restartCount: number) => ({
    phase: 'Running',
    containerStatuses: [
      {
        name: 'main',
        ready: false,
        restartCount,
        state: { waiting: { reason: 'CrashLoopBackOff' } },
        lastState: {
          terminated: {
            exitCode: 137,
            reason: 'OOMKilled',
            finishedAt: new Date(world.cluster.clock.now()).toISOString(),
          },
        },
      },
    ],
  });
  await world.addTask('web', ended(1));
  await world.passes(20);
  expect(world.titles).toEqual([]);
  for (const restarts of [2, 3, 4]) {
    await world.setTask('web', ended(restarts));
    await world.passes(120);
  }
  expect(world.titles).toEqual(['job default/web failed']);
  expect(world.messages[0]?.text).toContain('task web-0-0: container main ran out of memory');
  const state = { running: { startedAt: new Date(world.cluster.clock.now()).toISOString() } };
  await world.setTask('web', {
    containerStatuses: [{ ...ended(5).containerStatuses[0], ready: true, state }],
  });
  await world.passes(900);
  expect(world.titles).toEqual(['job default/web failed', 'job default/web recovered']);
});

test('a task that is pending too long raises an alert, and suspending the job does not count as recovery', async () => {
  await world.createJob('huge', { notify: [{ ...toSlack, on: ['Stuck', 'Recovered'] }] });
  await world.addTask('huge', {
    phase: 'Pending',
    pending: { reason: 'Unschedulable', message: 'no node has 96 cpu', since: '2030-01-01T00:00:00Z' },
  });
  await world.passes(590);
  expect(world.titles).toEqual([]);
  await world.passes(30);
  expect(world.messages).toMatchObject([
    {
      title: 'job default/huge stuck',
      text: expect.stringContaining('no node has 96 cpu'),
      alarms: [{ command: 'gantry why job/huge' }],
    },
  ]);
  await world.cluster.client.patch(
    Job,
    { namespace: 'default', name: 'huge' },
    { type: 'merge', body: { spec: { suspend: true } } },
  );
  await world.passes(600);
  expect(world.titles).toHaveLength(1);
});

const jobsOf = async (): Promise<string[]> => {
  // On a busy machine the API server may be waiting on the virtual clock, so advance it during the request.
  const { clock, client } = world.cluster;
  const { items } = await onClock(clock, client.list(Job, { namespace: 'default' }));
  return items
    .filter(({ status }) => status.completionTime === undefined)
    .map(({ metadata }) => metadata.name);
};

test('a cron job reports every failure, even if it retains no failed jobs, and then its first success', async () => {
  await world.createCronJob('nightly', { schedule: '0 */2 * * *', failedJobsHistoryLimit: 0 });
  for (const end of ['Failed', 'Failed', 'Complete', 'Complete']) {
    await world.cluster.until(async () => (await jobsOf()).length === 1, {
      limitMs: 7_800_000,
      stepMs: 600_000,
    });
    const [name = ''] = await jobsOf();
    await world.say(name, end, 'True', { reason: 'BackoffLimitExceeded', message: 'the database is away' });
    await world.passes(120);
  }
  expect(world.titles).toEqual([
    'cron job default/nightly failed',
    'cron job default/nightly failed',
    'cron job default/nightly recovered',
  ]);
  expect(world.messages[0]?.text).toMatch(
    /failed: job nightly-\d+ failed: the database is away\n.*gantry logs job\/nightly-\d+$/,
  );
});

test('a cron job that fails every few minutes sends one notification per hour', async () => {
  await world.createCronJob('often', { schedule: '*/5 * * * *' });
  for (let minute = 0; minute < 90; minute += 5) {
    await world.passes(300);
    for (const name of await jobsOf()) await world.fail(name);
  }
  expect(world.titles).toEqual(['cron job default/often failed', 'cron job default/often failed']);
}, 60_000);

test('a cron job is reported as late until one of its jobs finishes on time', async () => {
  await world.createCronJob('report', { notify: [{ ...toSlack, lateAfterSeconds: 600 }] });
  await world.passes(3600 + 590);
  expect(world.titles).toEqual([]);
  await world.passes(30);
  expect(world.titles).toEqual(['cron job default/report late']);
  await world.say((await jobsOf())[0]!, 'Complete', 'True');
  await world.passes(600);
  expect(world.titles).toHaveLength(1);
  await world.passes(2400);
  await world.say((await jobsOf())[0]!, 'Complete', 'True');
  await world.passes(120);
  expect(world.titles).toEqual(['cron job default/report late', 'cron job default/report recovered']);
});

test('a cron job that missed its starting deadline while the controller was down is reported as late', async () => {
  await world.createCronJob('report', { startingDeadlineSeconds: 60 });
  await world.stopControllers();
  await world.passes(3600 + 300);
  await world.startControllers();
  await world.passes(60);
  expect(world.titles).toEqual(['cron job default/report late']);
  expect(world.messages[0]?.text).toContain(
    'skipped the job scheduled for 2030-01-01T01:00:00Z: it was not started within 60 s',
  );
});

const toAlertmanager = { alertmanager: { url: 'https://alerts.example' } };

test('Alertmanager gets every alert of a large batch', async () => {
  const names = Array.from({ length: 55 }, (_, at) => `job-${at}`);
  for (const name of names) await world.createJob(name, { notify: [toAlertmanager] });
  for (const name of names) await world.fail(name);
  await world.passes(10);
  expect(world.messages.map(({ alarms }) => alarms.length)).toEqual([55]);
});

test('a firing alert is resent to Alertmanager every minute, also after a restart, until its job is deleted', async () => {
  await world.createJob('report', { notify: [toAlertmanager] });
  await world.fail('report');
  await world.passes(10);
  const [sent] = (await world.job('report')).status.notifications ?? [];
  await world.passes(120);
  expect(world.messages).toHaveLength(3);
  await world.stopControllers();
  await world.startControllers();
  await world.passes(10);
  const expiryMs = Date.parse(sent?.lastAttemptTime ?? '') + 24 * 3_600_000;
  expect(world.messages.slice(1)).toMatchObject(Array(3).fill({ alarms: [{ id: sent?.id, expiryMs }] }));
  expect((await world.job('report')).status.notifications).toEqual([sent]);
  await world.cluster.client.delete(Job, { namespace: 'default', name: 'report' });
  await world.passes(180);
  expect(world.messages).toHaveLength(4);
});
