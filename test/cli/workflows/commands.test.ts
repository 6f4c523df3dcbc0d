// @module-tag ci
/** Tests the commands for workflows against the real API server and workflow controller. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { CronWorkflow, Job, Task, Workflow } from '../../../api/kinds/resources.ts';
import { job, namespace, type WorkflowLine, workflowLine } from './workflow-line.ts';

let line: WorkflowLine;

beforeEach(async () => {
  line = await workflowLine();
  await line.startControllers();
});
afterEach(() => line.stop());

const parameters = [
  { name: 'day' },
  { name: 'epochs', type: 'integer', default: 1 },
  { name: 'rates', type: 'list', default: [] },
];
const chain = [
  { name: 'split', job },
  { name: 'fit', after: ['split'], job },
];

async function submit(template: string): Promise<string> {
  return (await line.gantry(`trigger workflowtemplate/${template}`)).out.split(' ')[0] ?? '';
}

const printed = async (command: string) => (await line.gantry(command)).out.replaceAll(/ +/g, ' ');
const untilAll = (phase: string) =>
  line.cluster.until(async () => (await line.workflows()).every(({ status }) => status.phase === phase));
const untilWhy = (workflow: string, text: string) =>
  line.cluster.until(async () => (await printed(`why ${workflow}`)).includes(text));

test("submit parses each value by its parameter's type, and keeps text unchanged", async () => {
  await line.createTemplate('train', { parameters, steps: chain });
  const day = `1="2" '$(x)'\n3`;
  await line.gantry(['submit', 'train', '-p', `day=${day}`, '-p', 'epochs=3', '-p', 'rates=[0.1, 2]']);
  expect((await line.workflows())[0]?.spec.arguments).toEqual({ day, epochs: 3, rates: [0.1, 2] });
});

test.each(['apply -f -', 'apply --server-side -f -'])(
  '%s keeps a null in an argument or a default',
  async (command) => {
    const metadata = { namespace, name: 'nulls' };
    for (const value of [
      { a: 1 },
      { a: null, b: { c: null }, d: [{ e: null }] },
      { a: null },
      { a: null },
      { a: 2 },
    ]) {
      const workflowSpec = {
        parameters: [{ name: 'p', type: 'object', default: value }],
        arguments: { p: value },
        steps: chain,
      };
      const spec = { schedule: '@yearly', workflowSpec };
      const stdin = JSON.stringify({ apiVersion: 'gantry.dev/v1', kind: 'CronWorkflow', metadata, spec });
      expect(await line.gantry(command, { stdin })).toMatchObject({ code: 0 });
      const stored = (await line.cluster.client.get(CronWorkflow, metadata)).spec.workflowSpec;
      expect([stored.arguments?.['p'], stored.parameters?.[0]?.default]).toEqual([value, value]);
    }
  },
);

test('submit refuses wrong arguments, and creates nothing', async () => {
  await line.createTemplate('train', { parameters, steps: chain });
  for (const [words, message] of Object.entries({
    'train -p dya=1': 'unknown parameter "dya" (did you mean "day"?)',
    'train -p day=1 -p epochs=1.5': 'parameter epochs: expected an integer, such as 3, but got "1.5"',
    'train -p day=1 -p rates=a,b': 'expected a JSON list',
    'train -p day=1 -p day=2': 'given more than once',
    'train -p day=a\uFFFD': 'parameter day: the value is not valid UTF-8',
    'train -p day': 'expected NAME=VALUE',
    train: 'add -p day=STRING',
    'job/train': 'specify one WorkflowTemplate',
  }))
    expect(await line.gantry(`submit ${words}`)).toMatchObject({
      code: 2,
      err: expect.stringContaining(message),
    });
  expect(await line.workflows()).toEqual([]);
});

test('--watch prints each step and exits with the result, and retry keeps the successful steps', async () => {
  await line.createTemplate('train', { steps: chain });
  const first = line.gantry('submit train --watch -n default');
  await line.finish(/split/);
  await line.finish(/fit/, 'Failed');
  const { code, out, err } = await first;
  expect(code).toBe(1);
  expect(out).toMatch(/step split: Complete after \w+\n.*step fit: Failed after \w+: exit code 3\n$/s);
  expect(err).toMatch(/gantry retry workflow\/\S+ -n default\n/);
  const second = line.gantry(`${/with: gantry (.*)/.exec(err)?.[1]} --watch`);
  await line.finish(/fit/);
  expect(await second).toMatchObject({ code: 0, out: expect.stringMatching(/ completed\n$/) });
  await line.gantry(`retry ${out.split(' ')[0]} --from split`);
  await line.cluster.until(async () => (await line.runningJobs()).length > 0);
  expect(await line.runningJobs()).toEqual([expect.stringContaining('split')]);
});

test('trigger starts a workflow template with parameters, and follows it with --wait or --watch', async () => {
  await line.createTemplate('train', { parameters, steps: [{ name: 'fit', job }] });
  for (const [flag, end] of [
    ['--wait', /1 of 1 steps finished\n$/],
    ['--watch', /step fit: Complete .* completed\n$/s],
  ] as const) {
    const run = line.gantry(`trigger workflowtemplate/train -p day=monday ${flag}`);
    await line.finish(/fit/);
    expect(await run).toMatchObject({ code: 0, out: expect.stringMatching(end) });
  }
  expect((await line.workflows()).map(({ spec }) => spec.arguments?.['day'])).toEqual(['monday', 'monday']);
});

test('trigger refuses flags that do not apply, before it starts anything', async () => {
  await line.createTemplate('train', { steps: chain });
  for (const [words, message] of Object.entries({
    'workflowtemplate/train cronjob/dump -p day=1': '--parameter applies only to workflow templates',
    'workflowtemplate train train --watch': '--watch shows a single run',
    'workflowtemplate/train --watch --wait': 'cannot be combined with --wait',
  }))
    expect(await line.gantry(`trigger ${words}`)).toMatchObject({
      code: 2,
      err: expect.stringContaining(message),
    });
  expect(await line.workflows()).toEqual([]);
});

test('Ctrl-C ends --watch and leaves the workflow running', async () => {
  await line.createTemplate('train', { steps: chain });
  const interrupt = new AbortController();
  const onOut = (text: string): void => void (text.includes('Running') && interrupt.abort());
  const { code, err } = await line.gantry('submit train -w', { signal: interrupt.signal, onOut });
  expect([code, err]).toEqual([
    130,
    expect.stringContaining('continues; stop it with: gantry stop workflow/'),
  ]);
  expect(await line.runningJobs()).toHaveLength(1);
});

test('approve and reject decide a step, and need --step only if several wait', async () => {
  const steps = ['legal', 'quality'].map((name) => ({ name, approval: { message: 'Publish?' } }));
  await line.createTemplate('release', { steps });
  const workflow = await submit('release');
  await untilWhy(workflow, `waits for approval: Publish?; run: gantry approve ${workflow} --step legal`);
  expect((await line.gantry(`approve ${workflow}`)).err).toContain('steps legal, quality wait for approval');
  expect(await printed(`approve ${workflow} --step legal`)).toBe(`${workflow} step legal approved\n`);
  await untilWhy(workflow, 'legal Complete');
  expect(await printed(`reject ${workflow} --comment blurry`)).toBe(`${workflow} step quality rejected\n`);
  await untilAll('Failed');
  expect(await printed(`describe ${workflow}`)).toMatch(
    /\nStatus: Failed .*quality Failed \w+ rejected by \S+ blurry/s,
  );
  expect((await line.gantry(`approve ${workflow}`)).err).toContain('no step of workflow');
});

test('stop ends a workflow, and why names the user', async () => {
  await line.createTemplate('release', { steps: [{ name: 'review', approval: {} }] });
  const workflow = await submit('release');
  await line.gantry(`stop ${workflow}`);
  await untilAll('Failed');
  expect(await printed(`why ${workflow}`)).toMatch(/is Failed: \S+ stopped it/);
});

test('why estimates the finish from an earlier run, and says so if there is none', async () => {
  const steps = [...chain, { name: 'check', job }, { name: 'publish', after: ['fit', 'check'], job }];
  await line.createTemplate('train', { steps });
  const first = await submit('train');
  await untilWhy(first, 'expected finish: unknown; there is no earlier run');
  for (const [step, minutes] of [
    [/split/, 10],
    [/fit/, 10],
    [/check/, 40],
    [/publish/, 30],
  ] as const) {
    await line.cluster.clock.advance(minutes * 60_000);
    await line.finish(step);
  }
  await untilAll('Complete');
  const second = await submit('train');
  await line.cluster.clock.advance(5.5 * 60_000);
  expect(await printed(`why ${second}`)).toMatch(
    /publish Waiting waits for fit, check\ncritical path: check -> publish\nexpected finish: in 84m, at \S+ \(based on 1 earlier run\)/,
  );
  expect(await printed('why workflowtemplate/train')).toContain('has 1 running and 1 finished runs');
  expect(await printed('describe workflowtemplate/train')).toContain('publish fit, check');
});

test('logs prints the steps in order, including those of a sub-workflow', async () => {
  await line.createTemplate('inner', { steps: [{ name: 'fit', job }] });
  const steps = [
    { name: 'split', job },
    { name: 'nested', after: ['split'], workflow: { template: 'inner' } },
  ];
  await line.createTemplate('outer', { steps });
  const workflow = await submit('outer');
  for (const step of ['split', 'fit']) {
    await line.cluster.until(async () => (await line.runningJobs()).some((name) => name.endsWith(step)));
    const [name = ''] = await line.runningJobs();
    const metadata = { namespace, name: step, labels: { [jobNameLabel]: name } };
    await line.cluster.client.create(Task, { metadata, spec: job.template.spec });
    const containerStatuses = [
      { name: 'main', ready: false, restartCount: 0, state: { terminated: { exitCode: 0 } } },
    ];
    const patch = { type: 'merge', body: { status: { phase: 'Succeeded', containerStatuses } } } as const;
    await line.cluster.client.patch(Task, metadata, patch, { subresource: 'status' });
    line.logs.set(`${step}/main`, `from ${step}\n`);
    await line.finish(new RegExp(step));
  }
  await untilAll('Complete');
  for (const flags of ['', ' -f'])
    expect(await printed(`logs ${workflow} --no-prefix${flags}`)).toBe('from split\nfrom fit\n');
  expect(await printed(`logs ${workflow} --step nested --no-prefix`)).toBe('from fit\n');
  expect((await line.gantry(`logs ${workflow} --step spilt`)).err).toContain('did you mean "split"');
});

test('why and describe stay short for 5,000 steps', async () => {
  const steps = Array.from({ length: 5000 }, (_, at) => ({
    name: `s${at}`,
    jobTemplate: 'work',
    ...(at === 0 ? {} : { after: [`s${at - 1}`] }),
  }));
  const spec = { suspend: true, jobTemplates: [{ name: 'work', job }], steps };
  await line.cluster.client.create(Workflow, { metadata: { namespace, name: 'long' }, spec });
  const why = await printed('why workflow/long');
  expect(why).toContain('and 4970 more steps (4970 waiting)');
  expect(why).toContain('critical path: s0 -> s1 -> s2 -> s3 -> (4992 more) -> s4996');
  expect((await printed('describe workflow/long')).split('\n').length).toBeLessThan(70);
});

test('--watch prints the progress of a fan-out', async () => {
  await line.createTemplate('train', { steps: [{ name: 'fit', forEach: '[1, 2, 3]', job }] });
  const interrupt = new AbortController();
  const progress = 'step fit: Running: 1/3 items complete, 2 running\n';
  const watched = line.gantry('submit train --watch', {
    signal: interrupt.signal,
    onOut: (out) => out.includes(progress) && interrupt.abort(),
  });
  await line.cluster.until(async () => (await line.runningJobs()).length > 0);
  const [name = ''] = await line.runningJobs();
  const patch = { type: 'merge', body: { status: { succeeded: 1, running: 2 } } } as const;
  await line.cluster.client.patch(Job, { namespace, name }, patch, { subresource: 'status' });
  expect(await watched).toMatchObject({ code: 130, out: expect.stringContaining(progress) });
});
