/** Tests dry runs of manifests in which one object needs an earlier one. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

const job = { template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } };
const object = (kind: string, name: string, spec: object) => ({
  apiVersion: 'gantry.dev/v1',
  kind,
  metadata: { name },
  spec,
});
const template = (name: string, parameter: string) =>
  object('WorkflowTemplate', name, { parameters: [{ name: parameter }], steps: [{ name: 'fit', job }] });
const workflow = (spec: object) => object('Workflow', 'run', spec);

const gantry = (command: string, ...objects: object[]) =>
  line.gantry(`${command} -f -`, { stdin: objects.map((one) => JSON.stringify(one)).join('\n---\n') });

test('apply, diff and plan check a workflow against a new template of the same manifest', async () => {
  const good = [template('new', 'day'), workflow({ template: 'new', arguments: { day: 'mon' } })];
  expect(await gantry('apply --dry-run=server', ...good)).toEqual({
    code: 0,
    out: 'workflowtemplate/new created (server dry run)\nworkflow/run created (server dry run)\n',
    err: '',
  });
  const shown = JSON.parse((await gantry('apply --dry-run=server -o json', ...good)).out);
  expect(shown.items[1].spec).toEqual({ template: 'new', arguments: { day: 'mon' } });
  expect((await gantry('diff', ...good)).out).toBe('workflowtemplate/new created\nworkflow/run created\n');
  expect((await gantry('plan', ...good)).out).toContain('run-fit');
  for (const command of ['apply --dry-run=server', 'diff', 'plan']) {
    const misspelt = workflow({ template: 'new', arguments: { dya: 'mon' } });
    expect((await gantry(command, good[0]!, misspelt)).err).toContain('spec.arguments.dya');
    expect((await gantry(command, good[0]!, workflow({ template: 'old' }))).err).toContain('"old" not found');
  }
  expect((await line.gantry('get workflowtemplates,workflows -o name')).out).toBe('');
});

test('a changed template counts in a dry run, and may not share a transaction with its workflow', async () => {
  await gantry('apply', template('edited', 'day'));
  const edited = template('edited', 'week');
  const run = (values: object) => workflow({ template: 'edited', arguments: values });
  expect((await gantry('apply --dry-run=server', edited, run({ week: '1' }))).code).toBe(0);
  expect((await gantry('apply --dry-run=server', edited, run({ day: 'mon' }))).code).toBe(1);
  expect((await gantry('apply --atomic', edited, run({ day: 'mon' }))).err).toContain(
    'apply the template first',
  );
});

test('a CronWorkflow is checked against the template that changes with it', async () => {
  const cron = (values: object) =>
    object('CronWorkflow', 'daily', {
      schedule: '@daily',
      workflowSpec: { template: 'nightly', arguments: values },
    });
  await gantry('apply', template('nightly', 'day'), cron({ day: 'mon' }));
  const edited = template('nightly', 'week');
  const { out, err } = await gantry('diff', edited, cron({ week: '1' }));
  expect([out.split('cronworkflow/daily\n')[1], err]).toEqual([
    expect.stringContaining('arguments.week'),
    '',
  ]);
  expect(out).not.toContain('workflowSpec.steps');
  expect((await gantry('apply --dry-run=server', edited, cron({ day: 'mon' }))).err).toContain(
    'spec.workflowSpec.arguments.day',
  );
});

test('a dry run warns of the objects that the server could not validate', async () => {
  const caller = workflow({
    steps: [{ name: 'a', workflow: { template: 'new', arguments: { day: '"mon"' } } }],
  });
  const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'team' } };
  const inside = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { namespace: 'team', name: 'settings' } };
  const { code, err } = await gantry(
    'apply --dry-run=server',
    template('new', 'day'),
    caller,
    namespace,
    inside,
  );
  expect(code).toBe(0);
  expect(err).toContain('workflow/run: was not validated, because it calls WorkflowTemplate "new"');
  expect(err).toContain('configmap/settings: was not validated, because its namespace does not exist yet');
});

const calling = (name: string, called: string, parameter: string) =>
  object('WorkflowTemplate', name, {
    steps: [{ name: 'call', workflow: { template: called, arguments: { [parameter]: '"1"' } } }],
  });

test('a dry run reports an object as unchanged if it lacks only defaults', async () => {
  await gantry('apply', template('same', 'day'));
  expect((await gantry('apply --dry-run=server', template('same', 'day'))).out).toContain('unchanged');
  expect((await gantry('apply --dry-run=server', template('same', 'week'))).out).toContain('configured');
});

test('a dry run finds a changed template behind an unchanged one', async () => {
  await gantry('apply', template('inner', 'day'), calling('outer', 'inner', 'day'));
  const run = workflow({ template: 'outer' });
  for (const command of ['apply --dry-run=server', 'diff', 'plan', 'apply'])
    expect((await gantry(command, template('inner', 'week'), run)).err).toMatch(
      /workflowtemplate\/outer: spec.steps\[0\].workflow.arguments.day.*unknown parameter/,
    );
  // The stored templates now disagree, and this manifest repairs them.
  const repair = [template('inner', 'day'), run];
  expect((await gantry('apply --dry-run=server', ...repair)).code).toBe(0);
  expect((await gantry('diff', ...repair)).err).toContain('because it calls WorkflowTemplate "inner"');
  expect((await gantry('apply --atomic', ...repair)).err).toContain('apply the template first');
});

test('a dry run accepts a compatible change behind a recursive template', async () => {
  const steps = ['loop', 'leaf'].map((name) => ({ name, workflow: { template: name } }));
  const leaf = (name: string) => object('WorkflowTemplate', 'leaf', { steps: [{ name, job }] });
  await gantry('apply', leaf('old'), object('WorkflowTemplate', 'loop', { steps }));
  const { out } = await gantry('apply --dry-run=server -o json', leaf('new'), workflow({ template: 'loop' }));
  expect(JSON.parse(out).items[1].status.templates).toMatchObject([
    { name: 'loop' },
    { name: 'leaf', spec: { steps: [{ name: 'new' }] } },
  ]);
});

test('only a template that the manifests lack is reported as not found', async () => {
  const elsewhere = { ...template('absent', 'day'), metadata: { namespace: 'kube-system', name: 'absent' } };
  const objects = [calling('a', 'b', 'day'), template('b', 'day'), calling('c', 'absent', 'day'), elsewhere];
  for (const command of ['apply --dry-run=server', 'create --dry-run=server', 'diff', 'plan', 'apply'])
    expect((await gantry(command, ...objects)).err.match(/"\w+" not found/g)).toEqual(['"absent" not found']);
});
