/** Tests which dependency or change `gantry why` blames. test/e2e/why runs its advice on real containers. */
import { beforeEach, describe, expect, test } from 'vitest';
import { job, ScriptedShop, secret, service, usesDatabase } from './scripted-shop.ts';

let shop: ScriptedShop;
beforeEach(async () => {
  shop = await ScriptedShop.open();
});

async function release(name: string, variable = 'COLOR=blue'): Promise<void> {
  await shop.gantry(`set env job/${name} ${variable}`);
  await shop.start(name);
}

async function restart(name: string): Promise<void> {
  await shop.gantry(`rollout restart job/${name}`);
  await shop.start(name);
}

async function scaleToZero(name: string): Promise<void> {
  await shop.gantry(`scale job/${name} --replicas 0`);
  await shop.stop(name);
}

const policy = (name: string, rules = ''): string =>
  `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: ${name}},
    spec: {podSelector: {matchLabels: {gantry.dev/job: db}}, ingress: [${rules}]}}`;
const inState = (state: object): object => ({
  containerStatuses: [{ name: 'main', ready: false, restartCount: 0, state }],
});
const bug = 'TypeError: cart is undefined';
const wrongPassword = `error: password authentication failed for user "app"\n${Array.from({ length: 40 }, (_, at) => `  field${at}: 0,\n`).join('')}}\nNode.js v20`;

describe('a release', () => {
  test('that fails at once is reverted, even after a restart', async () => {
    await release('web');
    await shop.crash('web', bug);
    expect(await shop.why('web')).toMatchObject({ certainty: 'Suspected', fix: 'gantry undo job/web' });
    await restart('web');
    await shop.crash('web', bug);
    expect((await shop.why('web')).fix).toBe('gantry undo job/web --to v1');
  });

  test('that worked for a while is not reverted, and the cause is unknown', async () => {
    await release('web');
    await shop.pass(60);
    await shop.crash('web', bug);
    expect(await shop.why('web')).toMatchObject({ certainty: 'Unknown', fix: undefined });
    expect(await shop.gantry('why web')).toMatch(/\nNot known: .*\nSuspected: job\/web was changed/s);
  });

  test('that worked for a while is not reverted after a restart during the failure', async () => {
    await release('web');
    await shop.pass(60);
    await shop.crash('web', bug);
    await restart('web');
    await shop.crash('web', bug);
    expect((await shop.why('web')).fix).toBeUndefined();
  });

  test.each(['ContainerCreating', 'FailedMount', 'ImagePullBackOff'])(
    'of a variable is not blamed for %s',
    async (reason) => {
      await shop.gantry('set env job/web COLOR=blue');
      await shop.start('web', inState({ waiting: { reason, message: 'not yet' } }));
      await shop.pass(15);
      expect(await shop.why('web')).toMatchObject({
        cause: expect.stringMatching(/not yet$/),
        fix: undefined,
      });
    },
  );

  test.each([
    ['64Mi', 'gantry undo job/web'],
    ['256Mi', 'memory=512Mi'],
  ])('of the limit %s leads to "%s" when memory runs out later', async (limit, fix) => {
    await shop.gantry('set resources job/web --requests memory=32Mi --limits memory=128Mi');
    await shop.start('web');
    await shop.gantry(`set resources job/web --limits memory=${limit}`);
    await shop.pass(700);
    await shop.start('web', inState({ terminated: { exitCode: 137, reason: 'OOMKilled' } }));
    expect((await shop.why('web')).fix).toContain(fix);
  });

  test('that followed the failure is not reverted', async () => {
    await shop.crash('web', bug);
    await release('web');
    await shop.crash('web', bug);
    expect((await shop.why('web')).fix).toBeUndefined();
  });

  test('is blamed although an unrelated dependency is down', async () => {
    await scaleToZero('cache');
    await shop.pass(60);
    await release('web');
    await shop.crash('web', bug);
    expect((await shop.why('web')).fix).toBe('gantry undo job/web');
  });

  test('with a misspelt host is reverted', async () => {
    await release('web', 'CACHE_HOST=cahce');
    await shop.crash('web', 'Error: getaddrinfo ENOTFOUND cahce');
    expect(await shop.why('web')).toMatchObject({
      causeReason: 'ServiceNotFound',
      fix: 'gantry undo job/web',
    });
  });

  test('of a healthy dependency is reverted there', async () => {
    await release('cache', 'REQUIRE_PASSWORD=yes');
    await shop.failRequests('web', 'ReplyError: NOAUTH Authentication required');
    expect((await shop.why('web')).fix).toBe('gantry undo job/cache');
  });
});

describe('a Secret', () => {
  const wrong = secret('postgres://app:second-secret@db/shop');

  test.each([restart, release])(
    'with a wrong password is one problem, whatever exposes it (%#)',
    async (expose) => {
      await shop.apply(wrong);
      await shop.pass(300);
      for (const name of ['web', 'worker']) {
        await expose(name);
        await shop.crash(name, `tried first-secret and second-secret\n${wrongPassword}`);
      }
      expect(await shop.why('web')).toMatchObject({
        origin: { kind: 'Secret' },
        fix: undefined,
        remedies: [{ command: 'gantry history secret/login' }],
      });
      const text = await shop.gantry('why web --context prod');
      expect(text).toContain('\nLog: error: password authentication failed');
      expect(text).not.toContain('-secret');
      expect(await shop.gantry('why')).toMatch(/^1 problem.*secret\/login.*Affects: job\/worker/s);
    },
  );

  test('that was corrected needs a restart, and no second undo', async () => {
    await shop.apply(wrong);
    await restart('web');
    await shop.failRequests('web', wrongPassword);
    await shop.pass(10);
    await shop.gantry('undo secret/login');
    expect((await shop.why('web')).fix).toBe('gantry rollout restart job/web');
  });

  test('that the task has not read is not blamed', async () => {
    await shop.apply(wrong);
    await shop.failRequests('web', bug);
    expect((await shop.why('web')).fix).toBeUndefined();
  });

  test('does not give away a host that only it holds', async () => {
    await shop.apply(secret('postgres://app:first-secret@hidden/shop'));
    await restart('worker');
    await shop.crash('worker', 'Error: cannot connect');
    const diagnosis = await shop.why('worker');
    expect(diagnosis.origin).toMatchObject({ kind: 'Secret' });
    expect(JSON.stringify(diagnosis)).not.toContain('hidden');
  });
});

describe('a dependency', () => {
  test('that is scaled to zero wins over a release, and a client in a long back-off restarts', async () => {
    await release('web');
    await scaleToZero('cache');
    await shop.crash('web', 'Error: getaddrinfo ENOTFOUND cache', 6);
    expect(await shop.why('web')).toMatchObject({
      certainty: 'Known',
      fix: 'gantry scale job/cache --replicas 1 && gantry rollout restart job/web',
    });
    expect(await shop.gantry('why web --context prod')).toMatch(/--context prod && .* --context prod\n$/);
  });

  test('is followed through a healthy one, by an observed connection', async () => {
    await shop.apply(job('front'), service('worker', 80));
    await shop.start('front', { connectedServices: [{ namespace: 'default', name: 'worker', port: 80 }] });
    await shop.crash('db', 'PANIC: corrupt page');
    await shop.failRequests('front', 'Error: worker returned 500');
    expect((await shop.why('front')).cause).toMatch(
      /^job front depends on Service worker, which depends on Service db, which is down: task db/,
    );
  });

  test('that is down is a warning for a ready client that complains of it', async () => {
    await scaleToZero('db');
    shop.log('worker', 'error: cannot reach db');
    expect(await shop.gantry('why worker')).toMatch(/is Healthy\nWarning: .*job\/db is scaled to 0/);
  });

  test('that is removed as the failure begins is suspected, although no log names it', async () => {
    await scaleToZero('cache');
    await shop.crash('web', bug);
    expect(await shop.why('web')).toMatchObject({
      certainty: 'Suspected',
      fix: 'gantry scale job/cache --replicas 1',
    });
    await shop.gantry('delete service/db');
    await shop.crash('worker', '');
    expect(await shop.why('worker')).toMatchObject({ certainty: 'Suspected', fix: 'gantry undo service/db' });
  });

  test('that has recovered is not reverted', async () => {
    await scaleToZero('db');
    await shop.crash('web', 'Error: connect ECONNREFUSED db:5432');
    await shop.pass(10);
    await shop.gantry('undo job/db');
    await shop.start('db');
    expect((await shop.why('web')).fix).toBe('gantry rollout restart job/web');
  });

  test('that does not exist is not blamed for a timeout', async () => {
    await shop.crash('web', 'Error: timeout expired');
    expect((await shop.why('web')).certainty).toBe('Unknown');
  });

  test.each([
    ['patch service/db --type merge -p {"spec":{"ports":[{"port":5433}]}}', 'PortNotFound'],
    ['patch service/db -p {"spec":{"selector":{"tier":"x"}}}', 'NoMatchingTasks'],
    ['delete service/db', 'ServiceNotFound'],
  ])('is restored after %s', async (command, causeReason) => {
    await shop.gantry(command);
    await shop.crash('web', 'Error: cannot connect to db');
    expect(await shop.why('web')).toMatchObject({ causeReason, fix: 'gantry undo service/db' });
  });

  test('that logs the same error leads to the migration, which no undo reverts', async () => {
    shop.log('db', '12:00:01 ERROR:  column "title" does not exist at character 8');
    await shop.failRequests('web', 'error: column "title" does not exist');
    expect(await shop.why('web')).toMatchObject({
      certainty: 'Suspected',
      origin: { name: 'db' },
      fix: undefined,
    });
    await shop.apply(job('migrate', usesDatabase, 'type: Batch'));
    await shop.start('migrate');
    await shop.failRequests('web', 'error: column "title" does not exist');
    expect(await shop.why('web')).toMatchObject({ origin: { name: 'migrate' }, fix: undefined });
  });

  test('in another namespace is examined only for a user who may read it', async () => {
    await shop.apply(
      '{apiVersion: v1, kind: Namespace, metadata: {name: other}}',
      service('mail', 25, 'other'),
      `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: ann},
        subjects: [{kind: User, name: ann}], roleRef: {kind: ClusterRole, name: admin}}`,
    );
    await shop.crash('web', 'Error: cannot connect to mail.other.svc:25');
    expect((await shop.why('web')).origin).toMatchObject({ namespace: 'other', name: 'mail' });
    const user = { name: 'ann', groups: ['system:authenticated'] };
    expect(await shop.why('web', { user })).toMatchObject({
      causeReason: 'CrashLoopBackOff',
      origin: { name: 'web' },
    });
  });
});

describe('a network policy', () => {
  test('that is new is one problem for all its victims', async () => {
    await shop.apply(policy('deny'));
    for (const name of ['web', 'worker']) {
      await restart(name);
      await shop.crash(name, 'Error: timeout expired');
    }
    expect((await shop.why('web')).fix).toBe('gantry delete networkpolicy/deny');
    expect(await shop.gantry('why')).toMatch(/^1 problem.*NetworkPolicy deny blocks port 5432/s);
  });

  test('that allowed the connection is restored, and the one that denies stays', async () => {
    await shop.apply(policy('deny'), policy('allow', '{}'));
    await shop.gantry('delete networkpolicy/allow');
    await shop.crash('web', 'Error: connect ETIMEDOUT 10.64.0.1:5432');
    expect((await shop.why('web')).fix).toBe('gantry undo networkpolicy/allow');
  });
});

test('why connection uses the listening ports of a server that declares none', async () => {
  await shop.start('db', { listeningPorts: [{ port: 5432 }] });
  expect(await shop.gantry('why connection web job/db')).toContain('port 5432/TCP: allowed');
});

test('a container that runs out of a shared memory limit leads to a command that raises that limit', async () => {
  const shared = 'hostNetwork: false, resources: {limits: {memory: 64Mi}}';
  await shop.apply(job('solo').replace('hostNetwork: false', shared));
  await shop.start('solo', inState({ terminated: { exitCode: 137, reason: 'OOMKilled' } }));
  const { cause, fix } = await shop.why('solo');
  expect(cause).toContain('ran out of memory (shared limit 64Mi)');
  expect(fix).toContain(
    '{"op":"replace","path":"/spec/template/spec/resources/limits/memory","value":"128Mi"}',
  );
});
