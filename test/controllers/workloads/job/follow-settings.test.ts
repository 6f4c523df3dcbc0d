// @module-tag ci
/**
 * Tests jobs with `update.follow: settings` against the real API server: which version of a ConfigMap or
 * Secret each task gets, and how rollback works.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  ConfigMap,
  Deployment,
  Event,
  Job,
  Role,
  RoleBinding,
  Secret,
  Task,
} from '../../../../api/kinds/resources.ts';
import { parseConfigPins, settingsAnnotation } from '../../../../api/kinds/tasks/config-pins.ts';
import { ApiError, hasReason } from '../../../../api/meta/api-error.ts';
import { followSettings, RecentSettings } from '../../../../controllers/workloads/job/follow-settings.ts';
import { planSettingsRestore } from '../../../../operations/jobs/job-settings.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const key = (name: string) => ({ namespace: 'default', name });
const containers = [
  {
    name: 'main',
    command: ['sleep', '1d'],
    envFrom: [{ configMapRef: { name: 'conf' } }, { secretRef: { name: 'db' } }],
  },
];

let plane: ControlPlane;
beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
  await plane.client.create(ConfigMap, { metadata: key('conf'), data: { level: 'info' } });
  await plane.client.create(Secret, { metadata: key('db'), stringData: { password: 'old' } });
  plane.startControllers();
});
afterEach(() => plane.stop());

const createJob = (name: string, update: Record<string, unknown> = {}, replicas = 2): Promise<Job> =>
  plane.client.create(Job, {
    metadata: key(name),
    spec: {
      type: 'Service',
      replicas,
      update: { follow: 'settings', ...update },
      template: { spec: { containers } },
    } as never,
  });
const change = (level: string) =>
  plane.client.patch(ConfigMap, key('conf'), { type: 'merge', body: { data: { level } } });
const soon = (holds: () => Promise<void>): Promise<void> => vi.waitFor(holds, patience);
const tasksAre = (...names: string[]) => soon(async () => expect(await plane.taskNames()).toEqual(names));

/**
 * Returns the `level` value that the node agent reads from the ConfigMap version that the task is pinned to.
 */
async function levelOf(name: string): Promise<string | undefined> {
  const task = (await plane.tasks()).find(({ metadata }) => metadata.name === name);
  const asOf = parseConfigPins(task?.metadata ?? {}).get('configmap/conf')?.revision;
  expect(asOf).toBeDefined();
  return (await plane.clientOfNode('n1').get(ConfigMap, key('conf'), { asOf })).data?.['level'];
}

async function running(): Promise<void> {
  await createJob('web');
  await tasksAre('web-0-0', 'web-1-0');
  await plane.report(['web-0-0', 'web-1-0'], 'Running');
  await soon(async () =>
    expect((await plane.client.get(Job, key('web'))).status.stableTemplate).toBeDefined(),
  );
}

test('a ConfigMap change is rolled out gradually, and old tasks keep the old content', async () => {
  await running();
  await change('debug');
  await tasksAre('web-0-0', 'web-0-1', 'web-1-0');
  await plane.report(['web-0-1'], 'Running');
  expect([await levelOf('web-0-1'), await levelOf('web-1-0')]).toEqual(['debug', 'info']);
  // A label change starts no rollout, and a node cannot read a version that no task is pinned to.
  const now = await plane.client.patch(ConfigMap, key('conf'), {
    type: 'merge',
    body: { metadata: { labels: { a: 'b' } } },
  });
  const asOf = now.metadata.resourceVersion;
  const refused = plane.clientOfNode('n1').get(ConfigMap, key('conf'), { asOf });
  expect(hasReason(await refused.catch((error: unknown) => error), 'Forbidden')).toBe(true);
  await plane.client.delete(ConfigMap, key('conf'));
  expect([await levelOf('web-0-1'), await levelOf('web-1-0')]).toEqual(['debug', 'info']);
  expect((await plane.client.get(Job, key('web'))).metadata.generation).toBe(3);
});

test('a rollout that is stuck on a ConfigMap change reverts to the previous content and stays there', async () => {
  await createJob('web', { autoRevert: true, progressDeadlineSeconds: 1 }, 1);
  await tasksAre('web-0-0');
  await plane.report(['web-0-0'], 'Running');
  await soon(async () =>
    expect((await plane.client.get(Job, key('web'))).status.stableTemplate).toBeDefined(),
  );
  const before = (await plane.client.get(Job, key('web'))).spec.template;
  await change('broken');
  await soon(async () => {
    const { status, spec } = await plane.client.get(Job, key('web'));
    expect(status.conditions).toContainEqual(expect.objectContaining({ type: 'Reverted', status: 'True' }));
    expect(spec.template).toEqual(before);
  });
  await change('good');
  await soon(async () => expect((await plane.client.get(Job, key('web'))).spec.template).not.toEqual(before));
});

test('a stuck rollout records a Stuck event for the timeline', async () => {
  await createJob('web', { progressDeadlineSeconds: 1 }, 1);
  await soon(async () => {
    const { items } = await plane.client.list(Event, { namespace: 'default' });
    expect(items.filter(({ reason }) => reason === 'Stuck')).toMatchObject([
      {
        type: 'Warning',
        involvedObject: { name: 'web' },
        message: expect.stringContaining('The rollout exceeded its progress deadline'),
      },
    ]);
  });
});

test('a rollback restores the earlier ConfigMaps and Secrets in one transaction, and lists the other jobs that use them', async () => {
  await running();
  await createJob('api', {}, 1);
  const before = await plane.client.get(Job, key('web'));
  await change('debug');
  await plane.client.patch(Secret, key('db'), { type: 'merge', body: { stringData: { password: 'new' } } });
  await plane.client.delete(ConfigMap, key('conf'));
  const back = await planSettingsRestore(plane.client, before as never);
  expect(back.descriptions).toEqual([
    expect.stringMatching(/^configmap\/conf as of [-\d]+ [:\d]+ \(also used by job\/api\)$/),
    expect.stringMatching(/^secret\/db as of .* \(also used by job\/api\)$/),
  ]);
  await plane.client.transact(back.writes);
  expect((await plane.client.get(ConfigMap, key('conf'))).data).toEqual({ level: 'info' });
  expect((await plane.client.get(Secret, key('db'))).data).toEqual({ password: btoa('old') });
});

test('at most ten of the jobs that share a ConfigMap roll out at the same time', async () => {
  for (let at = 0; at < 14; at++) await createJob(`job-${at}`, {}, 1);
  await soon(async () => expect(await plane.taskNames()).toHaveLength(14));
  await plane.report(await plane.taskNames(), 'Running');
  const settled = async (): Promise<Job[]> => (await plane.client.list(Job, { namespace: 'default' })).items;
  await soon(async () =>
    expect((await settled()).every(({ status }) => status.readyReplicas === 1)).toBe(true),
  );
  const conf = await change('debug');
  const begun = async (): Promise<number> =>
    (await settled()).filter(
      ({ spec }) =>
        parseConfigPins(spec.template.metadata).get('configmap/conf')?.revision ===
        conf.metadata.resourceVersion,
    ).length;
  await soon(async () => expect(await begun()).toBeGreaterThanOrEqual(10));
  expect(await begun()).toBe(10);
});

test('pinning an old version of a Secret requires permission to read the Secret', async () => {
  const groups = ['system:authenticated'];
  const verbs = ['get', 'create', 'update', 'patch'];
  const rules = [
    { verbs, apiGroups: ['gantry.dev'], resources: ['jobs', 'tasks'] },
    { verbs, apiGroups: ['apps'], resources: ['deployments'] },
  ];
  await plane.client.create(Role, { metadata: key('runner'), rules });
  const roleRef = { kind: 'Role', name: 'runner' } as const;
  await plane.client.create(RoleBinding, {
    metadata: key('runner'),
    subjects: [{ kind: 'User', name: 'eve' }],
    roleRef,
  });
  const eve = plane.clientAs({ name: 'eve', groups });
  const annotations = { [settingsAnnotation]: 'secret/db@1@' };
  const followed = { 'gantry.dev/followed-settings': 'secret/db@1@' };
  const template = { metadata: { annotations }, spec: { containers } };
  const spec = { type: 'Service', replicas: 1, template } as const;
  const refusal = { reason: 'Forbidden', message: expect.stringContaining('cannot get resource "secrets"') };
  await soon(async () => {
    await expect(eve.create(Job, { metadata: key('a'), spec } as never)).rejects.toMatchObject(refusal);
  });
  await expect(
    eve.create(Task, { metadata: { ...key('b'), annotations }, spec: { containers } } as never),
  ).rejects.toMatchObject(refusal);
  const plain = { ...spec, template: { spec: { containers } } };
  await expect(
    eve.create(Job, { metadata: { ...key('c'), annotations: followed }, spec: plain } as never),
  ).rejects.toMatchObject(refusal);
  // The user needs no permission for pins that the job already has.
  await plane.client.create(Job, { metadata: key('d'), spec } as never);
  await eve.patch(Job, key('d'), { type: 'merge', body: { spec: { replicas: 2 } } });
  const labels = { app: 'e' };
  await eve.create(Deployment, {
    metadata: key('e'),
    spec: { selector: { matchLabels: labels }, template: { ...template, metadata: { labels, annotations } } },
  } as never);
  await soon(async () => {
    const { metadata } = (await plane.client.get(Job, key('e'))).spec.template;
    expect(metadata.labels).toMatchObject(labels);
    expect(parseConfigPins(metadata).size).toBe(0);
  });
});

test('a job keeps replacing tasks when the update for a ConfigMap change is rejected', async () => {
  await running();
  await plane.stopControllers();
  plane.startControllers(
    (client) =>
      new Proxy(client, {
        get: (target, name) => {
          if (name === 'update') return () => Promise.reject(new ApiError('Forbidden', 'not on Fridays'));
          const value: unknown = Reflect.get(target, name);
          return typeof value === 'function' ? value.bind(target) : value;
        },
      }),
  );
  await change('debug');
  await plane.client.delete(Task, key('web-0-0'));
  await tasksAre('web-0-0', 'web-0-1', 'web-1-0');
});

test('pins are dropped for ConfigMaps that no template references any more', async () => {
  await running();
  for (const name of ['conf-2', 'conf-3']) {
    await plane.client.create(ConfigMap, { metadata: key(name), data: { level: name } });
    const next = [{ ...containers[0], envFrom: [{ configMapRef: { name } }] }];
    const body = { spec: { template: { spec: { containers: next } } } };
    await plane.client.patch(Job, key('web'), { type: 'merge', body });
    await soon(async () => {
      const { metadata, spec } = await plane.client.get(Job, key('web'));
      expect([...parseConfigPins(spec.template.metadata).keys()]).toEqual([`configmap/${name}`]);
      const followed = [...parseConfigPins(metadata, 'gantry.dev/followed-settings').keys()].sort();
      expect(followed).toEqual(['configmap/conf', `configmap/${name}`, 'secret/db']);
    });
  }
});

test('jobs that wait to roll out share one count of the running rollouts per second', async () => {
  await running();
  const job = await plane.client.get(Job, key('web'));
  const conf = await change('debug');
  await plane.stopControllers();
  let counts = 0;
  const updating = {
    ...job,
    spec: structuredClone(job.spec),
    status: { ...job.status, observedGeneration: 0 },
  };
  updating.spec.template.metadata.annotations = {
    [settingsAnnotation]: `configmap/conf@${conf.metadata.resourceVersion}@`,
  };
  const cache = () => ({
    get: (name: string) => (name === 'default/conf' ? conf : undefined),
    by: () => {
      counts++;
      return Array(10).fill(updating);
    },
  });
  const clock = { monotonicMs: () => 60_000 };
  const recent = new RecentSettings();
  const context = { cache, clock, client: plane.client } as never;
  for (let at = 0; at < 5; at++)
    expect(await followSettings(job, context, recent)).toEqual({ requeueAfterMs: 2000 });
  expect(counts).toBe(1);
});

test('a change to a ConfigMap that is too large for the history also starts a rollout', async () => {
  const large = 'x'.repeat(300 * 1024);
  await plane.client.patch(ConfigMap, key('conf'), { type: 'merge', body: { data: { large } } });
  await running();
  const generation = async () => (await plane.client.get(Job, key('web'))).metadata.generation ?? 0;
  const before = await generation();
  await plane.client.patch(ConfigMap, key('conf'), { type: 'merge', body: { data: { large: null } } });
  await soon(async () => expect(await generation()).toBe(before + 1));
});

// Regression test: after `undo` restored the previous ConfigMap, a task was started with the undone content
// again.
test('a cached ConfigMap version that has already been superseded is not rolled out', async () => {
  await running();
  await plane.stopControllers();
  const job = await plane.client.get(Job, key('web'));
  const heard = await change('debug');
  await change('info');
  const cache = () => ({
    get: (name: string) => (name === 'default/conf' ? heard : undefined),
    by: () => [],
  });
  const context = { cache, clock: { monotonicMs: () => 60_000 }, client: plane.client } as never;
  expect(await followSettings(job, context, new RecentSettings())).toEqual({ requeueAfterMs: 2000 });
  expect((await plane.client.get(Job, key('web'))).metadata.generation).toBe(job.metadata.generation);
});

test('a new job is pinned to ConfigMaps and Secrets that the cache does not have yet', async () => {
  await plane.stopControllers();
  const job = await createJob('web');
  const cache = () => ({ get: () => undefined, by: () => [] });
  const context = { cache, clock: { monotonicMs: () => 60_000 }, client: plane.client } as never;
  expect(await followSettings(job, context, new RecentSettings())).toBe('written');
  const { spec } = await plane.client.get(Job, key('web'));
  expect([...parseConfigPins(spec.template.metadata).keys()]).toEqual(['configmap/conf', 'secret/db']);
});
