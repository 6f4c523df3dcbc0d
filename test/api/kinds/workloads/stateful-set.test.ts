/** Tests the validation of StatefulSets, which reuses the well-known Kubernetes error messages. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Job, StatefulSet } from '../../../../api/kinds/resources.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { messageOf } from '../../../../lib/errors.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await testCluster();
  await create({});
});
afterAll(() => cluster.stop());

const key = { namespace: 'default', name: 'db' };
const container = { name: 'main', image: 'busybox' };
const template = { metadata: { labels: { app: 'db' } }, spec: { containers: [container] } };
const create = (spec: object, name = key.name): Promise<StatefulSet> =>
  cluster.client.create(StatefulSet, {
    metadata: { ...key, name },
    spec: { selector: { matchLabels: { app: 'db' } }, template, ...spec },
  } as never);
const refusal = (work: Promise<unknown>): Promise<string> => work.then(() => 'accepted', messageOf);

const mounting = (name: string) => ({
  ...template,
  spec: { containers: [{ ...container, volumeMounts: [{ name, mountPath: '/data' }] }] },
});
const claim = { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } } };

describe('a StatefulSet', () => {
  it.each([
    [{ selector: {} }, /spec\.selector: Invalid value: \{\}: empty selector is invalid for statefulset/],
    [{ selector: { matchLabels: { app: 'x' } } }, /`selector` does not match template `labels`/],
    [
      { template: mounting('nope') },
      /spec\.template\.spec\.containers\[0\]\.volumeMounts\[0\]\.name: .*nope/,
    ],
    [{ serviceName: 'Bad_Name' }, /spec\.serviceName: .*lower case/],
    [
      { updateStrategy: { type: 'OnDelete', rollingUpdate: { partition: 1 } } },
      /only allowed for updateStrategy/,
    ],
    [
      {
        volumeClaimTemplates: [
          { metadata: { name: 'data' }, spec: { ...claim.spec, resources: { requests: {} } } },
        ],
      },
      /spec\.volumeClaimTemplates\[0\]\.spec\.resources\.requests\.storage: Required value/,
    ],
  ])('with %j is rejected', async (spec, words) => {
    expect(await refusal(create(spec, 'other'))).toMatch(words);
  });

  it('may mount volumes by the names of its volumeClaimTemplates', async () => {
    const volumeClaimTemplates = [{ metadata: { name: 'data' }, ...claim }];
    expect(await refusal(create({ template: mounting('data'), volumeClaimTemplates }, 'mounts'))).toBe(
      'accepted',
    );
  });

  it('rejects changes to immutable fields', async () => {
    const change = (spec: object) =>
      cluster.client.patch(StatefulSet, key, { type: 'merge', body: { spec } });
    expect(await refusal(change({ serviceName: 'x' }))).toContain(
      "spec: Forbidden: updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', " +
        "'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden",
    );
    expect(await refusal(change({ replicas: 2, ordinals: { start: 1 }, minReadySeconds: 1 }))).toBe(
      'accepted',
    );
  });
});

describe('a Job with spec.identity', () => {
  const createJob = (spec: object) =>
    cluster.client.create(Job, {
      metadata: { namespace: 'default', generateName: 'job-' },
      spec: { type: 'Service', identity: {}, template: { spec: { containers: [container] } }, ...spec },
    } as never);

  it.each([
    [{ type: 'Batch' }, /spec\.identity: .*may not be set in a Batch job/],
    [{ update: { maxSurge: 1 } }, /spec\.update\.maxSurge: .*must be 0 when spec\.identity is set/],
    [{ identity: { name: 'a'.repeat(58) } }, /spec\.identity\.name: .*no more than 57/],
  ])('with %j is rejected', async (spec, words) => {
    expect(await refusal(createJob(spec))).toMatch(words);
  });

  it('can change the order of its identity, but not the name', async () => {
    const { metadata } = await createJob({});
    const change = (identity: unknown) =>
      cluster.client.patch(Job, metadata, { type: 'merge', body: { spec: { identity } } });
    expect(await refusal(change({ name: 'other' }))).toMatch(
      /spec\.identity: .*only firstIndex, order and claimRetention may be changed/,
    );
    expect(await refusal(change({ order: 'Parallel' }))).toBe('accepted');
  });
});
