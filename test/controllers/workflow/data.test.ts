/** Tests outputs, fan-out, artifacts and the step cache with the job and workflow controllers and a simulated node. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ConfigMap, Job, Namespace, type Task, Workflow } from '../../../api/kinds/resources.ts';
import { actionPath } from '../../../api/kinds/workflows/workflow-state.ts';
import { FaultyClient } from '../../../client/testing/index.ts';
import { jobController } from '../../../controllers/job/reconcile.ts';
import { stepCacheController } from '../../../controllers/workflow/data/step-cache.ts';
import { workflowController } from '../../../controllers/workflow/reconcile.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const namespace = 'default';
const controllers = () => [jobController(), workflowController(), stepCacheController];
let cluster: SimulatedCluster;

beforeEach(async () => {
  cluster = await SimulatedCluster.start();
  await cluster.runControllers(controllers());
});
afterEach(() => cluster.stop());

function job(output = '', more: object = {}) {
  const metadata = { annotations: { 'output.simulated.gantry.dev/out': output } };
  return { template: { metadata, spec: { containers: [{ name: 'main', command: ['true'] }] } }, ...more };
}

/** A step that produces the list, and a fan-out that returns each item with its index. */
function pipeline(items: unknown[], { split = {}, work = {}, workJob = {} } = {}) {
  return {
    outputs: { all: 'steps.work.outputs.out' },
    steps: [
      {
        name: 'split',
        outputs: [{ name: 'out', type: 'list' }],
        job: job(JSON.stringify(items).replaceAll('$', '$$$$')),
        ...split,
      },
      {
        name: 'work',
        after: ['split'],
        forEach: 'steps.split.outputs.out',
        env: { ITEM: 'item', AT: 'index' },
        outputs: [{ name: 'out' }],
        job: job('$(AT):$(ITEM)', workJob),
        ...work,
      },
    ],
  };
}

const create = (spec: object, name = 'wf', inside = namespace): Promise<Workflow> =>
  cluster.api.client.create(Workflow, { metadata: { namespace: inside, name }, spec: spec as never });

async function ended(name = 'wf', inside = namespace): Promise<Workflow['status']> {
  const status = async () => (await cluster.api.client.get(Workflow, { namespace: inside, name })).status;
  await cluster.api.until(async () => /Complete|Failed/.test((await status()).phase ?? ''), {
    limitMs: 60_000,
  });
  return status();
}

async function run(spec: object, name = 'wf', inside = namespace): Promise<Workflow['status']> {
  await create(spec, name, inside);
  return ended(name, inside);
}

async function retry(request: object = {}): Promise<Workflow['status']> {
  cluster.created.clear();
  await cluster.api.client.raw(actionPath({ namespace, name: 'wf' }, 'retry'), {
    method: 'POST',
    body: request,
  });
  return ended();
}

const isOf = (step: string) => (task: Task) => task.spec.job?.includes(`-${step}`) === true;
const tasksOf = (step: string): Task[] => [...cluster.created.values()].filter(isOf(step));
const indexesOf = (step: string) =>
  tasksOf(step)
    .map(({ spec }) => spec.index)
    .sort();

describe('a fan-out', () => {
  test('passes each item as text, and gathers the outputs in order', async () => {
    const status = await run(pipeline(['$(AT) "a"\nb', 7, { a: [null] }], { workJob: { parallelism: 2 } }));
    expect(status.outputs).toEqual({ all: ['0:$(AT) "a"\nb', '1:7', '2:{"a":[null]}'] });
    const made = await cluster.api.client.get(Job, { namespace, name: 'wf-work' });
    expect(made.spec).toMatchObject({ completions: 3, parallelism: 2 });
  });

  test('over an empty list completes without a job', async () => {
    expect(await run(pipeline([]))).toMatchObject({ phase: 'Complete', outputs: { all: [] } });
    expect(tasksOf('work')).toEqual([]);
  });

  test.each([
    [{ forEach: 'steps.split.outputs.out[0]' }, 'forEach must yield a list'],
    [{ env: { ITEM: 'item.missing' } }, 'item 0'],
  ])('with %j fails with a clear message', async (work, message) => {
    const { steps } = await run(pipeline([{}], { work }));
    expect(steps?.[1]).toMatchObject({ phase: 'Failed', message: expect.stringContaining(message) });
  });

  test('repeats only the failed items, over several retries', async () => {
    const failing = (indexes: number[]) => (task: Task) =>
      isOf('work')(task) && indexes.includes(task.spec.index!);
    cluster.fails = failing([1, 3]);
    const spec = pipeline(['a', 'b', 'c', 'd'], { workJob: { backoffLimitPerIndex: 0 } });
    expect((await run(spec)).phase).toBe('Failed');
    cluster.fails = failing([3]);
    expect((await retry()).phase).toBe('Failed');
    expect(indexesOf('work')).toEqual([1, 3]);
    cluster.fails = () => false;
    expect((await retry()).outputs).toEqual({ all: ['0:a', '1:b', '2:c', '3:d'] });
    expect([indexesOf('split'), indexesOf('work')]).toEqual([[], [3]]);
  });

  test.each(['work', 'split'])('repeats all items in a retry from %s', async (from) => {
    cluster.fails = (task) => isOf('work')(task) && task.spec.index === 1;
    await run(pipeline(['a', 'b'], { workJob: { backoffLimitPerIndex: 0 } }));
    cluster.fails = () => false;
    expect((await retry({ from })).phase).toBe('Complete');
    expect(indexesOf('work')).toEqual([0, 1]);
  });

  test.each([1, 2, 3, 4, 5, 6])(
    'runs each item once if the controllers crash after ConfigMap %i',
    async (nth) => {
      const faulty = new FaultyClient(cluster.controllersClient);
      faulty.inject({ verb: 'create', kind: 'ConfigMap', nth, fault: 'crashAfter' });
      await cluster.runControllers(controllers(), faulty.client);
      await create(pipeline(['a', 'b'], { work: { cache: { ttlSeconds: 600 } } }));
      await cluster.api.until(() => faulty.crashed);
      await cluster.runControllers(controllers());
      expect((await ended()).outputs).toEqual({ all: ['0:a', '1:b'] });
      expect(cluster.created.size).toBe(3);
    },
  );
});

test('an invalid output fails the step, and names the output', async () => {
  const { steps } = await run(pipeline([], { split: { job: job('a, b') } }));
  expect(steps?.[0]).toMatchObject({
    reason: 'InvalidOutput',
    message: expect.stringContaining('output "out" must be a JSON list, but is not valid JSON'),
  });
});

test("outputs outlive their step's job and a restart of the controllers", async () => {
  await run(pipeline(['a']));
  await cluster.api.client.delete(Job, { namespace, name: 'wf-split' });
  const { items } = await cluster.api.client.list(ConfigMap, {
    namespace,
    labelSelector: 'gantry.dev/outputs-of',
  });
  for (const { metadata } of items) await cluster.api.client.delete(ConfigMap, metadata);
  await cluster.runControllers(controllers());
  expect((await retry({ from: 'work' })).outputs).toEqual({ all: ['0:a'] });
});

test('only the leader of a distributed job has outputs', async () => {
  const members = job('$(GANTRY_TASK_INDEX)', { completions: 2, distributed: {} });
  const steps = [{ name: 'train', outputs: [{ name: 'out' }], job: members }];
  await create({ steps });
  await cluster.api.until(() => cluster.created.size === 2);
  expect(
    tasksOf('train')
      .filter(({ spec }) => spec.outputs)
      .map(({ spec }) => spec.index),
  ).toEqual([0]);
});

describe('the cache', () => {
  const cached = (items: unknown[], ttlSeconds = 600) => pipeline(items, { work: { cache: { ttlSeconds } } });
  const isHit = async (...args: Parameters<typeof run>) => (await run(...args)).steps?.[1]?.cached === true;
  const entries = async () =>
    (await cluster.api.client.list(ConfigMap, { namespace, labelSelector: 'gantry.dev/step-cache' })).items;

  test('serves a step with the same inputs, also a large result of a deleted workflow', async () => {
    const work = { cache: { ttlSeconds: 600 }, job: job('x'.repeat(90_000)) };
    const spec = pipeline(['a', 'b', 'c', 'd'], { work });
    const outputs = { sizes: 'steps.work.outputs.out.map(text, size(text))' };
    await run({ ...spec, outputs });
    await cluster.api.client.delete(Workflow, { namespace, name: 'wf' });
    const status = await run({ ...spec, outputs }, 'second');
    expect(status).toMatchObject({
      steps: [{}, { cached: true }],
      outputs: { sizes: Array(4).fill(90_000) },
    });
    expect(tasksOf('work')).toHaveLength(4);
  });

  test('misses for other items, another job, another namespace, a shorter TTL and a retry', async () => {
    await run(cached(['a']));
    await cluster.api.client.create(Namespace, { metadata: { name: 'other' } });
    expect(await isHit(cached(['b']), 'items')).toBe(false);
    const otherJob = pipeline(['a'], { work: { cache: { ttlSeconds: 600 }, job: job('x') } });
    expect(await isHit(otherJob, 'job')).toBe(false);
    expect(await isHit(cached(['a']), 'wf', 'other')).toBe(false);
    expect(await isHit(cached(['a']), 'same')).toBe(true);
    await cluster.api.clock.advance(10_000);
    expect(await isHit(cached(['a'], 5), 'short')).toBe(false);
    await retry({ from: 'work' });
    expect(tasksOf('work')).toHaveLength(1);
  });

  test('holds no failed step, and deletes an entry when it expires', async () => {
    cluster.fails = isOf('work');
    await run(
      pipeline(['a'], { work: { cache: { ttlSeconds: 60 } }, workJob: { backoffLimit: 0 } }),
      'failed',
    );
    expect(await entries()).toEqual([]);
    cluster.fails = () => false;
    await run(cached(['a'], 60));
    expect(await entries()).toHaveLength(1);
    await cluster.api.clock.advance(61_000);
    await cluster.api.until(async () => (await entries()).length === 0);
  });
});

describe('artifacts', () => {
  const artifactStore = { s3: { url: 'https://s3.example.com/bucket', secretName: 'bucket' } };
  const work = { artifacts: { outputs: [{ name: 'model', path: '/model' }] } };
  function withReader(input: object, options: Parameters<typeof pipeline>[1] = { work }) {
    const { steps } = pipeline(['a', 'b'], options);
    const inputs = [{ step: 'work', name: 'model', path: '/in', ...input }];
    return {
      artifactStore,
      steps: [...steps, { name: 'read', after: ['work'], artifacts: { inputs }, job: job() }],
    };
  }

  test('come from the attempt that succeeded', async () => {
    cluster.fails = (task) => isOf('work')(task) && task.spec.attempt === 0;
    await run(withReader({ index: '1' }));
    const winner = tasksOf('work').find(({ spec }) => spec.index === 1 && spec.attempt === 1);
    const source = tasksOf('read')[0]?.spec.containers[0]?.env?.find(
      ({ name }) => name === 'GANTRY_ARTIFACT_0',
    );
    expect(source?.value).toMatch(
      new RegExp(`^default/wf-\\w{8}/work/attempts/${winner?.metadata.uid}/model$`),
    );
  });

  test.each([
    [{ index: '2' }, { work }, 'index must be an integer from 0 to 1, but is 2'],
    [
      {},
      { work: { ...work, allowFailure: true, forEach: 'steps.split.outputs.out[0]' } },
      'step "work" did not complete',
    ],
  ])('fail the reader with a clear message: %j', async (input, options, message) => {
    const { steps } = await run(withReader(input, options));
    expect(steps?.[2]).toMatchObject({ phase: 'Failed', message: expect.stringContaining(message) });
  });

  test.each([
    [{ name: 'other' }, 'name'],
    [{ step: 'read' }, 'step'],
    [{ path: 'relative' }, 'path'],
    [{ index: 'item' }, 'index'],
  ])('with the input %j are refused', async (input, field) => {
    await expect(create(withReader(input))).rejects.toMatchObject({
      details: { causes: [{ field: `spec.steps[2].artifacts.inputs[0].${field}` }] },
    });
  });
});

test.each([
  [{ artifacts: { outputs: [{ name: 'a', path: '/a' }] } }, 'artifacts'],
  [{ forEach: 'steps.split.outputs.typo' }, 'forEach'],
  [{ job: job('', { completions: 2 }) }, 'job.completions'],
  [{ job: job('', { outputs: [] }) }, 'job.outputs'],
  [{ job: job('', { gang: { minMember: 1 } }) }, 'job.gang'],
])('a fan-out with %j is refused', async (work, field) => {
  await expect(create(pipeline([], { work }))).rejects.toMatchObject({
    details: { causes: [{ field: `spec.steps[1].${field}` }] },
  });
});
