// @module-tag ci
/** Tests `gantry apply --atomic --wait` with the real workload controllers. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  BatchCronJob,
  ConfigMap,
  CronJob,
  CronWorkflow,
  Deployment,
  Gateway,
  HorizontalPodAutoscaler,
  Job,
  LimitRange,
  PersistentVolumeClaim,
  type Resource,
  Secret,
  StatefulSet,
  TCPRoute,
} from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import { interceptClient } from '../../client/client-interceptor.ts';
import { onClock } from '../../cluster/testing/test-cluster.ts';
import { sleep } from '../../lib/clock.ts';
import { type AppliedObject, whyKept } from '../../operations/apply/decide-rollback.ts';
import { rollBack } from '../../operations/apply/rollback.ts';
import { ControlPlane } from '../controllers/control-plane.ts';
import { type CommandLine, commandLine, type RunOptions } from './command-line.ts';

let line: CommandLine;
let plane: ControlPlane;
let stopped: AbortController;
let agent: Promise<void>;

beforeEach(async () => {
  line = await commandLine();
  plane = ControlPlane.around(line.cluster);
  await plane.addNode('n1');
  plane.startControllers(undefined, {
    clock: line.cluster.clock,
    random: line.cluster.random,
    isChosen: (name) => /^(job|release|deployment|replica-?set|stateful-?set)$/.test(name),
  });
  stopped = new AbortController();
  agent = actAsAgent();
});
afterEach(async () => {
  stopped.abort();
  await onClock(line.cluster.clock, Promise.all([agent, plane.stopControllers()]));
  await line.stop();
});

async function actAsAgent(): Promise<void> {
  while (!stopped.signal.aborted) {
    for (const { metadata, spec, status } of await plane.tasks())
      if (status.phase === 'Pending' && spec.containers[0]!.image !== 'broken')
        await plane.report([metadata.name], 'Running');
    await sleep(line.cluster.clock, 1000, stopped.signal);
  }
}

const template = (app: string, image: string): string =>
  `template: {metadata: {labels: {app: ${app}}}, spec: {containers: [{name: main, image: ${image}, envFrom: [{configMapRef: {name: conf}}]}]}}`;
const workload = (kind: string, name: string, image: string, more = ''): string =>
  `---\n{apiVersion: apps/v1, kind: ${kind}, metadata: {name: ${name}}, spec: {selector: {matchLabels: {app: ${name}}}, ${template(name, image)}, ${more}}}\n`;
const release = (version: string, { api = version, web = version, update = '' } = {}): string => `
{apiVersion: v1, kind: ConfigMap, metadata: {name: conf}, data: {version: ${version}, ${version}: set}}
---
{apiVersion: gantry.dev/v1, kind: Job, metadata: {name: api}, spec: {type: Service, update: {follow: settings, ${update}}, ${template('api', api)}}}
${workload('Deployment', 'web', web)}`;

const key = (name: string) => ({ namespace: 'default', name });
const apply = (stdin: string, flags = '', options: RunOptions = {}) =>
  line.gantry(`apply -f - --atomic --wait --timeout 20s ${flags}`.trim(), { stdin, ...options });
const config = async () => (await plane.client.get(ConfigMap, key('conf'))).data;
const state = async () => [
  await config(),
  (await plane.client.get(Job, key('api'))).spec,
  (await plane.client.get(Deployment, key('web'))).spec,
];

function duringWait(act: () => unknown): RunOptions {
  let hasActed = false;
  return {
    onOut: () => {
      if (!hasActed) act();
      hasActed = true;
    },
  };
}
const editConfig = (data: object): RunOptions =>
  duringWait(() => plane.client.patch(ConfigMap, key('conf'), { type: 'merge', body: { data } }));

it.each(['', '--server-side'])(
  'a timeout reverts every object, and the next apply works (%s)',
  async (flags) => {
    expect(await apply(release('v1'), flags)).toMatchObject({ code: 0, err: '' });
    const before = await state();
    const { code, out, err } = await apply(release('v2', { web: 'broken' }), flags);
    expect([code, err]).toEqual([1, expect.stringContaining('The release failed and was rolled back.')]);
    expect(out.match(/ rolled back\n/g)).toHaveLength(3);
    expect(await state()).toEqual(before);
    expect(await apply(release('v3'), flags)).toMatchObject({ code: 0, err: '' });
    expect(await config()).toEqual({ version: 'v3', v3: 'set' });
  },
);

it('a job that reverts itself takes the others with it', async () => {
  const update = 'autoRevert: true, progressDeadlineSeconds: 8';
  await apply(release('v1', { update }));
  const before = await state();
  expect((await apply(release('v2', { api: 'broken', update }))).err).toMatch(
    /job\/api: was rolled back.*The release failed and was rolled back/s,
  );
  expect(await state()).toEqual(before);
});

it('a staged release that fails takes the others with it', async () => {
  const staged = (manifest: string): string =>
    manifest.replace(
      '{name: web}, spec: {',
      `{name: web, annotations: {gantry.dev/release: '{"steps": [{"replicas": 1}]}'}}, spec: {replicas: 2, progressDeadlineSeconds: 8, `,
    );
  await apply(staged(release('v1')));
  const before = await state();
  const { err } = await apply(staged(release('v2', { web: 'broken' })));
  expect(err).toMatch(/web: was rolled back.*The release failed and was rolled back/s);
  expect(await state()).toEqual(before);
});

it('a release that changes only a ConfigMap waits for the jobs that follow it', async () => {
  const images = { api: 'v1', web: 'v1' };
  await apply(release('v1'));
  expect(await apply(release('v2', images))).toMatchObject({ code: 0, err: '' });
  await onClock(line.cluster.clock, plane.stopControllers());
  expect((await apply(release('v2', images))).code).toBe(0);
  expect((await apply(release('v3', images))).err).toContain('to observe configmap/conf after 20 s');
  expect(await config()).toMatchObject({ version: 'v2' });
  expect((await apply(release('v4', images), '--no-rollback')).err).toContain('to observe configmap/conf');
});

it.each([
  ['Deployment', 'deployment.apps/web: 1 of 1 pods up to date, 1 available'],
  // A ReplicaSet has no progress reader of its own, so its health decides.
  ['ReplicaSet', 'replicaset.apps/web: Running: 1 of 1 tasks are ready'],
])('apply --wait without --atomic succeeds only once a %s is ready', async (kind, done) => {
  await apply(release('v1').split('---')[0]!);
  const wait = (stdin: string) => line.gantry('apply -f - --wait 20s', { stdin });
  expect(await wait(workload(kind, 'web', 'v1'))).toMatchObject({
    code: 0,
    out: expect.stringContaining(done),
  });
  expect(await wait(workload(kind, 'none', 'broken', 'replicas: 0'))).toMatchObject({ code: 0, err: '' });
  expect(await wait(workload(kind, 'bad', 'broken'))).toMatchObject({
    code: 1,
    err: expect.stringMatching(/^error: .*\/bad: .* after 20 s/),
  });
});

it('a Secret gets its earlier values back', async () => {
  const secret = (value: string): string =>
    `---\n{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: ${value}}}`;
  await apply(release('v1') + secret('old'));
  await apply(release('broken') + secret('new'));
  expect((await plane.client.get(Secret, key('login'))).data).toEqual({ password: btoa('old') });
});

it('schedules of every kind, routes and limits are reverted', async () => {
  const job = '{template: {spec: {restartPolicy: Never, containers: [{name: main, image: v1}]}}}';
  const objects = (n: number): [Resource<KubeObject>, string][] => [
    [CronJob, `{schedule: '0 ${n} * * *', jobTemplate: {spec: ${job}}}`],
    [BatchCronJob, `{schedule: '0 ${n} * * *', jobTemplate: {spec: ${job}}}`],
    [CronWorkflow, `{schedule: '0 ${n} * * *', workflowSpec: {steps: [{name: fit, job: ${job}}]}}`],
    [Gateway, `{gatewayClassName: other, listeners: [{name: db, protocol: TCP, port: ${n}}]}`],
    [TCPRoute, `{rules: [{backendRefs: [{name: db, port: ${n}}]}]}`],
    [LimitRange, `{limits: [{type: Container, defaultRequest: {cpu: ${n}m}}]}`],
  ];
  const manifest = (n: number): string =>
    objects(n)
      .map(
        ([{ apiVersion, kind }, spec]) =>
          `---\n{apiVersion: ${apiVersion}, kind: ${kind}, metadata: {name: one}, spec: ${spec}}\n`,
      )
      .join('');
  const specs = () =>
    Promise.all(
      objects(0).map(async ([kind]) => ((await plane.client.get(kind, key('one'))) as AnyObject).spec),
    );
  expect(await apply(release('v1') + manifest(1))).toMatchObject({ code: 0 });
  const before = await specs();
  const { out } = await apply(release('v2', { web: 'broken' }) + manifest(2));
  expect(out.match(/\/one rolled back\n/g)).toHaveLength(before.length);
  expect(await specs()).toEqual(before);
});

it('later changes are never overwritten', async () => {
  await apply(release('v1'));
  await apply(release('v2', { web: 'broken' }), '', editConfig({ other: 'theirs' }));
  expect(await config()).toEqual({ version: 'v1', v1: 'set', other: 'theirs' });
  const { err } = await apply(release('v2', { web: 'broken' }), '', editConfig({ version: 'theirs' }));
  expect(err).toContain(
    'another client changed data.version of configmap/conf after the apply, so nothing was rolled back',
  );
  expect(await config()).toMatchObject({ version: 'theirs', v2: 'set' });
});

it('new objects stay, and so does the policy that retains claims', async () => {
  const database = (policy: string): string =>
    workload(
      'StatefulSet',
      'db',
      'v1',
      `serviceName: db, persistentVolumeClaimRetentionPolicy: {whenDeleted: ${policy}}`,
    );
  await apply(database('Delete'));
  const { out } = await apply(release('broken') + database('Retain'));
  expect(out).toContain('configmap/conf kept: it is new');
  expect(out).toContain('/db rolled back, except for spec.persistentVolumeClaimRetentionPolicy');
  const { spec } = await plane.client.get(StatefulSet, key('db'));
  expect(spec.persistentVolumeClaimRetentionPolicy?.whenDeleted).toBe('Retain');
});

it('an interrupt, --no-rollback and a paused Deployment revert nothing', async () => {
  await apply(release('v1'));
  const interrupt = new AbortController();
  const { err } = await apply(release('v2', { api: 'broken' }), '', {
    signal: interrupt.signal,
    ...duringWait(() => interrupt.abort()),
  });
  expect(err).toContain('Nothing was rolled back');
  expect((await apply(release('v3', { api: 'broken' }), '--no-rollback')).code).toBe(1);
  expect(await config()).toMatchObject({ version: 'v3' });
  expect((await apply(workload('Deployment', 'web', 'broken', 'paused: true'))).code).toBe(0);
});

it('a rollback skips batch jobs and claims', () => {
  const isKept = (resource: Resource<KubeObject>, spec: object): boolean => {
    const object = { apiVersion: resource.apiVersion, kind: resource.kind, metadata: key('one'), spec };
    return whyKept({ resource, object, verb: 'configured' } as AppliedObject) !== undefined;
  };
  expect(isKept(Job, { type: 'Batch' })).toBe(true);
  expect(isKept(PersistentVolumeClaim, {})).toBe(true);
  expect(isKept(HorizontalPodAutoscaler, { scaleTargetRef: { kind: 'Deployment' } })).toBe(false);
});

/** Creates an object in kube-system, and changes its data as an apply would. */
async function configure(kind: Resource<KubeObject>, name: string): Promise<AppliedObject> {
  const resource = kind as Resource<AnyObject>;
  const metadata = { namespace: 'kube-system', name };
  const before = await plane.client.create(resource, { metadata, data: { password: btoa('old') } } as never);
  const body = { data: { password: btoa('new') } };
  const object = await plane.client.patch(resource, metadata, { type: 'merge', body });
  return { resource, verb: 'configured', before, object } as AppliedObject;
}

it('a rollback writes neither the settings of shared storage nor an object that was recreated', async () => {
  const applied = [await configure(ConfigMap, 'shared-storage'), await configure(ConfigMap, 'recreated')];
  await plane.client.delete(ConfigMap, applied[1]!.object.metadata);
  await configure(ConfigMap, 'recreated');
  expect((await rollBack(plane.client, applied)).map(({ outcome }) => outcome)).toEqual([
    expect.stringMatching(/^kept: .*shared storage/),
    'skipped: it was deleted after the apply',
  ]);
  for (const { object } of applied)
    expect((await plane.client.get(ConfigMap, object.metadata)).data).toEqual({ password: btoa('new') });
});

it('the rollback of a password says so if it may not look for backups that need it', async () => {
  const client = interceptClient(plane.client, {
    call: ({ resource }, proceed) =>
      resource?.kind === 'BackupTarget' ? Promise.reject(new ApiError('Forbidden', 'denied')) : proceed(),
  });
  expect(await rollBack(client, [await configure(Secret, 'login')])).toMatchObject([
    {
      outcome: expect.stringMatching(/^rolled back; cannot check .* may not list backuptargets$/),
      object: { data: { password: btoa('old') } },
    },
  ]);
});
