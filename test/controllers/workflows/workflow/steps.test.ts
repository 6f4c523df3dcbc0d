// @module-tag ci
/** Tests what workflows do, against the real API server and with the controllers' own permissions. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Job, RoleBinding, Workflow, WorkflowTemplate } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { variablesOf, withVariables } from '../../../../nodeagent/hooks/variable-references.ts';
import { ended, isActive, job, namespace, service, WorkflowCluster } from './workflow-cluster.ts';

const key = { namespace, name: 'wf' };
const step = (name: string, after: string[] = [], more: object = {}) => ({ name, after, job, ...more });

let wf: WorkflowCluster;
beforeEach(async () => {
  wf = await WorkflowCluster.start();
});
afterEach(() => wf.stop());

const patch = async (spec: object): Promise<void> => {
  await wf.client.patch(Workflow, key, { type: 'merge', body: { spec } });
  await wf.settle();
};

describe('dependencies', () => {
  test('two successors start together, and a finished workflow records its time and stays unchanged', async () => {
    await wf.create({ steps: [step('a'), step('b', ['a']), step('tidy', ['a'], { when: 'Ended' })] });
    await wf.complete('a');
    expect(await wf.summary()).toBe('Running: a Complete, b Running, tidy Running');
    await wf.advance(90_000);
    await wf.complete('b', 'tidy');
    const finished = await wf.client.get(Workflow, key);
    expect(finished.status).toMatchObject({
      phase: 'Complete',
      completionTime: timestamp(wf.cluster.clock.now()),
    });
    for (const { metadata } of await wf.jobs()) await wf.client.delete(Job, metadata);
    await wf.restartController();
    await wf.advance(6000);
    expect(await wf.client.get(Workflow, key)).toEqual(finished);
    expect(await wf.jobs()).toEqual([]);
  });

  test('a cleanup step waits for all earlier steps, even if one of them has failed', async () => {
    await wf.create({
      steps: [step('a'), step('b'), step('load', ['a', 'b']), step('tidy', ['load'], { when: 'Ended' })],
    });
    await wf.fail('b');
    expect(await wf.summary()).toBe('Running: a Running, b Failed/Exit, load Waiting, tidy Waiting');
    await wf.complete('a', 'tidy');
    expect(await wf.summary()).toBe(
      'Failed: a Complete, b Failed/Exit, load Skipped/DependencyFailed, tidy Complete',
    );
    expect((await wf.status()).conditions).toMatchObject([
      { type: 'Failed', message: 'step b failed: it is Failed' },
    ]);
  });

  test('a false condition skips its whole branch, and the step that joins the branches runs', async () => {
    await wf.create({
      parameters: [{ name: 'full', type: 'boolean', default: false }],
      steps: [
        step('full', [], { if: 'parameters.full' }),
        step('index', ['full']),
        step('quick', [], { if: '!parameters.full' }),
        step('join', ['index', 'quick'], { env: { INDEX: 'steps.index.phase' } }),
      ],
    });
    await wf.complete('quick');
    expect(await wf.variables('join')).toEqual({ INDEX: 'Skipped' });
    await wf.complete('join');
    expect(await wf.summary()).toBe(
      'Complete: full Skipped/ConditionNotMet, index Skipped/ConditionNotMet, quick Complete, join Complete',
    );
  });

  test('an allowed failure starts its handler and its successor, and does not fail the workflow', async () => {
    await wf.create({
      steps: [
        step('a', [], { allowFailure: true }),
        step('next', ['a']),
        step('on-a', ['a'], { when: 'Failed' }),
        step('on-next', ['next'], { when: 'Failed' }),
      ],
    });
    await wf.fail('a');
    await wf.complete('next', 'on-a');
    expect(await wf.summary()).toBe(
      'Complete: a Failed/Exit, next Complete, on-a Complete, on-next Skipped/ConditionNotMet',
    );
  });

  test('parallelism and suspend hold steps back', async () => {
    await wf.create({ parallelism: 1, steps: [step('a'), step('b'), step('c')] });
    expect(await wf.summary()).toBe('Running: a Running, b Waiting, c Waiting');
    await patch({ suspend: true });
    await wf.complete('a');
    expect(await wf.summary()).toBe('Suspended: a Complete, b Waiting, c Waiting');
    await patch({ suspend: false, parallelism: 2 });
    expect(await wf.summary()).toBe('Running: a Complete, b Running, c Running');
  });

  test('a deleted job is created again only if its step had not finished', async () => {
    await wf.create({ steps: [step('a'), step('b', ['a'])] });
    await wf.complete('a');
    for (const { metadata } of await wf.jobs()) await wf.client.delete(Job, metadata);
    await wf.advance(6000);
    expect((await wf.jobs()).map(({ metadata }) => metadata.name)).toEqual(['wf-b']);
  });
});

describe('values', () => {
  test('quotes, newlines and variable references reach a program unchanged', async () => {
    const text = `it's "$(HOME)" $$ $$(X) $\n\`id\` $&`;
    await wf.create({
      parameters: [
        { name: 'text' },
        { name: 'rate', type: 'number', default: 2 },
        { name: 'tags', type: 'list', default: ['a', 1] },
      ],
      arguments: { text },
      steps: [
        step('a', [], {
          env: { TEXT: 'parameters.text', HALF: 'parameters.rate / 4.0', TAGS: 'parameters.tags' },
        }),
      ],
    });
    const { TEXT = '', ...others } = await wf.variables('a');
    expect(withVariables(TEXT, variablesOf(['HOME=/root', 'X=1']))).toBe(text);
    expect(others).toEqual({ HALF: '0.5', TAGS: '["a",1]' });
  });

  test.each([
    ['1 / (size(parameters.text) - 1)', 'InvalidExpression', 'env.X: division by zero'],
    ['parameters.text', 'InvalidVariable', 'env.X: the value contains a NUL character'],
  ])('the value of %s fails its step', async (source, reason, message) => {
    await wf.create({
      parameters: [{ name: 'text', default: '\0' }],
      steps: [step('a', [], { env: { X: source } })],
    });
    expect((await wf.status()).steps).toMatchObject([{ phase: 'Failed', reason, message }]);
    expect(await wf.jobs()).toEqual([]);
  });
});

describe('templates and sub-workflows', () => {
  const inner = {
    parameters: [{ name: 'n', type: 'integer' }],
    steps: [step('one', [], { env: { N: 'parameters.n' } }), step('two', ['one'])],
    outputs: { doubled: 'parameters.n * 2' },
  };
  const outer = {
    steps: [
      step('first'),
      { name: 'call', after: ['first'], workflow: { template: 'inner', arguments: { n: '21' } } },
      step('last', ['call'], { env: { RESULT: 'steps.call.outputs.doubled' } }),
    ],
  };
  beforeEach(async () => {
    await wf.addTemplate('inner', inner);
    await wf.addTemplate('outer', outer);
  });

  test('a run keeps the templates that it started with, also those of its sub-workflows', async () => {
    await wf.create({ template: 'outer' });
    await wf.client.delete(WorkflowTemplate, { namespace, name: 'outer' });
    const body = { spec: { steps: [step('other')] } };
    await wf.client.patch(WorkflowTemplate, { namespace, name: 'inner' }, { type: 'merge', body });
    await wf.complete('first');
    expect(await wf.variables('one')).toEqual({ N: '21' });
    await wf.complete('one', 'two');
    expect(await wf.variables('last')).toEqual({ RESULT: '42' });
  });

  test('a retry resumes a failed sub-workflow, and a retry from its step starts it afresh', async () => {
    await wf.create({ template: 'outer' });
    await wf.complete('first', 'one');
    for (const _round of [1, 2]) {
      await wf.fail('two');
      expect((await wf.status()).conditions?.[0]?.message).toBe(
        'step call failed: step two failed: it is Failed',
      );
      await wf.act('retry');
    }
    await wf.complete('two', 'last');
    expect([(await wf.status()).phase, (await wf.jobs('one')).length]).toEqual(['Complete', 1]);
    await wf.act('retry', { from: 'call' });
    expect([(await wf.jobs('first')).length, (await wf.jobs('one')).length]).toEqual([1, 2]);
  });

  test('a stop reaches the jobs of a sub-workflow', async () => {
    await wf.create({ template: 'outer' });
    await wf.complete('first');
    await wf.act('stop');
    expect(await wf.terminateSuspended()).toEqual(['one']);
    expect(await wf.summary()).toBe('Failed: first Complete, call Failed/Stopped, last Skipped/Stopped');
  });

  test('recursion ends with its condition, or else at the depth limit', async () => {
    await wf.addTemplate('count', {
      parameters: [{ name: 'n', type: 'integer' }],
      steps: [
        {
          name: 'again',
          if: 'parameters.n > 0',
          workflow: { template: 'count', arguments: { n: 'parameters.n - 1' } },
        },
      ],
    });
    await wf.create({ template: 'count', arguments: { n: 3 } }, 'short');
    expect((await wf.client.list(Workflow)).items.map(({ status }) => status.phase)).toEqual(
      Array(4).fill('Complete'),
    );
    await wf.create({ template: 'count', arguments: { n: 1000 } });
    expect((await wf.status()).conditions?.[0]?.message).toContain('may be nested at most 20 deep');
  });
});

describe('approvals', () => {
  const steps = [
    step('build'),
    { name: 'review', after: ['build'], approval: { groups: ['reviewers'], timeoutSeconds: 600 } },
    step('publish', ['review']),
  ];
  const approve = { step: 'review', decision: 'Approved' };
  const user = (name: string, ...groups: string[]) =>
    wf.cluster.clientAs({ name, groups: [...groups, 'system:authenticated'] });
  beforeEach(async () => {
    await wf.client.create(RoleBinding, {
      metadata: { namespace, name: 'editors' },
      subjects: ['author', 'reviewer'].map((name) => ({ kind: 'User', name })),
      roleRef: { kind: 'ClusterRole', name: 'edit' },
    } as never);
    await wf.create({ steps });
  });

  test('only a listed user with access to the namespace decides, once, and is recorded', async () => {
    const reviewer = user('reviewer', 'reviewers');
    await expect(wf.act('approval', approve, reviewer)).rejects.toThrow('is not waiting for approval yet');
    await wf.complete('build');
    await expect(wf.act('approval', approve, user('author'))).rejects.toThrow('ask group reviewers');
    for (const action of ['approval', 'retry', 'stop'] as const)
      await expect(wf.act(action, approve, user('outsider', 'reviewers'))).rejects.toMatchObject({
        reason: 'Forbidden',
      });
    await expect(wf.act('approval', { ...approve, user: 'author' }, reviewer)).rejects.toThrow(
      'unknown field "user"',
    );
    await wf.act('approval', { ...approve, comment: 'fine' }, reviewer);
    expect((await wf.status()).steps?.slice(1)).toMatchObject([
      { phase: 'Complete', approval: { decision: 'Approved', user: 'reviewer', comment: 'fine' } },
      { phase: 'Running' },
    ]);
    await expect(wf.act('approval', approve, reviewer)).rejects.toThrow('was already approved by reviewer');
  });

  test('a rejection and a timeout fail the step, and a retry asks again', async () => {
    await wf.complete('build');
    await wf.act('approval', { step: 'review', decision: 'Rejected' }, user('reviewer', 'reviewers'));
    expect(await wf.summary()).toBe(
      'Failed: build Complete, review Failed/Rejected, publish Skipped/DependencyFailed',
    );
    await wf.act('retry');
    await wf.advance(590_000);
    expect(await wf.summary()).toContain('review Running/WaitingForApproval');
    await wf.advance(11_000);
    expect(await wf.summary()).toContain('review Failed/TimedOut');
  });
});

describe('services', () => {
  const steps = [
    step('db', [], { job: service }),
    step('load', ['db']),
    step('query', ['load'], { env: { DB: 'steps.db.address' } }),
    step('report', ['query']),
  ];

  test('a service runs from before its first user until after its last one, also in a retry', async () => {
    await wf.create({ steps });
    expect(await wf.summary()).toContain('db Running, load Waiting');
    await wf.addTask(await wf.activeJob('db'));
    await wf.report('db', { readyReplicas: 1 });
    expect(await wf.summary(), 'the address does not resolve yet').toContain('db Running, load Waiting');
    await wf.publish(await wf.activeJob('db'));
    await wf.settle();
    await wf.complete('load');
    expect(await wf.variables('query')).toEqual({ DB: 'wf-db.default.task.cluster.local' });
    expect(await wf.terminateSuspended()).toEqual([]);
    await wf.fail('query');
    expect(await wf.terminateSuspended()).toEqual(['db']);
    await wf.act('retry');
    expect(await wf.summary()).toBe('Running: db Running, load Complete, query Waiting, report Waiting');
    // This job's tasks have no address, as on simulated nodes.
    await wf.report('db', { readyReplicas: 1 });
    expect((await wf.variables('query'))['DB']).toContain((await wf.activeJob('db')).metadata.name);
    await wf.complete('query');
    expect(await wf.terminateSuspended()).toEqual(['db']);
    expect(await wf.summary()).toBe('Running: db Complete, load Complete, query Complete, report Running');
  });

  test('a service that misses its progress deadline is stopped and fails', async () => {
    await wf.create({ steps });
    await wf.report('db', { conditions: [{ type: 'Progressing', status: 'False', message: 'no progress' }] });
    expect(await wf.terminateSuspended()).toEqual(['db']);
    expect(await wf.summary()).toContain('Failed: db Failed/ServiceNotReady, load Skipped/DependencyFailed');
  });
});

describe('stops, exit handlers and retries', () => {
  const onExit = [step('notify', [], { env: { PHASE: 'workflow.phase', FAILED: 'workflow.failedSteps' } })];
  const steps = [step('a'), step('b', ['a']), step('c', ['b'], { when: 'Ended' })];

  test.each([
    ['Stopped', () => wf.act('stop')],
    ['DeadlineExceeded', () => wf.advance(61_000)],
  ])('%s: exit handlers start after the running tasks have terminated', async (reason, stop) => {
    await wf.create({ steps, onExit, activeDeadlineSeconds: 60 });
    await wf.complete('a');
    await stop();
    expect(await wf.summary()).toBe('Stopping: a Complete, b Running, c Waiting, notify Waiting');
    expect(await wf.terminateSuspended()).toEqual(['b']);
    expect(await wf.variables('notify')).toEqual({ PHASE: 'Failed', FAILED: '["b"]' });
    await wf.complete('notify');
    expect((await wf.status()).conditions).toMatchObject([{ type: 'Failed', reason }]);
    await wf.act('retry');
    await wf.complete('b', 'c');
    expect(await wf.variables('notify')).toEqual({ PHASE: 'Complete', FAILED: '[]' });
  });

  test('a retry needs a finished workflow, and a step to start from if nothing failed', async () => {
    await wf.create({ steps });
    await expect(wf.act('retry')).rejects.toThrow('has not finished');
    await wf.complete('a', 'b', 'c');
    await expect(wf.act('stop')).rejects.toThrow('has already finished');
    await expect(wf.act('retry')).rejects.toThrow('name a step to run it again from');
    await expect(wf.act('retry', { from: 'nope' })).rejects.toThrow('unknown step "nope" (known: a, b, c)');
    await wf.act('retry', { from: 'b' });
    expect(await wf.summary()).toBe('Running: a Complete, b Running, c Waiting');
  });

  test('a stale cache does not let the TTL delete a workflow that was retried', async () => {
    await wf.create({ steps: [step('a')], ttlSecondsAfterFinished: 60 });
    await wf.fail('a');
    wf.faulty.holdStreams();
    await wf.act('retry');
    await wf.advance(61_000);
    wf.faulty.releaseStreams();
    await wf.cluster.until(async () => (await wf.jobs()).length === 2);
    await wf.settle();
    expect(await wf.summary()).toBe('Running: a Running');
  });
});

/** The fixture holds a Workflow and its Jobs as commit f77b33ae stored them on a real cluster, midway. */
test('a workflow of an earlier release finishes without repeating or skipping a step', async () => {
  const lines = readFileSync(join(import.meta.dirname, 'released-workflow.jsonl'), 'utf8')
    .trim()
    .split('\n');
  const operations = lines.map((line) => {
    const { kind, metadata } = JSON.parse(line);
    const stored = `/registry/gantry.dev/${kind.toLowerCase()}s/${namespace}/${metadata.name}`;
    return { type: 'put', key: stored, value: Buffer.from(line) } as const;
  });
  await wf.cluster.store.transact({ compares: [], operations });
  await wf.advance(6000);
  expect(await wf.summary()).toBe(
    'Running: fetch Complete, train Running, lint Failed, publish Skipped, report Waiting, tidy Waiting',
  );
  const created = () =>
    wf.faulty.calls.filter(({ verb, resource }) => verb === 'create' && resource?.kind === 'Job');
  expect(created()).toEqual([]);
  // That release did not label a Job with its step.
  await wf.setStatus(await wf.client.get(Job, { namespace, name: 'wf-train' }), ended('Complete'));
  await wf.settle();
  await wf.complete('report', 'tidy');
  expect(await wf.summary()).toBe(
    'Failed: fetch Complete, train Complete, lint Failed, publish Skipped, report Complete, tidy Complete',
  );
  expect(created()).toHaveLength(2);
  await wf.act('retry');
  await wf.complete('lint', 'publish');
  expect([(await wf.status()).phase, created().length]).toEqual(['Complete', 4]);
});

test('a large workflow writes its status in batches, and a restart in between repeats no step', async () => {
  const names = Array.from({ length: 120 }, (_, index) => `s${index}`);
  const steps = names.map((name, index) => ({
    name,
    after: names.slice(Math.max(0, index - 1), index),
    jobTemplate: 'one',
  }));
  await wf.create({ jobTemplates: [{ name: 'one', job }], steps });
  let writes = 0;
  const countWrites = (): void => {
    writes += wf.faulty.calls.filter(
      ({ writes, resource }) => writes && resource?.kind === 'Workflow',
    ).length;
  };
  for (const name of names) {
    const [started] = await wf.cluster.until(async () => {
      const active = (await wf.jobs(name)).filter(isActive);
      return active.length > 0 ? active : undefined;
    });
    await wf.setStatus(started!, ended('Complete'));
    if (name !== 's50') continue;
    countWrites();
    await wf.restartController();
  }
  await wf.settle();
  countWrites();
  expect([(await wf.status()).phase, (await wf.jobs()).length]).toEqual(['Complete', 120]);
  expect(writes).toBeGreaterThan(1);
  expect(writes).toBeLessThan(20);
});
