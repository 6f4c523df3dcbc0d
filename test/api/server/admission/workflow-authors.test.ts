/** Tests the guards that depend on who wrote or started a workflow, and on its namespace. */
import { generateKeyPairSync } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { workflowHealth } from '../../../../api/kinds/health/workloads.ts';
import {
  Backfill,
  CronWorkflow,
  ImagePolicy,
  Namespace,
  PriorityClass,
  RoleBinding,
  Workflow,
  WorkflowTemplate,
} from '../../../../api/kinds/resources.ts';
import { cronWorkflowDraft } from '../../../../api/kinds/workflows/cron-workflow-draft.ts';
import { actionPath } from '../../../../api/kinds/workflows/workflow-state.ts';
import type { Client } from '../../../../client/client.ts';
import { adminUser } from '../../../../cluster/testing/test-cluster.ts';
import {
  job,
  jobOf,
  namespace,
  WorkflowCluster,
} from '../../../controllers/workflows/workflow/workflow-cluster.ts';

let wf: WorkflowCluster;
const as = (name: string): Client =>
  wf.cluster.clientAs({ name, groups: ['editors', 'system:authenticated'] });
const key = (name: string) => ({ namespace, name });
const addTemplate = (client: Client, name: string, spec: object) =>
  client.create(WorkflowTemplate, { metadata: key(name), spec: spec as never });
const patchTemplate = (client: Client, name: string, body: Record<string, unknown>) =>
  client.patch(WorkflowTemplate, key(name), { type: 'merge', body });
const submit = (client: Client, spec: object) =>
  client.create(Workflow, { metadata: key('wf'), spec: spec as never });
const calling = (template: string) => ({ steps: [{ name: 'call', workflow: { template } }] });
const ordinary = { steps: [{ name: 'a', job }] };

beforeEach(async () => {
  wf = await WorkflowCluster.start();
  await wf.client.create(RoleBinding, {
    metadata: key('editors'),
    subjects: [{ kind: 'Group', name: 'editors' }],
    roleRef: { kind: 'ClusterRole', name: 'edit' },
  } as never);
});
afterEach(() => wf.stop());

const schedule = (client: Client, template: string) =>
  client.create(CronWorkflow, {
    metadata: key('cron'),
    spec: { schedule: '@daily', workflowSpec: { template } },
  });

/** Creates the run as the controllers of schedules and backfills do. */
function startScheduled(cron: CronWorkflow, labels: object = {}): Promise<Workflow> {
  const { metadata, spec } = cronWorkflowDraft(cron, 0);
  return wf.faulty.client.create(Workflow, {
    metadata: { ...metadata, name: 'wf', labels: { ...labels } },
    spec,
  });
}

describe.each([
  [{ priorityClassName: 'urgent' }, 'may not use PriorityClass "urgent"'],
  [{ queue: 'reserved' }, 'may not use queue "reserved"'],
])('a job with %j', (fields, refusal) => {
  const guarded = {
    jobTemplates: [{ name: 'j', job: { ...job, ...fields } }],
    steps: [{ name: 'a', jobTemplate: 'j' }],
  };
  beforeEach(async () => {
    const metadata = { name: 'urgent', annotations: { 'gantry.dev/require-use': 'true' } };
    await wf.client.create(PriorityClass, { metadata, value: 100_000 } as never);
  });

  test('cannot be called from the template of a user who may not use it', async () => {
    await addTemplate(wf.client, 'guarded', guarded);
    await addTemplate(wf.client, 'between', calling('guarded'));
    await addTemplate(as('alice'), 'nightly', ordinary);
    for (const name of ['guarded', 'between'])
      await expect(patchTemplate(as('alice'), 'nightly', { spec: calling(name) })).rejects.toThrow(refusal);
  });

  test.each([
    { steps: [{ name: 'a', jobTemplate: 'j', env: { BASH_ENV: '"/tmp/x"' } }] },
    { steps: [{ name: 'a', jobTemplate: 'j', forEach: '[1, 2]' }] },
    { parameters: [{ name: 'p', default: 'x' }] },
  ])('cannot be steered by that user with %j', async (spec) => {
    await addTemplate(wf.client, 'guarded', guarded);
    await addTemplate(wf.client, 'caller', calling('guarded'));
    await expect(patchTemplate(as('alice'), 'guarded', { spec })).rejects.toThrow(refusal);
    await expect(patchTemplate(as('alice'), 'caller', { spec: { parallelism: 2 } })).rejects.toThrow(refusal);
    const labelled = await patchTemplate(as('alice'), 'guarded', { metadata: { labels: { a: 'b' } } });
    expect(labelled.status?.author?.name).toBe(adminUser.name);
  });

  test("does not run for that user in an administrator's schedule if it appears after the call", async () => {
    const status = { author: adminUser };
    await as('alice').create(WorkflowTemplate, {
      metadata: key('nightly'),
      spec: calling('later'),
      status,
    } as never);
    await addTemplate(wf.client, 'later', guarded);
    const cron = await schedule(wf.client, 'nightly');
    await expect(startScheduled(cron)).rejects.toThrow(
      /may not use .* last changed workflowtemplate\/nightly/,
    );
    await patchTemplate(wf.client, 'nightly', { spec: { parallelism: 1 } });
    await startScheduled(cron);
  });
});

test('a run does not start once the schedule or backfill whose author it depends on is gone', async () => {
  await addTemplate(wf.client, 'nightly', ordinary);
  const cron = await schedule(as('alice'), 'nightly');
  await expect(startScheduled(cron, { 'gantry.dev/backfill': 'gone' })).rejects.toThrow(
    'Backfill "gone" no longer exists',
  );
  await wf.client.delete(CronWorkflow, key('cron'));
  await expect(startScheduled(cron)).rejects.toThrow('CronWorkflow "cron" no longer exists');
});

describe('an approval with preventSelfApproval', () => {
  const gated = (more: object = {}) => ({
    steps: [{ name: 'gate', approval: { preventSelfApproval: true, ...more } }],
  });
  const decide = async (user: string, decision = 'Approved', name = 'wf') => {
    await wf.settle();
    return as(user).raw(actionPath(key(name), 'approval'), {
      method: 'POST',
      body: { step: 'gate', decision },
    });
  };

  test('may be rejected, but not approved, by those who started or retried the run', async () => {
    await submit(as('alice'), gated());
    await expect(decide('alice')).rejects.toThrow('is an author of the run');
    await decide('alice', 'Rejected');
    await wf.settle();
    await wf.act('retry', {}, as('bob'));
    for (const user of ['alice', 'bob'])
      await expect(decide(user)).rejects.toThrow('is an author of the run');
    await decide('carol');
    await wf.settle();
    expect((await wf.status()).phase).toBe('Complete');
  });

  test('counts the authors of templates, schedules and backfills, also in a sub-workflow', async () => {
    await addTemplate(as('alice'), 'gated', gated());
    await addTemplate(as('bob'), 'outer', calling('gated'));
    const cron = await schedule(as('carol'), 'outer');
    const range = { cronWorkflowName: 'cron', from: '2020-01-01T00:00:00Z', to: '2020-01-01T00:00:00Z' };
    await as('dave').create(Backfill, { metadata: key('fill'), spec: range });
    await startScheduled(cron, { 'gantry.dev/backfill': 'fill' });
    await wf.settle();
    const child = (await wf.client.list(Workflow, { namespace })).items.find(({ status }) => status.depth)!
      .metadata.name;
    for (const user of ['alice', 'bob', 'carol', 'dave'])
      await expect(decide(user, 'Approved', child)).rejects.toThrow('is an author of the run');
    await decide('erin', 'Rejected', child);
    await wf.settle();
    await wf.act('retry', {}, as('erin'));
    await expect(decide('erin', 'Approved', child)).rejects.toThrow('is an author of the run');
    await decide('frank', 'Approved', child);
  });

  test('needs a service account to be named, and keeps its authors', async () => {
    const bot = 'system:serviceaccount:default:bot';
    await submit(as('alice'), gated({ users: [bot], groups: ['editors'] }));
    await expect(decide('system:serviceaccount:default:default')).rejects.toThrow('is a service account');
    const forged = { type: 'merge', body: { status: { authors: [] } } } as const;
    await expect(wf.client.patch(Workflow, key('wf'), forged, { subresource: 'status' })).rejects.toThrow(
      'cannot be removed',
    );
    await decide(bot);
  });
});

describe('the containers that handle artifacts', () => {
  const withImage = jobOf({ image: 'busybox' });
  const writer = { name: 'w', artifacts: { outputs: [{ name: 'o', path: '/o' }] }, job: withImage };
  const reader = {
    name: 'r',
    after: ['w'],
    artifacts: { inputs: [{ step: 'w', name: 'o', path: '/i' }] },
    job: withImage,
  };
  const artifactStore = { claimName: 'art' };
  const forbidImageless = () =>
    wf.client.patch(
      Namespace,
      { name: namespace },
      { type: 'merge', body: { metadata: { labels: { 'gantry.dev/imageless-tasks': 'forbid' } } } },
    );

  test.each([
    { artifactStore, steps: [writer, reader] },
    { artifactStore, steps: [{ ...writer, cache: { ttlSeconds: 1 } }] },
    { artifactStore: { ...artifactStore, reclaimPolicy: 'Delete' }, steps: [writer] },
    { artifactStore: { s3: { url: 'https://s3.example.com/b', secretName: 's' } }, steps: [writer] },
  ])('need an image where the namespace requires one (%#)', async (spec) => {
    await addTemplate(wf.client, 'older', spec);
    await forbidImageless();
    for (const write of [
      () => submit(wf.client, spec),
      () => addTemplate(wf.client, 't', spec),
      () => submit(wf.client, calling('older')),
    ])
      await expect(write()).rejects.toThrow('spec.artifactStore.image: is required');
    await wf.create({ ...spec, artifactStore: { ...spec.artifactStore, image: 'busybox' } });
    expect(await wf.jobs()).toHaveLength(1);
  });

  test('are checked against image policies', async () => {
    const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const spec = { images: ['**'], publicKeys: [publicKey.export({ type: 'spki', format: 'pem' })] };
    await wf.client.create(ImagePolicy, { metadata: { name: 'signed' }, spec } as never);
    const placeholder = jobOf({ image: 'SET LATER' });
    const steps = [writer, reader].map((step) => ({ ...step, job: placeholder }));
    await expect(submit(wf.client, { artifactStore, steps })).rejects.toThrow(
      /spec.artifactStore.image: .* does not satisfy ImagePolicy/,
    );
  });

  test('make a workflow Degraded if they are refused later', async () => {
    await wf.create({
      artifactStore,
      steps: [
        { name: 'first', job: withImage },
        { ...writer, after: ['first'], cache: { ttlSeconds: 1 } },
      ],
    });
    await forbidImageless();
    await wf.complete('first');
    expect(workflowHealth(await wf.client.get(Workflow, key('wf')), {} as never)).toMatchObject({
      state: 'Degraded',
      message: expect.stringContaining('step w cannot start'),
    });
  });
});
