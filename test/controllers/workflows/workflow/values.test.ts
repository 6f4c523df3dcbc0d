// @module-tag ci
/** Tests that a value passes through a workflow unchanged, or is refused with a message. */
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Backfill, CronWorkflow, Workflow, WorkflowTemplate } from '../../../../api/kinds/resources.ts';
import { checkOutputs } from '../../../../api/kinds/tasks/output-values.ts';
import type { ValueType } from '../../../../api/kinds/workflows/values.ts';
import { backfillController } from '../../../../controllers/workflows/backfill/reconcile.ts';
import { evaluateRequest } from '../../../../controllers/workflows/workflow/expressions/evaluation.ts';
import { workflowController } from '../../../../controllers/workflows/workflow/reconcile.ts';
import { jobController } from '../../../../controllers/workloads/job/reconcile.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { submitWorkflow } from '../../../../operations/workflows/submit.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const namespace = 'default';
const oddTexts = [
  '',
  '007',
  '1.0',
  '1e21',
  'null',
  '[1]',
  '"a"',
  '$(X)',
  '$$',
  '$$(X)',
  'a\n\n',
  'a\r\nb',
  '\uFEFFa',
  '😀',
];
const texts = fc.oneof(fc.constantFrom(...oddTexts), fc.string({ unit: 'binary', maxLength: 5 }));
const numbers = fc.oneof(fc.constantFrom(0.1, 1, 1e-7, 5e-324, 2 ** 53 - 1, 1 - 2 ** 53), fc.integer());
const keys = fc.oneof(
  fc.constantFrom('constructor', 'prototype', 'toJSON', 'toString', '1', '', '$patch'),
  texts,
);
const { value: values } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(texts, numbers, fc.boolean(), fc.constant(null)),
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(keys, tie('value'), { maxKeys: 3, noNullPrototype: true }),
  ),
}));

const typeOf = (value: unknown): ValueType => (Array.isArray(value) ? 'list' : (typeof value as ValueType));

/** Returns the value of an expression as JSON, or the problem. `json` is the parameter `p`. */
function evaluate(source: string, json = '0', forEach?: string): string {
  const parameters = [{ name: 'p', type: 'list', json }] as const;
  const result = evaluateRequest({
    expressions: [{ field: 'x', source }],
    forEach,
    parameters,
    steps: [],
    workflow: {},
  });
  return 'rows' in result ? result.rows.map((row) => row.slice(1, -1)).join(' ') : result.problem;
}

test('an expression returns any JSON value unchanged, also as an item and in a literal', async () => {
  await fc.assert(
    fc.property(fc.oneof(values, fc.jsonValue()), (value) => {
      const json = JSON.stringify([value]);
      expect(JSON.parse(evaluate('parameters.p', json))).toEqual(JSON.parse(json));
      expect(JSON.parse(evaluate('{"a": item}.a', json, 'parameters.p'))).toEqual(JSON.parse(json)[0]);
    }),
    { numRuns: 300 },
  );
});

test.each([
  ['{"__proto__": 1, "constructor": 2, "prototype": 3}', '{"__proto__":1,"constructor":2,"prototype":3}'],
  ['{1: "a", true: "b"}', '{"1":"a","true":"b"}'],
  ['{dyn(1): "a", dyn("1"): "b"}', 'may not have the key 1 with two types'],
  ['{dyn([1]): "a"}', 'the key of a map must be'],
  ['9007199254740993', 'is too large; convert it with string()'],
  ['string(9007199254740993)', '"9007199254740993"'],
  ['18446744073709551615u', 'is too large'],
  ['1.0 / 0.0', 'is not a finite number'],
  ['b"\\xff"', 'cannot be written as JSON'],
  ['duration("1s")', 'cannot be written as JSON'],
  ['timestamp("2030-01-02T03:04:05.678Z")', '"2030-01-02T03:04:05.678Z"'],
])('%s gives %s', (source, result) => {
  expect(evaluate(source)).toContain(result);
});

test('a whole number among the items stays a double', () => {
  expect(evaluate('item / 2.0', '0', '[0.5, 1.0]')).toBe('0.25 0.5');
});

test.each([
  ['list', '[9007199254740993]', 'out of range, 9007199254740993'],
  ['number', '123456789012345678901', 'out of range'],
  ['object', '{"a": 1e-400}', 'out of range, 1e-400'],
  ['integer', '1.00000000000000000001', 'must be an integer'],
  ['integer', '007', 'not valid JSON'],
  ['integer', '1.50e1', '"15"'],
  ['number', '1e21', '"1e+21"'],
  ['list', '["9007199254740993", "\\"1e-400"]', '"texts"'],
] as const)('the %s output %s gives %s', (type, content, result) => {
  expect(JSON.stringify(checkOutputs({ outputs: [{ name: 'o', type }] }, [{ content }]))).toContain(result);
});

describe('in a cluster', () => {
  let cluster: SimulatedCluster;
  let names = 0;
  const metadata = () => ({ namespace, name: `n${names++}` });
  /** The task writes its variable X to its output. */
  const echo = {
    outputs: [{ name: 'out', type: 'list' }],
    job: {
      template: {
        metadata: { annotations: { 'output.simulated.gantry.dev/out': '$(X)' } },
        spec: { containers: [{ name: 'main', command: ['true'] }] },
      },
    },
  };
  /** Passes a value through a variable, an output, an item, a sub-workflow and the outputs of two workflows. */
  const relay = (parameter: object): object => ({
    parameters: [{ name: 'p', ...parameter }],
    steps: [
      { name: 'first', env: { X: '[parameters.p]' }, ...echo },
      { name: 'each', after: ['first'], forEach: 'steps.first.outputs.out', env: { X: '[item]' }, ...echo },
      {
        name: 'call',
        after: ['each'],
        workflow: { template: 'same', arguments: { p: 'steps.each.outputs.out[0]' } },
      },
    ],
    outputs: { p: 'steps.call.outputs.p[0]' },
  });

  beforeAll(async () => {
    cluster = await SimulatedCluster.start();
    await cluster.runControllers([jobController(), workflowController(), backfillController]);
    const spec: object = {
      parameters: [{ name: 'p', type: 'list' }],
      steps: [{ name: 'a', if: 'false', approval: {} }],
      outputs: { p: 'parameters.p' },
    };
    await cluster.api.client.create(WorkflowTemplate, { metadata: { namespace, name: 'same' }, spec });
  });
  afterAll(() => cluster.stop());

  /** Returns the output `p`, or throws the message of the failure. */
  async function resultOf({ metadata: key }: Pick<Workflow, 'metadata'>): Promise<unknown> {
    const { status } = await cluster.api.until(async () => {
      const workflow = await cluster.api.client.get(Workflow, key);
      return workflow.status.completionTime === undefined ? undefined : workflow;
    });
    if (status.phase === 'Failed') throw new Error(status.conditions?.at(-1)?.message);
    return status.outputs?.['p'];
  }
  const run = async (spec: object) =>
    resultOf(await cluster.api.client.create(Workflow, { metadata: metadata(), spec: spec as never }));

  const sources: Record<string, (type: ValueType, p: unknown) => Promise<unknown>> = {
    'a default': (type, p) => run(relay({ type, default: p })),
    'an argument': (type, p) => run({ ...relay({ type }), arguments: { p } }),
    'the command line': async (type, p) => {
      const { client } = cluster.api;
      const template = await client.create(WorkflowTemplate, { metadata: metadata(), spec: relay({ type }) });
      return resultOf(
        await submitWorkflow(client, template, [`p=${type === 'string' ? p : JSON.stringify(p)}`]),
      );
    },
    'a backfill': async (type, p) => {
      const { client } = cluster.api;
      const key = metadata();
      const workflowSpec = { ...relay({ type }), arguments: { p } };
      await client.create(CronWorkflow, { metadata: key, spec: { schedule: '@daily', workflowSpec } });
      const time = '2020-01-01T00:00:00Z';
      await client.create(Backfill, {
        metadata: key,
        spec: { cronWorkflowName: key.name, from: time, to: time },
      });
      const labelSelector = `gantry.dev/backfill=${key.name}`;
      return resultOf(
        await cluster.api.until(
          async () => (await client.list(Workflow, { namespace, labelSelector })).items[0],
        ),
      );
    },
  };

  test.each(Object.entries(sources))(
    'a value from %s arrives unchanged',
    async (_name, pass) => {
      const examples: [unknown][] = [
        [''],
        [[...oddTexts, '\0', null, {}, []]],
        [{ a: null, b: {}, c: [], constructor: '' }],
      ];
      await fc.assert(
        fc.property(
          values.filter((value) => value !== null),
          async (value) => {
            expect(await pass(typeOf(value), value)).toStrictEqual(value);
          },
        ),
        { numRuns: 8, examples },
      );
    },
    120_000,
  );

  const refusal = (result: Promise<unknown>): Promise<unknown> => result.catch(messageOf);
  const withStep = (step: object) => ({ steps: [{ name: 'a', job: echo.job, ...step }] });
  const text = (kib: number): string => `["${'a'.repeat(1024)}"].map(x, [${Array(kib).fill('x')}].join())[0]`;

  test.each([
    [{ ...relay({ default: 'a' }), arguments: { p: null } }, 'must be a string'],
    [{ ...relay({ type: 'integer' }), arguments: { p: 2 ** 53 } }, 'beyond 2^53'],
    [withStep({ env: { X: '"a\\x00"' } }), 'contains a NUL character'],
    [withStep({ env: { X: '"😀".substring(1)' } }), 'unpaired UTF-16 surrogate'],
    [withStep({ forEach: '["😀"]', env: { X: 'item.substring(1)' } }), 'unpaired UTF-16 surrogate'],
    [withStep({ env: { X: `${text(127)} + "a"` } }), 'the limit is 130048'],
    [withStep({ forEach: '[1]', env: { X: text(100) } }), '100 KiB for one item'],
    [{ ...withStep({}), outputs: { p: text(64) } }, 'the limit is 65536'],
    [{ ...withStep({}), outputs: { p: '1e21' } }, 'outputs.p: the value contains 1e+21'],
    [
      { ...withStep({}), outputs: { p: '{"__proto__": 1}' } },
      'outputs.p: the value contains the key __proto__',
    ],
    [{ ...withStep({}), outputs: { p: `[1]${'.map(x, [x])'.repeat(70)}` } }, 'levels deep'],
    [{ steps: [{ name: 'a', workflow: { template: 'same', arguments: { p: '[1e21]' } } }] }, 'beyond 2^53'],
  ])('a value that cannot be kept is refused (%#)', async (spec, message) => {
    expect(await refusal(run(spec))).toContain(message);
  });

  test.each([
    ['list', '[9007199254740993]', 'the number 9007199254740993 is out of range'],
    ['integer', '1.00000000000000000001', 'expected an integer'],
    ['integer', '007', 'expected an integer'],
    ['object', '{"__proto__": 1}', 'is reserved'],
  ])('the %s argument %s is refused', async (type, given, message) => {
    const { client } = cluster.api;
    const template = await client.create(WorkflowTemplate, { metadata: metadata(), spec: relay({ type }) });
    await expect(async () => submitWorkflow(client, template, [`p=${given}`])).rejects.toThrow(message);
  });

  test('a variable of the largest size reaches the task whole', async () => {
    await run(withStep({ env: { X: text(127) } }));
    const { env } = [...cluster.created.values()].at(-1)!.spec.containers[0]!;
    expect(env?.find(({ name }) => name === 'X')?.value).toHaveLength(127 * 1024);
  });
});
