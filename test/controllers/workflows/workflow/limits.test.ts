// @module-tag release
/** Tests that no workflow takes unlimited time or memory, and that other namespaces go on meanwhile. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ConfigMap, Job, Namespace, Workflow } from '../../../../api/kinds/resources.ts';
import {
  type EvaluationRequest,
  evaluateRequest,
} from '../../../../controllers/workflows/workflow/expressions/evaluation.ts';
import {
  type Evaluator,
  evaluationProcess,
} from '../../../../controllers/workflows/workflow/expressions/evaluation-process.ts';
import {
  largeFanOut,
  withExpression,
  worstExpressions,
  worstToRun,
  worstToValidate,
} from '../../../kit/worst-workflows.ts';
import { job, namespace, WorkflowCluster } from './workflow-cluster.ts';

const requestFor = (source: string): EvaluationRequest => ({
  expressions: [{ field: 'env.X', source }],
  parameters: [
    { name: 'l', type: 'list', json: JSON.stringify(Array.from({ length: 80 }, (_, at) => at + 1)) },
  ],
  steps: [],
  workflow: {},
});

test.each(Object.entries(worstExpressions))('the evaluation of %s is stopped', (_name, source) => {
  expect(evaluateRequest(requestFor(source), { maxSteps: 1_000_000 })).toMatchObject({
    problem: expect.stringMatching(/^env\.X: the expressions need too much computation/),
  });
});

test('a result that doubles is refused for its size before it is built', () => {
  expect(evaluateRequest(requestFor(worstExpressions['a result that doubles']!))).toMatchObject({
    problem: expect.stringContaining('the value is larger than 2 MiB'),
  });
});

describe('the evaluation process', () => {
  const args = ['controllers/workflows/workflow/expressions/main.ts'];

  test('fails only the request that exhausts its memory', async () => {
    const evaluate = evaluationProcess(['--max-old-space-size=64', ...args]);
    const hungry = 'parameters.l.map(a, parameters.l.map(b, parameters.l.map(c, [{}, {}, [], []]))).size()';
    const results = await Promise.all([hungry, 'parameters.l[1]'].map((one) => evaluate(requestFor(one))));
    expect(results).toMatchObject([{ problem: expect.stringContaining('MiB of memory') }, { rows: ['[2]'] }]);
  }, 60_000);

  test('that cannot start does not fail the step', async () => {
    const evaluate = evaluationProcess(['missing.js']);
    await expect(evaluate(requestFor('1'))).rejects.toThrow('the process that evaluates expressions ended');
  });
});

describe('the controller', () => {
  let wf: WorkflowCluster;
  let evaluate: Evaluator;
  beforeEach(async () => {
    // A smaller budget gives the same results in less time.
    evaluate = async (request) => evaluateRequest(request, { maxSteps: 500_000 });
    wf = await WorkflowCluster.start((request) => evaluate(request));
  });
  afterEach(() => wf.stop());

  const failure = async (): Promise<string | undefined> => {
    await wf.cluster.until(async () => (await wf.status()).phase === 'Failed');
    return (await wf.status()).conditions?.at(-1)?.message;
  };

  test.each([
    ['a slow variable for each item', 'item 0: env.X: the expressions need too much computation'],
    ['many slow variables', 'env.V0: the expressions need too much computation'],
    ['slow outputs', 'outputs.V0: the expressions need too much computation'],
    ['outputs that double', 'outputs.all: the expressions need too much computation'],
    ['items that double', 'forEach: the expressions need too much computation'],
    ['many items with a large template', 'the tasks of 100000 items would have'],
    ['large variables in many containers', 'to its 50 containers'],
  ])('fails a workflow with %s', async (name, message) => {
    await wf.create(worstToRun[name]!());
    expect(await failure()).toContain(message);
    expect(await wf.jobs()).toEqual([]);
  });

  test('stops evaluating expensive expressions when the workflow has used its budget, and runs its exit handlers', async () => {
    let calls = 0;
    evaluate = async () => ({ rows: ['[false]'], cost: 30_000_000 + calls++ });
    const steps = Array.from({ length: 25 }, (_, at) => ({ name: `s${at}`, if: '"a".matches("b")', job }));
    await wf.create({ steps, onExit: [{ name: 'exit', env: { PHASE: 'workflow.phase' }, job }] });
    expect(calls).toBe(20);
    expect((await wf.status()).steps?.[20]?.message).toContain("used up the workflow's budget");
    expect(await wf.variables('exit')).toEqual({ PHASE: 'Failed' });
  });

  test('keeps one worker waiting for a namespace, and starts the steps of others meanwhile', async () => {
    const { promise: released, resolve: release } = deferred();
    let calls = 0;
    evaluate = async () => {
      calls++;
      await released;
      return { rows: ['[true]'], cost: 0 };
    };
    const create = (inside: string, name: string, spec: object) =>
      wf.client.create(Workflow, { metadata: { namespace: inside, name }, spec: spec as never });
    await wf.client.create(Namespace, { metadata: { name: 'busy' } });
    for (let at = 0; at < 10; at++)
      await create('busy', `slow-${at}`, withExpression(worstExpressions['nested loops']!));
    await create(namespace, 'wf', withExpression('parameters.l[0]'));
    await wf.cluster.until(async () => (await wf.jobs()).length === 1);
    expect(calls).toBe(1);
    release();
    await wf.cluster.until(
      async () => (await wf.client.list(Job, { namespace: 'busy' })).items.length === 10,
    );
  });

  test('starts a fan-out of 100,000 items with ordinary expressions', async () => {
    evaluate = async (request) => evaluateRequest(request);
    await wf.create(largeFanOut(100_000));
    const { spec } = await wf.activeJob('s0');
    expect(spec.completions).toBe(100_000);
    const name = spec.indexEnv?.configMapNames.at(-1) ?? '';
    const { data } = await wf.client.get(ConfigMap, { namespace, name });
    expect(JSON.parse(data?.['99999'] ?? '')).toEqual({
      ID: '100000',
      FILE: '/data/part-100000/99999.csv',
      OF: '100000',
    });
  }, 60_000);

  test('limits the size of the sub-workflows of a run with their jobs', async () => {
    const shared = { template: { spec: { containers: [{ name: 'main', command: ['x'.repeat(100_000)] }] } } };
    const unused = Array.from({ length: 700 }, (_, at) => ({
      name: `s${at}`,
      after: ['a'],
      jobTemplate: 'j',
    }));
    await wf.addTemplate('wide', {
      jobTemplates: [{ name: 'j', job: shared }],
      steps: [{ name: 'a', approval: {} }, ...unused],
    });
    const steps = ['a', 'b', 'c'].map((name) => ({
      name,
      after: name === 'c' ? ['gate'] : [],
      workflow: { template: 'wide' },
    }));
    await wf.create({ steps: [{ name: 'gate', job }, ...steps] });
    await wf.complete('gate');
    expect(await wf.summary()).toBe('Running: gate Complete, a Running, b Running, c Failed/RecursionLimit');
  });

  test.each(Object.entries(worstToValidate))(
    'a dry run with %s is answered',
    async (_name, { isValid, spec }) => {
      const draft = { metadata: { namespace, name: 'wf' }, spec: spec() as never };
      const answer = await wf.client.create(Workflow, draft, { dryRun: true }).catch((error) => error);
      expect(answer.reason ?? answer.kind).toBe(isValid ? 'Workflow' : 'Invalid');
    },
    60_000,
  );
});

function deferred(): { promise: Promise<void>; resolve: () => void } {
  let resolve = (): void => {};
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}
