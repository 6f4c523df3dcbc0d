// @module-tag ci
/** Tests backfills, from the command to the workflows, against the real API server with a virtual clock. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { isFinished } from '../../../../api/kinds/jobs/job-state.ts';
import { Backfill, CronWorkflow, Role, RoleBinding, Workflow } from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { interceptClient } from '../../../../client/client-interceptor.ts';
import { SimulatedCrash } from '../../../../client/testing/faulty-client.ts';
import {
  controllers,
  hour,
  namespace,
  type WorkflowLine,
  workflowLine,
} from '../../../cli/workflows/workflow-line.ts';

let line: WorkflowLine;
/** The day of every workflow that was ever created. */
let started: unknown[];
let watching: AbortController;

beforeEach(async () => {
  line = await workflowLine();
  started = [];
  watching = new AbortController();
  recordRuns(started).catch(() => {});
});
afterEach(async () => {
  watching.abort();
  await line.stop();
});

async function recordRuns(days: unknown[]): Promise<void> {
  const options = { namespace, signal: watching.signal, timeoutSeconds: 7 * 86_400 };
  for await (const event of line.cluster.client.watch(Workflow, options))
    if (event.type === 'ADDED') days.push(event.object.spec.arguments?.['day']);
}

const backfills = async () => (await line.cluster.client.list(Backfill, { namespace })).items;
const backfill = (flags: string) => line.gantry(`backfill cronworkflow/daily ${flags}`);
const november = (...days: number[]) => days.map((day) => `2029-11-0${day}`);

/** Completes jobs until every backfill has finished. Returns the most jobs that ran at once. */
async function runAll(): Promise<number> {
  let most = 0;
  await line.cluster.until(async () => {
    const running = await line.runningJobs();
    most = Math.max(most, running.length);
    if (running.length > 0) await line.finish(/load/);
    return (await backfills()).every(isFinished);
  });
  return most;
}

test('overlapping backfills run each time once, although the history limit deletes every run', async () => {
  await line.createDaily({ successfulJobsHistoryLimit: 0 });
  expect((await backfill('--from 2029-11-01 --to 2029-11-06 --parallel 2')).out).toMatch(
    /^backfill\/daily-\w+ created/,
  );
  await backfill('--from 2029-11-03 --to 2029-11-09');
  await line.startControllers();
  expect(await runAll()).toBeLessThanOrEqual(3);
  await line.cluster.until(async () => (await line.workflows()).length === 0);
  expect(started.toSorted()).toEqual(november(1, 2, 3, 4, 5, 6, 7, 8, 9));
  const total = async (field: 'succeeded' | 'skipped') =>
    (await backfills()).reduce((sum, { status }) => sum + (status[field] ?? 0), 0);
  expect([await total('succeeded'), await total('skipped')]).toEqual([9, 4]);
  const { status } = await line.cluster.client.get(CronWorkflow, { namespace, name: 'daily' });
  expect(status.startedRanges).toEqual([
    { from: '2029-11-01T00:00:00Z', to: '2029-11-09T00:00:00Z', schedule: '@daily' },
  ]);
  expect(await backfill('--from 2029-11-02 --to 2029-11-03')).toMatchObject({
    out: '',
    err: '0 of 2 scheduled times to run; 2 already had a run (--rerun runs them again)\n',
  });
});

test('a backfill and the schedule share their times, and Replace leaves the backfill alone', async () => {
  await line.createDaily({ concurrencyPolicy: 'Replace', successfulJobsHistoryLimit: 0 });
  const spec = { cronWorkflowName: 'daily', from: '2029-12-31T00:00:00Z', to: '2030-01-03T00:00:00Z' };
  await line.cluster.client.create(Backfill, { metadata: { namespace, name: 'year-end' }, spec });
  await line.startControllers();
  await line.wait(25 * hour);
  expect(started).toEqual(['2029-12-31', '2030-01-02']);
  for (let count = 0; count < 3; count++) await line.finish(/load/);
  await line.wait(24 * hour);
  await runAll();
  expect(started).toEqual(['2029-12-31', '2030-01-02', '2030-01-01', '2030-01-03']);
  expect((await backfills())[0]?.status.phase).toBe('Complete');
});

test('the schedule does not repeat a missed time that a backfill has run', async () => {
  await line.createDaily({ suspend: true, successfulJobsHistoryLimit: 0 });
  await line.startControllers();
  await line.wait(25 * hour);
  expect((await backfill('--from 2030-01-02 --to 2030-12-31')).err).toContain('--to is in the future');
  await runAll();
  await line.gantry(['patch', 'cwf/daily', '-p', '{"spec": {"suspend": false}}']);
  await line.wait(hour);
  expect(started).toEqual(['2030-01-02']);
});

test('controllers that are killed after every write run each time once', async () => {
  await line.createDaily({ successfulJobsHistoryLimit: 0 });
  await line.wait(25 * hour);
  await backfill('--from 2029-12-30 --to 2030-01-02 --parallel 2');
  await backfill('--from 2029-12-31 --to 2030-01-02');
  await line.cluster.until(
    async () => {
      await line.startControllers(killedAfterOneWrite(line.cluster.clientAs(controllers)));
      await line.cluster.clock.advance(2000);
      if ((await line.runningJobs()).length > 0) await line.finish(/load/);
      return (await backfills()).every(isFinished);
    },
    { limitMs: hour },
  );
  expect(started.toSorted()).toEqual(['2029-12-30', '2029-12-31', '2030-01-01', '2030-01-02']);
  const counts = (await backfills()).map(({ status: { succeeded = 0, skipped = 0 } }) => succeeded + skipped);
  expect(counts.toSorted()).toEqual([3, 4]);
});

/** The first write takes effect, but its caller does not learn so. All later writes fail, except events. */
function killedAfterOneWrite(client: Client): Client {
  let hasWritten = false;
  return interceptClient(client, {
    async call({ verb, resource }, proceed) {
      if (verb === 'get' || verb === 'list' || resource?.kind === 'Event') return proceed();
      if (!hasWritten) {
        hasWritten = true;
        await proceed();
      }
      throw new SimulatedCrash();
    },
    stream: (_call, open) => open(),
  });
}

test('a failed time is reported, and --rerun runs it again beside the failed run', async () => {
  await line.createDaily();
  await line.startControllers();
  const [reference] = (await backfill('--from 2029-11-01 --to 2029-11-02')).out.split(' ');
  await line.finish(/load/, 'Failed');
  await runAll();
  const { out } = await line.gantry(`why ${reference}`);
  expect(out).toContain('is Failed: 1 succeeded, 1 failed\n  did not complete: 2029-11-01T00:00:00Z\n');
  expect((await line.gantry(/with: gantry (.*)/.exec(out)?.[1] ?? '')).code).toBe(0);
  await runAll();
  expect(started).toEqual(november(1, 2, 1));
});

test('a run that is deleted is counted apart from those that failed', async () => {
  await line.createDaily();
  await line.startControllers();
  const [reference] = (await backfill('--from 2029-11-01 --to 2029-11-01 -n default')).out.split(' ');
  await line.cluster.until(() => started.length > 0);
  await line.gantry('delete workflows --all --wait=false');
  await line.cluster.until(async () => (await backfills()).every(isFinished));
  expect((await line.gantry(`why ${reference} -n default`)).out).toMatch(
    /0 failed, 1 deleted with an unknown result.*cronworkflow\/daily -n default --rerun/s,
  );
});

test('times that the record has lost are neither run nor skipped without --rerun', async () => {
  const cron = await line.createDaily();
  const status = { ...cron.status, prunedUntil: '2029-11-01T00:00:00Z' };
  await line.cluster.client.updateStatus(CronWorkflow, { ...cron, status });
  await line.startControllers();
  const refusal = 'no longer records which times up to 2029-11-01T00:00:00Z had a run';
  expect((await backfill('--from 2029-11-01 --to 2029-11-02')).err).toContain(refusal);
  await line.cluster.client.create(Backfill, { metadata: { namespace, name: 'old' }, spec: range });
  await line.cluster.until(async () => (await line.gantry('why backfill/old')).out.includes(refusal));
  await line.gantry('delete backfill/old');
  await backfill('--from 2029-11-01 --to 2029-11-02 --rerun');
  await runAll();
  expect(started).toEqual(november(1, 2));
});

test('--dry-run lists whole days of the time zone, with one run on the days that the clocks change', async () => {
  await line.createDaily({ schedule: '30 2 * * *', timeZone: 'Europe/Berlin' });
  const times = async (range: string) => (await backfill(`${range} --dry-run`)).out.match(/\S+Z/g);
  expect(await times('--from 2029-03-24 --to 2029-03-26')).toEqual([
    '2029-03-24T01:30:00Z',
    '2029-03-25T01:00:00Z',
    '2029-03-26T00:30:00Z',
  ]);
  expect(await times('--from 2029-10-28 --to 2029-10-29')).toEqual([
    '2029-10-28T00:30:00Z',
    '2029-10-29T01:30:00Z',
  ]);
  expect(await backfills()).toEqual([]);
});

test('invalid ranges are refused', async () => {
  await line.createDaily();
  for (const [flags, message] of Object.entries({
    '--from 2029-11-01': 'specify the range',
    '--from 2029-02-30 --to 2029-03-05': 'invalid time "2029-02-30"',
    '--from 2029-11-02 --to 2029-11-01': 'before it starts',
    '--from 2031-01-01 --to 2031-01-02': 'starts in the future',
    '--from 2029-11-01T01:00Z --to 2029-11-01T02:00Z': 'has no time from',
    '--from 2029-11-01 --to 2029-11-02 --parallel 0': '--parallel: expected a positive number',
  }))
    expect(await backfill(flags)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

const range = { cronWorkflowName: 'daily', from: '2029-11-01T00:00:00Z', to: '2029-11-01T00:00:00Z' };

test('a backfill says that its cron workflow is missing, and continues once it exists', async () => {
  await line.cluster.client.create(Backfill, { metadata: { namespace, name: 'early' }, spec: range });
  await line.startControllers();
  await line.cluster.until(async () => (await backfills())[0]?.status.conditions);
  expect((await line.gantry('why backfill/early')).out).toContain('CronWorkflow "daily" not found');
  await line.createDaily();
  await runAll();
  expect((await backfills())[0]?.status.conditions).toMatchObject([{ type: 'Complete' }]);
});

test('a user who may not update the cron workflow may not backfill it', async () => {
  const metadata = { namespace, name: 'backfiller' };
  const rules = [{ verbs: ['create'], apiGroups: ['gantry.dev'], resources: ['backfills', 'workflows'] }];
  await line.cluster.client.create(Role, { metadata, rules });
  const subjects = [{ kind: 'User' as const, name: 'dev' }];
  await line.cluster.client.create(RoleBinding, {
    metadata,
    subjects,
    roleRef: { kind: 'Role', name: metadata.name },
  });
  const dev = line.cluster.clientAs({ name: 'dev', groups: ['system:authenticated'] });
  await expect(dev.create(Backfill, { metadata, spec: range })).rejects.toThrow(
    /cannot update .*cronworkflows/,
  );
});
