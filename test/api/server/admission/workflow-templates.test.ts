// @module-tag ci
/** Tests what the API server checks when a Workflow or a WorkflowTemplate is applied. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  Namespace,
  PriorityClass,
  RoleBinding,
  Workflow,
  WorkflowTemplate,
} from '../../../../api/kinds/resources.ts';
import { definitionWarnings } from '../../../../api/kinds/workflows/definition-rules.ts';
import { asApiError } from '../../../../api/meta/api-error.ts';
import { componentNames } from '../../../../api/server/user.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { writeStatus } from '../../../../controllers/workflows/workflow/write-status.ts';

const namespace = 'default';
const jobWith = (container: object) => ({
  template: { spec: { containers: [{ name: 'main', ...container }] } },
});
const job = jobWith({ command: ['true'] });
const parameters = [
  { name: 'day', enum: ['mon', 'tue'] },
  { name: 'count', type: 'integer', default: 1 },
];

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await testCluster();
  await addTemplate('train', { parameters, steps: [{ name: 'a', job }], outputs: { score: '1' } });
});
afterAll(() => cluster.stop());

const addTemplate = (name: string, spec: object, where = namespace) =>
  cluster.client.create(WorkflowTemplate, { metadata: { namespace: where, name }, spec: spec as never });

/** Returns the causes of the refusal, one on each line, or an empty string if the spec is accepted. */
async function refusal(spec: object, client = cluster.client): Promise<string> {
  try {
    await client.create(
      Workflow,
      { metadata: { namespace, name: 'wf' }, spec: spec as never },
      { dryRun: true },
    );
    return '';
  } catch (thrown) {
    const { details, message } = asApiError(thrown);
    return details.causes?.map((cause) => `${cause.field}: ${cause.message}`).join('\n') ?? message;
  }
}

/** Checks the last step of a workflow in which it follows `first` and `clean-up`, but not `other`. */
const stepRefusal = (fields: object): Promise<string> =>
  refusal({
    parameters,
    arguments: { day: 'mon' },
    steps: [
      { name: 'first', workflow: { template: 'train', arguments: { day: '"mon"' } } },
      { name: 'other', job },
      { name: 'clean-up', after: ['first'], job },
      { name: 'last', after: ['clean-up'], job, ...fields },
    ],
  });

describe('an expression', () => {
  test.each([
    'parameters.count > 0 && parameters.day.startsWith("m")',
    'steps["clean-up"].phase == "Complete" && steps.first.outputs.score > 0',
    'has(steps.first.outputs.score) && has(steps["clean-up"].phase) && steps.first.outputs.?score.orValue(0) == 1',
    '[1, 2].exists(item, item == (parameters).count) && workflow.name.matches("^w")',
  ])('%s is accepted', async (source) => {
    expect(await stepRefusal({ if: source })).toBe('');
  });

  test.each([
    ['parameters.day ==', 'Unexpected token'],
    ['parameters.dya == ""', 'unknown parameter "dya" (did you mean "day"?)'],
    ['parameters.day', 'must evaluate to a value of type boolean, not string'],
    ['parameters.count == "1"', 'no such overload: int == string'],
    ['steps.frist.phase == ""', 'unknown step "frist" (did you mean "first"?)'],
    ['steps.other.phase == ""', 'step "other" may not have finished'],
    ['steps.last.phase == ""', 'step "last" may not have finished'],
    ['steps.clean-up.phase == ""', 'write steps["clean-up"]'],
    ['steps.first.address == ""', 'unknown field "address"'],
    ['steps.first.outputs.loss > 0', 'unknown output "loss" (known: score)'],
    ['steps["clean-up"].outputs.x', 'unknown output "x" (there are none)'],
    ['size(steps) > 0', 'steps must be followed by the name of a step'],
    ['workflow.phase == ""', 'available only in exit handlers'],
    ['item == 1', 'Unknown variable: item'],
    ['{{parameters.day}}', 'write a CEL expression without braces'],
  ])('%s is refused', async (source, message) => {
    const text = await stepRefusal({ if: source });
    expect(text).toMatch(/^spec\.steps\[3\]\.if: [^\n]*$/);
    expect(text).toContain(message);
  });
});

describe('a workflow variable', () => {
  const env = { DAY: 'parameters.day' };
  const warningsFor = (container: object): string[] =>
    definitionWarnings(
      { steps: [{ name: 'a', env, job: jobWith({ ...container, resources: {} }) }] } as never,
      'spec',
    );

  test.each([
    { command: ['sh', '-c', 'echo $(DAY)'] },
    { command: ['/bin/bash', '-eo', 'pipefail', '-c'], args: ['echo $(DAY)'] },
    { command: ['env', 'python3', '-uc', 'print("$(DAY)")'] },
    { command: ['su', 'root', '-c', 'echo $(DAY)'] },
    { command: ['flock', '/lock', '--command=echo $(DAY)'] },
    { command: ['flock', '-s', '-w', '10', '/lock', '-c', 'echo $(DAY)'] },
    { command: ['su', '-s', '/bin/false', '-', 'root', '-c', 'echo $(DAY)'] },
    { command: ['bash', '--rcfile', 'F', '-c', 'echo $(DAY)'] },
    { command: ['bash', '-co', 'pipefail', 'echo $(DAY)'] },
    { command: ['node', '-p', '$(DAY)'] },
    { command: ['php', '-r', 'echo "$(DAY)";'] },
    { command: ['pwsh', '-NoProfile', '-Command', 'echo $(DAY)'] },
    { command: ['perl', '-e', 'use strict;', '-e', 'print $(DAY)'] },
    { command: ['python', '-cprint("$(DAY)")'] },
    { command: ['awk', '-F', ',', '{ print "$(DAY)" }'] },
    { command: ['sh', '-c', 'exec "$@"', 'sh', 'bash', '-c', 'echo $(DAY)'] },
    ...['-c', '-ec', '-euxc', '-lc', '-cx'].map((flags) => ({
      image: 'shell',
      args: [flags, 'echo $(DAY)'],
    })),
    { image: 'shell', args: ['-eo', 'pipefail', '-c', 'echo $(DAY)'] },
    { command: ['sh', '-ec', 'echo $(FILE)'], env: [{ name: 'FILE', value: '/$(DAY)' }] },
  ])('may not be pasted into the script of %j', async (container) => {
    expect(await stepRefusal({ env, job: jobWith(container) })).toMatch(
      /^spec\.steps\[3\]\.env: .*read the environment variable/,
    );
  });

  test.each([
    { command: ['sh', '-c', 'echo "$DAY" $(date) $$(DAY)'] },
    { command: ['sh', '-c', 'echo "$1"', 'sh', '$(DAY)'] },
    { command: ['python', 'train.py', '-c', '$(DAY)'] },
    { command: ['flock', '/lock', 'load', '-c', '/etc/$(DAY).yaml'] },
    { command: ['runuser', '-u', 'app', '--', 'load', '-c', '/etc/$(DAY).yaml'] },
    { command: ['awk', '-v', 'day=$(DAY)', '{ print day }', '/data/$(DAY)'] },
    { command: ['echo', 'today is $(DAY)'] },
    { image: 'tool', args: ['load', '-c', '/etc/$(DAY).yaml'] },
    ...['-subject', '-comment', '-account', '-cell'].map((option) => ({
      image: 'tool',
      args: [option, 'Report for $(DAY)'],
    })),
  ])('may be used as in %j', async (container) => {
    expect(await stepRefusal({ env, job: jobWith(container) })).toBe('');
    expect(warningsFor(container)).toEqual([]);
  });

  test.each([
    { command: ['psql', '-c', "select '$(DAY)'"] },
    { command: ['tool', '--eval=run($(DAY));'] },
    { image: 'shell', args: ['echo $(DAY)'] },
    { image: 'tool', args: ['-c', '$(DAY)'] },
    { image: 'tool', args: ['-exec', 'echo $(DAY)'] },
  ])('gets a warning in %j, which may be a script', async (container) => {
    expect(await stepRefusal({ env, job: jobWith(container) })).toBe('');
    expect(warningsFor(container)).toEqual([expect.stringContaining('looks like a script')]);
  });
});

const call = (given: object) => ({
  steps: [{ name: 'a', workflow: { template: 'train', arguments: given } }],
});

test.each([
  [{}, 'spec.steps: Required value'],
  [{ template: 'nope' }, 'spec.template: Invalid value: "nope": WorkflowTemplate "nope" not found'],
  [{ template: 'train' }, 'spec.arguments.day: Required value'],
  [
    { template: 'train', arguments: { day: 'sun' } },
    'spec.arguments.day: Invalid value: "sun": must be one of "mon", "tue"',
  ],
  [
    { template: 'train', arguments: { day: 'mon', count: '2' } },
    'spec.arguments.count: Invalid value: "2": must be an integer',
  ],
  [{ template: 'train', arguments: { day: 'mon', cuont: 2 } }, 'did you mean "count"?'],
  [{ template: 'train', steps: [{ name: 'a', job }] }, 'spec.steps: Forbidden'],
  [call({}), 'spec.steps[0].workflow.arguments.day: Required value'],
  [call({ day: '1' }), 'must evaluate to a value of type string, not int'],
  [{ steps: [{ name: 'a' }] }, 'spec.steps[0].job: Required value'],
  [{ steps: [{ name: 'a', job, approval: {} }] }, 'spec.steps[0].approval: Forbidden'],
  [{ steps: [{ name: 'a', jobTemplate: 'nope' }] }, 'spec.steps[0].jobTemplate'],
  [{ steps: [{ name: 'a', after: ['a'], job }] }, 'rules out cycles'],
  [
    {
      steps: [
        { name: 'train', job },
        { name: 'b', after: ['trian'], job },
      ],
    },
    'did you mean "train"?',
  ],
  [{ steps: [{ name: 'a', job }], onExit: [{ name: 'b', after: ['a'], job }] }, 'always run after all steps'],
  [{ steps: [{ name: 'a', env: { DIR: '/data/raw' }, job }] }, 'literal text needs quotes'],
  [{ steps: [{ name: 'a', job }], onExit: [{ name: 'a', job }] }, 'spec.onExit[0].name'],
  [
    { parameters: [{ name: 'n', type: 'list', default: 1 }], steps: [{ name: 'a', job }] },
    'spec.parameters[0].default',
  ],
])('an invalid spec is refused with the path of the field (%#)', async (spec, message) => {
  expect(await refusal(spec)).toContain(message);
});

test.each([
  [{ command: ['echo', '{{inputs.parameters.day}}'] }, '{{inputs.parameters.day}}'],
  [{ command: ['env'], env: [{ name: 'A', value: 'part-{{ item }}' }] }, '{{ item }}'],
  [{ command: ['kubectl', 'get', 'pods', '-o', 'go-template={{.items}}'] }, undefined],
])('a placeholder of another workflow engine gets a warning (%#)', (container, found) => {
  const steps = [{ name: 'a', job: jobWith({ ...container, resources: {} }) }];
  const warning = `spec.steps[0].job.template.spec.containers[0]: Gantry does not replace ${found};`;
  expect(definitionWarnings({ steps } as never, 'spec')).toEqual(
    found ? [expect.stringContaining(warning)] : [],
  );
});

test('a template gives its user neither its priority class nor access to another namespace', async () => {
  await cluster.client.create(Namespace, { metadata: { name: 'other' } });
  await cluster.client.create(PriorityClass, {
    metadata: { name: 'urgent', annotations: { 'gantry.dev/require-use': 'true' } },
    value: 100_000,
  } as never);
  await cluster.client.create(RoleBinding, {
    metadata: { namespace, name: 'editors' },
    subjects: [{ kind: 'User', name: 'editor' }],
    roleRef: { kind: 'ClusterRole', name: 'edit' },
  } as never);
  await addTemplate('urgent', {
    steps: [{ name: 'a', job }],
    onExit: [{ name: 'b', job: { ...job, priorityClassName: 'urgent' } }],
  });
  await addTemplate('caller', { steps: [{ name: 'a', workflow: { template: 'urgent' } }] });
  await addTemplate('elsewhere', { steps: [{ name: 'a', job }] }, 'other');
  const editor = cluster.clientAs({ name: 'editor', groups: ['system:authenticated'] });
  expect(await refusal({ template: 'train', arguments: { day: 'mon' } }, editor)).toBe('');
  expect(await refusal({ template: 'caller' }, editor)).toMatch(
    /^workflowtemplate\/urgent: spec\.onExit\[0\]\.job\.priorityClassName: user "editor" may not use/,
  );
  expect(await refusal({ template: 'elsewhere' }, editor)).toContain('not found in this namespace');
});

test.each([3, 501])('a server-side apply that removes a part of %i steps is refused', async (count) => {
  const steps = Array.from({ length: count }, (_, index) => ({
    name: `step-${index}`,
    ...(index === 1 ? { after: ['step-0'] } : {}),
    jobTemplate: 'one',
  }));
  const metadata = { namespace, name: `applied-${count}` };
  const apply = (applied: object[]) => {
    const spec = { jobTemplates: [{ name: 'one', job }], steps: applied };
    const body = { apiVersion: 'gantry.dev/v1', kind: 'Workflow', metadata, spec };
    return cluster.client.patch(Workflow, metadata, { type: 'apply', body, fieldManager: 'test' });
  };
  const { spec } = await apply(steps);
  const withoutAfter = steps.map(({ name, jobTemplate }) => ({ name, jobTemplate }));
  for (const fewer of [steps.slice(0, -1), withoutAfter])
    await expect(apply(fewer)).rejects.toThrow('spec.steps: Forbidden: field is immutable');
  expect((await apply(steps)).spec).toEqual(spec);
});

test('5,000 steps can be applied, changed and completed, and too large a workflow is refused with advice', async () => {
  const steps = Array.from({ length: 5000 }, (_, index) => ({
    name: `step-${index}`,
    after: index === 0 ? [] : [`step-${index - 1}`],
    jobTemplate: 'one',
    env: { N: `${index % 10}` },
  }));
  const metadata = { namespace, name: 'large' };
  const apply = (spec: object) => {
    const body = { apiVersion: 'gantry.dev/v1', kind: 'Workflow', metadata, spec };
    return cluster.client.patch(Workflow, metadata, { type: 'apply', body, fieldManager: 'test' });
  };
  const spec = { jobTemplates: [{ name: 'one', job }], steps };
  await apply({ ...spec, suspend: true });
  const workflow = await apply(spec);
  expect([workflow.spec.steps?.length, workflow.spec.suspend]).toEqual([5000, undefined]);
  const [startTime, completionTime] = ['2030-01-01T00:00:00Z', '2030-01-01T00:00:01Z'];
  const ended = {
    phase: 'Failed',
    reason: 'BackoffLimitExceeded',
    attempt: 1,
    startTime,
    completionTime,
  } as const;
  const controller = cluster.clientAs({ name: componentNames.controllers, groups: ['system:authenticated'] });
  await writeStatus(controller, workflow, { steps: steps.map(({ name }) => ({ name, ...ended })) });
  expect(await refusal({ steps: steps.map(({ name }) => ({ name, job })) })).toContain(
    'share job specs through jobTemplates',
  );
}, 60_000);

test.each([
  [{ forEach: [1, 2] }, "must be a string; write the CEL expression in quotes, as in '[1, 2]'"],
  [{ if: true }, 'write the CEL expression in quotes'],
  [{ env: { COUNT: 3 } }, 'write the CEL expression in quotes'],
  [{ when: 'parameters.count > 1' }, 'put a CEL expression in the field "if"'],
])('the error for a step with %j shows the right form', async (fields, hint) => {
  expect(await stepRefusal(fields)).toContain(hint);
});
