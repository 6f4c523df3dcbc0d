/** Jobs and CronJobs of batch/v1 are filled in and refused as kube-apiserver 1.34 does it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BatchCronJob, BatchJob } from '../../../../api/kinds/resources.ts';
import type { ApiError } from '../../../../api/meta/api-error.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await testCluster();
});
afterAll(() => cluster.stop());

const key = { namespace: 'default', name: 'a' };
const podSpec = { restartPolicy: 'Never', containers: [{ name: 'main', image: 'busybox' }] };
const write = (spec: object, name = 'a'): Promise<BatchJob> => {
  const draft = { metadata: { ...key, name }, spec: { template: { spec: podSpec }, ...spec } as never };
  return cluster.client.create(BatchJob, draft);
};

/** `field: message` of each cause; empty when it was taken. */
async function problems(work: Promise<unknown>): Promise<string[]> {
  try {
    await work;
    return [];
  } catch (error) {
    const { details } = error as ApiError;
    return (details.causes ?? []).map(({ field, message }) => `${field}: ${message}`);
  }
}

const indexed = { completionMode: 'Indexed', completions: 2 };
const rules = (...given: object[]) => ({ podFailurePolicy: { rules: given } });
const onFailure = { template: { spec: { ...podSpec, restartPolicy: 'OnFailure' } } };

describe('a Job is refused for', () => {
  it.each<[string, object, string[]]>([
    [
      'no restart policy',
      { template: { spec: { containers: podSpec.containers } } },
      ['spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"'],
    ],
    [
      'a selector of its own',
      { selector: { matchLabels: { a: 'b' } } },
      [
        'spec.selector: Invalid value: may only be set if manualSelector is true; otherwise the server generates it',
      ],
    ],
    ['no selector, if it has to have one', { manualSelector: true }, ['spec.selector: Required value']],
    [
      'limits that need indexes',
      { backoffLimitPerIndex: 1 },
      ['spec.backoffLimitPerIndex: Invalid value: 1: requires indexed completion mode'],
    ],
    [
      'maxFailedIndexes alone',
      { ...indexed, maxFailedIndexes: 1 },
      ['spec.backoffLimitPerIndex: Required value: when maxFailedIndexes is specified'],
    ],
    [
      'more failed indexes than there are',
      { ...indexed, backoffLimitPerIndex: 1, maxFailedIndexes: 3 },
      ['spec.maxFailedIndexes: Invalid value: 3: must be less than or equal to completions'],
    ],
    [
      'indexes without a number of them',
      { completionMode: 'Indexed', parallelism: 2 },
      ['spec.completions: Required value: when completion mode is Indexed'],
    ],
    [
      'indexes that there are not',
      {
        ...indexed,
        successPolicy: { rules: [{ succeededIndexes: '0-5' }, { succeededIndexes: '1,0' }, {}] },
      },
      [
        'spec.successPolicy.rules[0].succeededIndexes: Invalid value: "0-5": index 5 is out of range; the highest index is 1',
        'spec.successPolicy.rules[1].succeededIndexes: Invalid value: "1,0": must list indexes in ascending order, without overlaps or duplicates',
        'spec.successPolicy.rules[2]: Required value: at least one of succeededCount or succeededIndexes must be specified',
      ],
    ],
    [
      'rules that say nothing, or too much',
      rules(
        { action: 'Ignore' },
        { action: 'FailIndex', onExitCodes: { operator: 'In', values: [0] } },
        { action: 'Count', onExitCodes: { containerName: 'x', operator: 'NotIn', values: [2, 1] } },
      ),
      [
        'spec.podFailurePolicy.rules[0]: Invalid value: must specify exactly one of onExitCodes and onPodConditions',
        'spec.podFailurePolicy.rules[1].action: Invalid value: "FailIndex": requires the backoffLimitPerIndex to be set',
        'spec.podFailurePolicy.rules[1].onExitCodes.values[0]: Invalid value: 0: must not be 0 for the In operator',
        'spec.podFailurePolicy.rules[2].onExitCodes.containerName: Invalid value: "x": must be one of the container or initContainer names in the pod template',
        'spec.podFailurePolicy.rules[2].onExitCodes.values: Invalid value: must be in ascending order and must not contain duplicates',
      ],
    ],
    [
      'rules for pods that are started again in place',
      { ...rules(), ...onFailure },
      [
        'spec.template.spec.restartPolicy: Invalid value: "OnFailure": only "Never" is supported when podFailurePolicy is specified',
      ],
    ],
    [
      'a manager without a domain',
      { managedBy: 'x' },
      ['spec.managedBy: Invalid value: "x": must be a domain-prefixed path (such as "acme.io/foo")'],
    ],
  ])('%s', async (_what, spec, wanted) => {
    expect(await problems(write(spec))).toEqual(wanted);
  });

  it('a name that is no value of a label', async () => {
    expect(await problems(write({}, 'a'.repeat(64)))).toEqual([
      expect.stringContaining('metadata.name: Invalid value'),
    ]);
  });
});

it('what a Job does not say is filled in, and what was written once more changes nothing', async () => {
  const job = await write({}, 'bare');
  const { template: _template, selector: _selector, ...spec } = job.spec;
  expect(spec).toEqual({
    backoffLimit: 6,
    completionMode: 'NonIndexed',
    completions: 1,
    manualSelector: false,
    parallelism: 1,
    podReplacementPolicy: 'TerminatingOrFailed',
    suspend: false,
  });
  expect(job.metadata.labels).toMatchObject({ 'job-name': 'bare', 'controller-uid': job.metadata.uid });
  const again = {
    ...job,
    metadata: { ...key, name: 'bare' },
    spec: { template: { spec: podSpec } } as never,
  };
  expect((await cluster.client.update(BatchJob, again)).metadata.generation).toBe(1);
});

it('of a Job that is there, only what says how it is run may change', async () => {
  await write({ ...indexed, parallelism: 2 }, 'there');
  const patch = (spec: object) =>
    cluster.client.patch(BatchJob, { ...key, name: 'there' }, { type: 'merge', body: { spec } });
  const fixed = { completions: 5, backoffLimitPerIndex: 1, template: { metadata: { labels: { a: 'b' } } } };
  expect(await problems(patch(fixed))).toEqual([
    'spec.backoffLimitPerIndex: Invalid value: 1: field is immutable',
    'spec.completions: Invalid value: 5: field is immutable',
    'spec.template: Invalid value: field is immutable',
  ]);
  expect(await problems(patch({ completions: 5, parallelism: 5, backoffLimit: 1, suspend: true }))).toEqual(
    [],
  );
});

it('a CronJob is refused for its schedule, its time zone and its template', async () => {
  const spec = {
    schedule: 'x',
    timeZone: 'Nowhere/Town',
    jobTemplate: { spec: { manualSelector: true, template: { spec: { containers: podSpec.containers } } } },
  } as never;
  expect(
    (await problems(cluster.client.create(BatchCronJob, { metadata: { ...key }, spec }))).map(
      (problem) => problem.split(': ')[0],
    ),
  ).toEqual([
    'spec.schedule',
    'spec.timeZone',
    'spec.jobTemplate.spec.template.spec.restartPolicy',
    'spec.jobTemplate.spec.selector',
  ]);
});
