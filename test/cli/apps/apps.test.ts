/** Tests `gantry app` and `gantry apply --prune` with the application controller, on an in-process API server. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  Application,
  ConfigMap,
  Job,
  PersistentVolumeClaim,
  ResourceQuota,
  RoleBinding,
  Secret,
} from '../../../api/kinds/resources.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { FaultyClient } from '../../../client/testing/faulty-client.ts';
import { applicationController } from '../../../controllers/applications/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import {
  claim,
  finishRollouts,
  imageOf,
  list,
  object,
  service,
  settings,
} from '../../operations/apps/app-objects.ts';
import { type CommandLine, commandLine, type RunOptions } from '../command-line.ts';
import { controllers } from '../workflows/workflow-line.ts';

let line: CommandLine;
let client: Client;
let runtime: ControllerRuntime | undefined;

async function startController(as: Client = line.cluster.clientAs(controllers)) {
  await runtime?.stop({ graceMs: 0 });
  const { clock, random } = line.cluster;
  runtime = new ControllerRuntime({ logger: silentLogger, client: as, clock, random, component: 'test' }).add(
    applicationController,
  );
  const started = runtime.start();
  await line.cluster.until(() => runtime?.hasSynced);
  await started;
}

beforeEach(async () => {
  line = await commandLine();
  ({ client } = line.cluster);
  await startController();
});
afterEach(async () => {
  await runtime?.stop({ graceMs: 0 });
  await line.stop();
});

const namespace = 'default';
const key = (name: string) => ({ namespace, name });
const jobs = async () => (await client.list(Job, { namespace })).items.map(({ metadata }) => metadata.name);
const applications = async () => (await client.list(Application)).items;
const apply = (flags: string, ...items: object[]) =>
  line.gantry(`apply -f - --project-name shop ${flags}`.trim(), { stdin: JSON.stringify(list(...items)) });
const compose = (words: string, services: object) =>
  line.gantry(`${words} -f -`, { stdin: JSON.stringify({ services, name: 'my_shop' }) });
const quota = object('v1', 'ResourceQuota', 'team', { spec: { hard: { pods: '9' } } });

/** Runs a command that waits for rollouts. */
async function waiting(words: string, options: RunOptions) {
  let result: Awaited<ReturnType<CommandLine['start']>> | undefined;
  void line.start(words, options).then((ended) => {
    result = ended;
  });
  return line.cluster.until(async () => (await finishRollouts(client, line.cluster.clock.now())) ?? result, {
    stepMs: 100,
  });
}

async function userWith(role: string, where = namespace) {
  await client.create(RoleBinding, {
    metadata: { namespace: where, name: role },
    roleRef: { kind: 'ClusterRole', name: role },
    subjects: [{ kind: 'User', name: role }],
  });
  return { name: role, groups: ['system:authenticated'] };
}

describe('gantry apply --prune', () => {
  test('deletes what the files no longer have, and keeps claims and their owners', async () => {
    await apply('', service('api', 'shop:1'), service('old', 'shop:1'), service('db', 'db:1'), claim('data'));
    const ownerReferences = [ownerReference(await client.get(Job, key('db')))];
    await client.create(PersistentVolumeClaim, {
      ...claim(''),
      metadata: { ...key('db-0'), ownerReferences },
    });
    expect((await apply('--prune --dry-run=server', service('api', 'shop:1'))).out).toContain(
      'job/old pruned (server dry run)',
    );
    expect(await jobs()).toEqual(['api', 'db', 'old']);
    expect((await apply('--prune', service('api', 'shop:1'))).out).toBe(`job/api unchanged
job/db kept: deleting it would delete the claim db-0
job/old pruned
persistentvolumeclaim/data kept: deleting it could delete data
`);
    expect(await jobs()).toEqual(['api', 'db']);
  });

  test('deletes nothing after an error, without a name, or that does not name the application', async () => {
    await apply('', service('api', 'shop:1'), service('old', 'shop:1'));
    expect((await apply('--prune', service('api', 'shop:1', { replicas: -1 }))).code).toBe(1);
    expect((await line.gantry('apply -f - --prune', { stdin: JSON.stringify(settings({})) })).err).toContain(
      '--project-name',
    );
    expect((await apply('--prune')).err).toContain('no objects found');
    await line.gantry('annotate job/old gantry.dev/application-');
    await apply('--prune', service('api', 'shop:1'));
    expect(await jobs()).toEqual(['api', 'old']);
  });

  test('removes a Compose service, but not one of another profile', async () => {
    const [api, debug] = [{ image: 'shop:1' }, { image: 'shop:1', profiles: ['debug'] }];
    await compose('create --profile debug', { api, debug, old: api });
    expect((await compose('apply --prune', { api, debug })).out).toContain('job/old pruned');
    expect(await jobs()).toEqual(['api', 'debug']);
  });
});

describe('a Compose project', () => {
  test('is an application, with one release for each change, which can be rolled back', async () => {
    await compose('apply', { api: { image: 'shop:1' } });
    await compose('apply', { api: { image: 'shop:1' } });
    await compose('apply', { api: { image: 'shop:2' }, extra: { image: 'shop:2' } });
    expect((await line.gantry('app history my_shop')).out).toMatch(/^1 .*Applied.*\n2\* .*Applied.*\n$/m);
    expect((await waiting('app rollback my_shop', {})).out).toContain(
      'application/my_shop rolled back to release 1',
    );
    expect([await jobs(), await imageOf(client, 'api')]).toEqual([['api'], 'shop:1']);
    await compose('delete --wait=false', { api: { image: 'shop:1' } });
    expect(await applications()).toEqual([]);
  });

  test('returns as a whole if one of its services rolls itself back', async () => {
    const release = (api: string, worker: string) =>
      waiting('apply -f - --wait', {
        stdin: JSON.stringify({ services: { api: { image: api }, worker: { image: worker } }, name: 'shop' }),
      });
    await release('shop:1', 'shop:1');
    expect(await release('shop:reverts', 'shop:2')).toMatchObject({
      code: 1,
      err: expect.stringContaining('the whole application returns to release 1'),
    });
    expect([await imageOf(client, 'api'), await imageOf(client, 'worker')]).toEqual(['shop:1', 'shop:1']);
  });

  test('gets no access to the host from a rollback, because editors can rewrite releases', async () => {
    const granted = (image: string, access: string) => ({
      ...service('api', image),
      metadata: { name: 'api', annotations: { 'gantry.dev/host-access': JSON.stringify([access]) } },
    });
    await apply('', granted('shop:1', 'privileged'), quota);
    await apply('', granted('shop:2', 'hostPID'));
    await line.gantry('delete resourcequota team');
    const { out } = await line.gantry('app rollback shop --no-wait');
    expect(out).toMatch(/resourcequota\/team kept: the role edit.*\njob\/api kept: the role edit/);
    expect(await imageOf(client, 'api')).toBe('shop:2');
  });

  test('is not applied over an application that follows Git', async () => {
    await line.gantry('app create shop --git https://git.example.com/shop.git --no-wait');
    expect((await apply('', service('api', 'shop:1'))).err).toContain(
      'follows https://git.example.com/shop.git; push a commit',
    );
  });
});

test('a finished migration may be deleted, but a missing service or a failed first release is a problem', async () => {
  const healthIn = async () => (await line.gantry('app list')).out;
  await apply('', service('migrate', 'shop:1', { type: 'Batch', backoffLimit: -1 }));
  expect(await healthIn()).toContain('release 1 failed, and none has succeeded');
  await apply('', service('migrate', 'shop:1', { type: 'Batch' }), service('api', 'shop:1'));
  for (const name of ['migrate', 'api']) await client.delete(Job, key(name));
  expect(await healthIn()).toContain('shop: job/api does not exist');
});

test('the list shows the first line of a problem, without the words that announce a log', async () => {
  await line.gantry('app create shop --git https://git.example.com/shop.git --no-wait');
  const message = 'task/api-0 keeps failing: exit code 1; its last log lines:\n  no database';
  const conditions = [{ type: 'SourceAvailable', status: 'False', reason: 'Unreachable', message }];
  const patch = { type: 'merge', body: { status: { conditions } } } as const;
  await client.patch(Application, key('shop'), patch, { subresource: 'status' });
  expect((await line.gantry('app list')).out).toMatch(/\nshop: task\/api-0 keeps failing: exit code 1\n$/);
});

describe('deleting an application', () => {
  test('deletes its objects and releases, and keeps its claims', async () => {
    await apply('', service('api', 'shop:1'), claim('data'), quota);
    expect((await line.gantry('app delete shop')).out).toBe(`job/api deleted
resourcequota/team deleted
persistentvolumeclaim/data kept: deleting it could delete data
application/shop deleted
`);
    expect([await jobs(), await applications(), (await client.list(Secret, { namespace })).items]).toEqual([
      [],
      [],
      [],
    ]);
  });

  test('does not report a job as deleted that did not exist', async () => {
    await apply('', service('api', 'shop:1'), service('migrate', 'shop:1', { type: 'Batch' }));
    await client.delete(Job, key('migrate'));
    expect((await line.gantry('app delete shop')).out).toBe('job/api deleted\napplication/shop deleted\n');
  });

  test('lets an editor delete nothing that the role may not, and nothing that is merely listed', async () => {
    await apply('', service('api', 'shop:1'), quota);
    await client.create(ConfigMap, { metadata: key('foreign') });
    const user = await userWith('edit');
    const [application] = await applications();
    const objects = [
      ...(application?.status.objects ?? []),
      { apiVersion: 'v1', kind: 'ConfigMap', ...key('foreign') },
    ];
    await line.cluster
      .clientAs(user)
      .updateStatus(Application, { ...application!, status: { ...application!.status, objects } });
    expect((await line.gantry('app delete shop', { user })).out).toMatch(
      /resourcequota\/team kept: .* cannot delete/,
    );
    expect(await jobs()).toEqual([]);
    await client.get(ResourceQuota, key('team'));
    await client.get(ConfigMap, key('foreign'));
  });

  test('finishes after the controller was killed midway', async () => {
    await apply('', service('api', 'shop:1'), service('worker', 'shop:1'));
    const faulty = new FaultyClient(line.cluster.clientAs(controllers)).inject({
      verb: 'delete',
      fault: 'crashAfter',
    });
    await startController(faulty.client);
    await client.delete(Application, key('shop'));
    await line.cluster.until(() => faulty.crashed);
    expect(await jobs()).toHaveLength(1);
    await startController();
    await line.cluster.until(async () => (await applications()).length === 0);
    expect(await jobs()).toEqual([]);
  });

  test('with --cascade=orphan stops the deployer, and leaves the rest running', async () => {
    await apply('', service('api', 'shop:1'));
    await line.gantry('app create shop --git https://git.example.com/shop.git --no-wait');
    await line.cluster.until(async () => (await jobs()).includes('shop-deployer'));
    await line.gantry('delete application shop --cascade=orphan --wait=false');
    await line.cluster.until(async () => (await applications())[0]?.metadata.finalizers?.join() === 'orphan');
    expect(await jobs()).toEqual(['api']);
  });
});

describe('gantry app create', () => {
  const create = (flags: string, options: RunOptions = {}) =>
    line.gantry(`app create shop --no-wait ${flags}`, options);
  const git = '--git https://git.example.com/shop.git';

  test('starts an unprivileged deployer, also in a restricted namespace', async () => {
    await line.gantry('label namespace default pod-security.kubernetes.io/enforce=restricted');
    await create(git, { user: await userWith('admin') });
    await line.cluster.until(async () => (await jobs()).length > 0);
    expect((await client.get(Job, key('shop-deployer'))).spec.template.spec).toMatchObject({
      serviceAccountName: 'deployer',
    });
  });

  test('says why a deployer cannot run', async () => {
    await line.gantry('label namespace default gantry.dev/imageless-tasks=forbid');
    expect(await line.gantry(`app create shop ${git}`)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/cannot run the deployer: .*imageless-tasks=forbid/),
    });
    expect((await line.gantry('why')).out).toContain('application/shop');
  });

  test('tells an editor what an administrator must do once', async () => {
    const user = await userWith('edit');
    expect((await create(git, { user })).err).toContain('kubectl create rolebinding gantry-deployer');
    await line.gantry(`app create other --no-wait ${git}`);
    expect((await create(`${git} --previews *`, { user })).err).toContain(
      'gantry label namespace default gantry.dev/max-previews=5',
    );
    expect((await create(git, { user })).code).toBe(0);
  });

  test.each([
    ['--git https://me:token@git.example.com/shop.git', 'spec.source.url: .*must not contain credentials'],
    ['--git /home/me/shop', 'spec.source.url: .*must be a URL'],
    ['--git ext::sh', 'spec.source.url'],
    [`${git} --ref=--upload-pack=x`, 'spec.source.ref'],
    [`${git} --path ../other`, 'spec.source.paths\\[0\\]'],
    [`${git} --interval 1ms`, 'spec.source.interval'],
    [`${git} --set replicas`, '--set: expected NAME=VALUE'],
    [`${git} --service-account other`, 'service account "other" does not exist'],
  ])('refuses %s, and creates nothing', async (flags, message) => {
    expect((await create(flags)).err).toMatch(new RegExp(message));
    expect([await applications(), (await client.list(RoleBinding, { namespace })).items]).toEqual([[], []]);
  });
});

test('a user of another namespace can neither see nor change an application', async () => {
  await apply('', service('api', 'shop:1'));
  await apply('', service('api', 'shop:2'));
  const user = await userWith('admin', 'kube-public');
  for (const words of ['list', 'history shop', 'sync shop', 'rollback shop', 'delete shop', 'key'])
    expect((await line.gantry(`app ${words}`, { user })).err).toContain('forbidden');
  expect(await imageOf(client, 'api')).toBe('shop:2');
});
