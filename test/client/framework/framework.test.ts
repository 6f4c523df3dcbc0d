/**
 * Tests the framework SDK against a fake Mesos master: the events that it handles, the calls that it sends,
 * and their order.
 */
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { type FrameworkOffer, type FrameworkProgram, framework } from '../../../client/index.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { eventually } from '../../kit/eventually.ts';
import { FakeMaster } from './fake-master.ts';

interface Running {
  master: FakeMaster;
  ended: Promise<void>;
  stop: () => void;
}

async function running(
  prepare: (program: FrameworkProgram) => void,
  more: { failoverSeconds?: number; role?: string; id?: string } = {},
): Promise<Running> {
  const master = await FakeMaster.start();
  const abort = new AbortController();
  const program = framework({ name: 'crawler', master: master.url, logger: silentLogger, ...more });
  prepare(program);
  const ended = program.run(abort.signal);
  ended.catch(() => {});
  return { master, ended, stop: () => abort.abort() };
}

it('a framework subscribes with its role and stops when aborted', async () => {
  const { master, ended, stop } = await running(() => {}, { role: 'research' });
  const { subscribe } = await master.next('SUBSCRIBE');
  expect(subscribe?.framework_info).toMatchObject({ name: 'crawler', roles: ['research'] });
  stop();
  await ended;
});

it('a framework launches tasks on an offer and declines unused offers', async () => {
  const seen: FrameworkOffer[] = [];
  const { master, ended, stop } = await running((program) =>
    program.onOffers(([offer], { launch }) => {
      seen.push(offer!);
      if (seen.length > 1) return;
      const requests = { cpu: 0.5, memory: '64Mi' };
      launch(offer!, [
        { id: 'a', command: 'date', requests, ports: [31_000], env: { LANG: 'C' } },
        { id: 'b', command: ['sleep', '1'], image: 'busybox', requests },
      ]);
    }),
  );
  await master.next('SUBSCRIBE');
  const [first, second] = [master.offer(), master.offer()];
  const { framework_id, accept } = await master.next('ACCEPT');
  expect(framework_id).toEqual({ value: 'f1' });
  expect(accept?.offer_ids).toEqual([{ value: first }]);
  const resources = [
    { name: 'cpus', type: 'SCALAR', scalar: { value: 0.5 } },
    { name: 'mem', type: 'SCALAR', scalar: { value: 64 } },
  ];
  const ports = { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 31_000, end: 31_000 }] } };
  expect(accept?.operations?.[0]?.launch?.task_infos).toEqual([
    {
      name: 'a',
      task_id: { value: 'a' },
      agent_id: { value: 'n1' },
      resources: [...resources, ports],
      command: { value: 'date', environment: { variables: [{ name: 'LANG', value: 'C' }] } },
    },
    {
      name: 'b',
      task_id: { value: 'b' },
      agent_id: { value: 'n1' },
      resources,
      command: { shell: false, value: 'sleep', arguments: ['sleep', '1'] },
      container: { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: 'busybox' } } } },
    },
  ]);
  expect((await master.next('DECLINE')).decline?.offer_ids).toEqual([{ value: second }]);
  expect(seen[0]).toMatchObject({
    node: 'n1',
    resources: { cpu: 4, memory: 1024 ** 3 },
    ports: [{ begin: 31_000, end: 31_009 }],
    labels: { 'kubernetes.io/hostname': 'n1.example', zone: 'a' },
  });
  stop();
  await master.next('TEARDOWN');
  await ended;
});

it('a framework declines an offer if a task to launch on it is invalid', async () => {
  const errors: string[] = [];
  const { master, stop, ended } = await running((program) =>
    program
      .onOffers(([offer], { launch }) => launch(offer!, [{ id: 'a', requests: { cpu: 'many' } }]))
      .onError(({ message }) => void errors.push(message)),
  );
  await master.next('SUBSCRIBE');
  const id = master.offer();
  expect((await master.next('DECLINE')).decline?.offer_ids).toEqual([{ value: id }]);
  expect(errors).toEqual([expect.stringContaining('"many" is not a quantity')]);
  stop();
  await ended;
});

it('a framework acknowledges an update after its handler returns, but not if the handler throws', async () => {
  const heard: string[] = [];
  const errors: string[] = [];
  let letGo = (): void => {};
  const { master, ended } = await running((program) =>
    program
      .onStatus(async ({ id, phase, hasEnded }, { finish }) => {
        heard.push(`${id} ${phase}`);
        if (id === 'bad') throw new Error('no disk');
        if (phase === 'Running') await new Promise<void>((resolve) => (letGo = resolve));
        if (hasEnded) finish();
      })
      .onError(({ message }) => void errors.push(message)),
  );
  await master.next('SUBSCRIBE');
  master.update('bad', 'TASK_RUNNING');
  master.update('a', 'TASK_RUNNING');
  master.update('a', 'TASK_FINISHED');
  await eventually('the second update', () => heard.length === 2);
  expect(master.calls).toEqual([]);
  letGo();
  expect((await master.next('ACKNOWLEDGE')).acknowledge?.uuid).toBe('a TASK_RUNNING');
  expect((await master.next('ACKNOWLEDGE')).acknowledge?.uuid).toBe('a TASK_FINISHED');
  await master.next('TEARDOWN');
  await ended;
  expect(heard).toEqual(['bad Running', 'a Running', 'a Succeeded']);
  expect(errors).toEqual(['no disk']);
});

it('a framework resubscribes with its ID after a lost connection and reconciles its tasks', async () => {
  const registered: string[] = [];
  const { master, ended, stop } = await running(
    (program) =>
      program
        .onRegistered(({ id }) => void registered.push(id))
        .onOffers(([offer], { launch }) => launch(offer!, [{ id: 'a', requests: { cpu: 1 } }])),
    { failoverSeconds: 3600 },
  );
  await master.next('SUBSCRIBE');
  master.offer();
  await master.next('ACCEPT');
  master.refusals.push({ status: 503, body: 'No leader elected' });
  master.hangUp();
  const again = await master.next('SUBSCRIBE');
  expect(again.framework_id).toEqual({ value: 'f1' });
  expect(again.subscribe?.framework_info).toMatchObject({ id: { value: 'f1' }, failover_timeout: 3600 });
  expect((await master.next('RECONCILE')).reconcile?.tasks).toEqual([
    { task_id: { value: 'a' }, agent_id: { value: 'n1' } },
  ]);
  stop();
  await ended;
  expect(registered).toEqual(['f1', 'f1']);
  // With a failover timeout, the framework sends no TEARDOWN, so its tasks keep running for the next
  // instance.
  expect(master.calls).toEqual([]);
});

it('a framework follows a redirect to the leader and fails if the leader rejects it', async () => {
  const leader = await FakeMaster.start();
  const follower = await FakeMaster.start();
  const location = `${leader.url.replace('http:', '')}/api/v1/scheduler`;
  follower.refusals.push({ status: 307, headers: { location } });
  const run = framework({ name: 'a', master: follower.url, logger: silentLogger }).run();
  run.catch(() => {});
  await leader.next('SUBSCRIBE');
  leader.send({ type: 'ERROR', error: { message: 'Framework has been removed' } });
  await expect(run).rejects.toThrow('Framework has been removed');

  leader.refusals.push({ status: 401, body: 'Unauthorized' });
  await expect(framework({ name: 'a', master: leader.url, logger: silentLogger }).run()).rejects.toThrow(
    'Unauthorized',
  );
});

it("a removed framework fails with the master's error and causes no unhandled socket error", async () => {
  const { master, ended } = await running(() => {});
  await master.next('SUBSCRIBE');
  master.send({ type: 'ERROR', error: { message: 'Framework has been removed' } });
  master.end();
  await expect(ended).rejects.toThrow('Framework has been removed');
  // An unhandled error event would fail the test run by the next event loop iteration.
  await setImmediate();
});

it('a framework is notified of rescinded offers, executor messages and lost nodes', async () => {
  const heard: unknown[] = [];
  const { master, stop, ended } = await running((program) =>
    program
      .onRescinded((event) => void heard.push(event))
      .onMessage(({ node, executor, data }) => void heard.push([node, executor, data.toString()]))
      .onLost((event) => void heard.push(event)),
  );
  await master.next('SUBSCRIBE');
  const ids = { agent_id: { value: 'n1' }, executor_id: { value: 'e1' } };
  master.send({ type: 'RESCIND', rescind: { offer_id: { value: 'o1' } } });
  master.send({ type: 'MESSAGE', message: { ...ids, data: Buffer.from('hello').toString('base64') } });
  master.send({ type: 'FAILURE', failure: { agent_id: ids.agent_id } });
  await eventually('all three', () => heard.length === 3);
  expect(heard).toEqual([{ offerId: 'o1' }, ['n1', 'e1', 'hello'], { node: 'n1' }]);
  stop();
  await ended;
});

it('a framework resubscribes when the master stops sending heartbeats', async () => {
  const clock = new VirtualClock();
  const master = await FakeMaster.start();
  const abort = new AbortController();
  const run = framework({ name: 'a', master: master.url, logger: silentLogger, clock }).run(abort.signal);
  await master.next('SUBSCRIBE');
  await eventually('another subscription', async () => {
    await clock.advance(10_000);
    return master.calls.some(({ type }) => type === 'SUBSCRIBE');
  });
  abort.abort();
  await run;
});

it('a framework authenticates with its principal and secret', async () => {
  const master = await FakeMaster.start();
  const who = { principal: 'crawler', secret: 'hush' };
  const run = framework({ name: 'a', master: master.url, logger: silentLogger, ...who }).run();
  run.catch(() => {});
  const { subscribe } = await master.next('SUBSCRIBE');
  expect(subscribe?.framework_info.principal).toBe('crawler');
  expect(master.authorization).toBe(`Basic ${Buffer.from('crawler:hush').toString('base64')}`);
  master.send({ type: 'ERROR', error: { message: 'enough' } });
  await expect(run).rejects.toThrow('enough');
});
