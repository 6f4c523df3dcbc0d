// @module-tag ci
/** Tests CronWorkflows against the real API server with a virtual clock. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Backfill, CronWorkflow, RoleBinding } from '../../../../api/kinds/resources.ts';
import { cronWorkflowDraft } from '../../../../api/kinds/workflows/cron-workflow-draft.ts';
import type { Client } from '../../../../client/client.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import {
  controllers,
  hour,
  job,
  namespace,
  type WorkflowLine,
  workflowLine,
} from '../../../cli/workflows/workflow-line.ts';

const key = { namespace, name: 'daily' };
let line: WorkflowLine;

beforeEach(async () => {
  line = await workflowLine();
});
afterEach(() => line.stop());

const days = async () => (await line.workflows()).map(({ spec }) => spec.arguments?.['day']);
const status = async () => (await line.cluster.client.get(CronWorkflow, key)).status;

test('each run gets its date in the time zone, and the record of times outlives old runs', async () => {
  await line.createDaily({ schedule: '30 0 * * *', timeZone: 'Asia/Tokyo', successfulJobsHistoryLimit: 1 });
  await line.startControllers();
  for (let day = 0; day < 3; day++) {
    await line.wait(24 * hour);
    await line.finish(/load/);
  }
  await line.cluster.clock.advance(1000);
  expect(await days()).toEqual(['2030-01-04']);
  expect((await status()).startedRanges).toEqual([
    {
      from: '2030-01-01T15:30:00Z',
      to: '2030-01-03T15:30:00Z',
      schedule: '30 0 * * *',
      timeZone: 'Asia/Tokyo',
    },
  ]);
});

test.each([
  ['2030-03-31T01:00:00Z', '2030-03-30T01:30:00Z', '2030-03-30'],
  ['2030-04-01T00:30:00Z', '2030-03-31T01:00:00Z', '2030-03-31'],
  ['2030-10-27T00:30:00Z', '2030-10-26T00:30:00Z', '2030-10-26'],
  ['2030-10-28T01:30:00Z', '2030-10-27T00:30:00Z', '2030-10-27'],
])('around a daylight saving change, the run before %s is that of %s', async (time, since, day) => {
  const cron = await line.createDaily({ schedule: '30 2 * * *', timeZone: 'Europe/Berlin' });
  cron.spec.scheduleArguments = { time: 'ScheduledTime', since: 'PreviousTime', day: 'PreviousDate' };
  expect(cronWorkflowDraft(cron, Date.parse(time)).spec.arguments).toEqual({ time, since, day });
});

test('with Forbid a run waits for the previous one, and a failure raises an alert', async () => {
  const notify = [{ on: ['Failed'], webhook: { url: 'https://chat.example/hook' } }];
  await line.createDaily({ schedule: '@hourly', concurrencyPolicy: 'Forbid', notify });
  await line.startControllers();
  await line.cluster.clock.advance(2.5 * hour);
  expect(await days()).toHaveLength(1);
  expect((await line.gantry('why cronworkflow/daily')).out).toMatch(
    /is waiting for workflow daily-\d+ to finish/,
  );
  await line.finish(/load/, 'Failed');
  await line.cluster.until(async () => (await status()).notifications);
  expect(await days()).toHaveLength(2);
  expect((await status()).notifications).toMatchObject([
    { on: 'Failed', message: expect.stringMatching(/^workflow daily-\d+ failed: step load failed/) },
  ]);
});

test('a suspended cron workflow starts nothing, but can be triggered', async () => {
  await line.createDaily({ schedule: '@hourly', suspend: true });
  await line.startControllers();
  await line.cluster.clock.advance(2 * hour);
  expect(await days()).toEqual([]);
  expect((await line.gantry('trigger cronworkflow/daily')).out).toMatch(/^workflow\/daily-\w{5} created\n$/);
  expect(await days()).toEqual(['2030-01-01']);
  expect((await line.gantry('describe cwf daily')).out).toMatch(/Next Run: +suspended/);
});

test('an event names the command that runs the times which the schedule passed over', async () => {
  await line.createDaily();
  await line.wait(73 * hour);
  await line.startControllers();
  await line.cluster.clock.advance(5000);
  expect(await days()).toEqual(['2030-01-04']);
  expect((await line.gantry('describe cwf daily')).out).toContain(
    'gantry backfill cronworkflow/daily -n default --from 2030-01-02T00:00:00Z --to 2030-01-03T00:00:00Z',
  );
});

test('a time to live is refused, because it could delete a run before its result is recorded', async () => {
  await expect(
    line.createDaily({ workflowSpec: { template: 'etl', ttlSecondsAfterFinished: 0 } }),
  ).rejects.toThrow(/spec\.workflowSpec\.ttlSecondsAfterFinished: .*use spec\.successfulJobsHistoryLimit/);
});

test('a controller that is killed after it started a run does not start it again', async () => {
  await line.createDaily({ schedule: '@hourly' });
  const faulty = new FaultyClient(line.cluster.clientAs(controllers));
  faulty.inject({ verb: 'transact', kind: 'CronWorkflow', fault: 'crashAfter' });
  await line.startControllers(faulty.client);
  await line.cluster.clock.advance(hour + 1000);
  expect(faulty.crashed).toBe(true);
  expect((await line.gantry('delete workflows --all --wait=false')).out).toContain('deleted');
  await line.startControllers();
  await line.wait(hour / 2);
  expect(await days()).toEqual([]);
});

test('why reports a missing template, and the run starts once the template exists', async () => {
  await line.createDaily({ schedule: '@hourly', workflowSpec: { template: 'etl' } });
  await line.startControllers();
  await line.cluster.clock.advance(hour + 5000);
  expect((await line.gantry('why cronworkflow/daily')).out).toMatch(
    /due but has not started: .*"etl" not found/,
  );
  await line.createTemplate('etl', { parameters: [{ name: 'day' }], steps: [{ name: 'load', job }] });
  await line.cluster.clock.advance(60_000);
  expect(await days()).toEqual(['2030-01-01']);
});

test('schedule arguments are checked against the parameters, also those of a template', async () => {
  await line.createTemplate('etl', {
    parameters: [{ name: 'day', default: '' }],
    steps: [{ name: 'a', job }],
  });
  const misspelled = { scheduleArguments: { dya: 'ScheduledDate' } };
  for (const spec of [misspelled, { ...misspelled, workflowSpec: { template: 'etl' } }])
    await expect(line.createDaily(spec)).rejects.toThrow(
      /spec\.scheduleArguments\.dya: .*did you mean "day"/,
    );
  await expect(
    line.createDaily({ workflowSpec: { template: 'etl', arguments: { day: 'x' } } }),
  ).rejects.toThrow(/spec\.scheduleArguments\.day: .*is also set/);
});

const user = { name: 'dev', groups: ['system:authenticated'] };
const reserved = { steps: [{ name: 'load', job: { ...job, queue: 'reserved' } }] };
const ofTemplate = { schedule: '@hourly', workflowSpec: { template: 'etl' } };

async function editor(): Promise<Client> {
  await line.cluster.client.create(RoleBinding, {
    metadata: { namespace, name: 'edit' },
    subjects: [{ kind: 'User', name: 'dev' }],
    roleRef: { kind: 'ClusterRole', name: 'edit' },
  });
  return line.cluster.clientAs(user);
}

test('a user may suspend and resume, but not create, change or backfill, a schedule whose runs the user may not submit', async () => {
  const dev = await editor();
  const refusal = 'may not use queue "reserved"';
  await line.createTemplate('etl', reserved);
  await expect(dev.create(CronWorkflow, { metadata: key, spec: ofTemplate })).rejects.toThrow(refusal);
  await line.createDaily({ scheduleArguments: {}, workflowSpec: reserved });
  const patch = (spec: object) => dev.patch(CronWorkflow, key, { type: 'merge', body: { spec } });
  await expect(patch({ schedule: '@hourly' })).rejects.toThrow(refusal);
  for (const suspend of [true, false]) expect((await patch({ suspend })).status.author?.name).not.toBe('dev');
  for (const command of ['trigger cwf/daily', 'backfill daily --from 2029-01-01 --to 2029-01-02'])
    expect((await line.gantry(command, { user })).err).toContain(refusal);
});

test("a template that appears later runs only with the permissions of the schedule's author", async () => {
  const dev = await editor();
  const forged = { author: { name: 'root', groups: ['system:masters'] } };
  await dev.create(CronWorkflow, { metadata: key, spec: ofTemplate, status: forged });
  const range = { cronWorkflowName: 'daily', from: '2029-01-01T00:00:00Z', to: '2029-01-01T00:00:00Z' };
  await dev.create(Backfill, { metadata: key, spec: range, status: forged });
  await line.createTemplate('etl', reserved);
  await line.startControllers();
  await line.cluster.clock.advance(hour + 5000);
  expect(await days()).toEqual([]);
  expect((await line.gantry('why cwf/daily')).out).toContain('user "dev" may not use queue "reserved"');
  await line.gantry(['patch', 'cwf/daily', '-p', '{"spec": {"timeZone": "UTC"}}']);
  await line.wait(hour / 2);
  expect(await days()).toHaveLength(1);
  expect((await line.gantry('why backfill/daily')).out).toContain('who last changed backfill/daily');
});

test('a user of another namespace can neither run nor read a schedule', async () => {
  await editor();
  const metadata = { ...key, namespace: 'kube-system' };
  await line.cluster.client.create(CronWorkflow, { metadata, spec: ofTemplate });
  for (const command of [
    'trigger cwf/daily',
    'backfill daily --from 2029-01-01 --to 2029-01-02',
    'why cwf/daily',
  ])
    expect((await line.gantry(`${command} -n kube-system`, { user })).err).toContain('forbidden');
});
