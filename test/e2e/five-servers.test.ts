// @module-tag release
/**
 * Five servers lose two at once, among them the leaders of etcd and the controllers, while a client writes.
 * Each server is also a node, with a task of a web service.
 */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';
import { separateMachines } from '../kit/world/world.ts';
import { manifest } from './features/test-namespace.ts';

let servers: SeparateMachine[];
let lost: SeparateMachine[];
let survivors: SeparateMachine[];
let client: SeparateMachine;
let remove: (() => Promise<void>) | undefined;
const acknowledged: string[] = [];

const status = async (): Promise<string> => (await client.tryGantry('status')).stdout;
const namesOf = (machines: SeparateMachine[]): string[] => machines.map(({ name }) => name);

function job(name: string, spec: object, taskSpec: object): object {
  const template = {
    metadata: { labels: { app: name } },
    spec: { terminationGracePeriodSeconds: 1, ...taskSpec },
  };
  return manifest('gantry.dev/v1', 'Job', name, { spec: { ...spec, template } });
}

const sleeper = { containers: [{ name: 'main', command: ['sleep', 'infinity'] }] };
const onePerNode = (app: string): object => ({
  topologySpreadConstraints: [
    {
      maxSkew: 1,
      topologyKey: 'kubernetes.io/hostname',
      whenUnsatisfiable: 'ScheduleAnyway',
      labelSelector: { matchLabels: { app } },
    },
  ],
});

async function runningTasks(app: string): Promise<Task[]> {
  const { stdout } = await client.gantry('get', 'tasks', '-l', `app=${app}`, '-o', 'json');
  return (JSON.parse(stdout).items as Task[]).filter(({ status }) => status.phase === 'Running');
}

const nodesOf = async (app: string): Promise<unknown[]> =>
  (await runningTasks(app)).map(({ spec }) => spec.nodeName).sort();

/** Each web server answers with a value that it chose at its start, so a restart changes the answer. */
const webAnswers = (machines: SeparateMachine[]): Promise<unknown[]> =>
  Promise.all(machines.map(({ address }) => client.ask(`http://${address}:8099/`, '--max-time', '20')));

async function joinAsServer(machine: SeparateMachine, by: SeparateMachine): Promise<void> {
  const token = (await by.gantry('token', 'create', '--server')).stdout.match(/[\w-]+\.[\w-]+\.[\w-]+/)![0];
  await machine.run('join', by.address, '--server', '--token', token, '--node-name', machine.name);
}

async function moreWrites(): Promise<void> {
  const wanted = acknowledged.length + 20;
  await eventually('the cluster acknowledges writes', () => acknowledged.length >= wanted);
}

async function expectEveryWriteOn(machines: SeparateMachine[]): Promise<void> {
  for (const machine of machines) {
    const wanted = acknowledged.map((name) => `configmap/${name}`);
    // Unlike `gantry`, kubectl does not switch to another server.
    const server = `--server=https://${machine.address}:6443`;
    const stored = new Set((await machine.kubectl(server, 'get', 'configmaps', '-o', 'name')).split('\n'));
    expect(
      wanted.filter((name) => !stored.has(name)),
      `missing on ${machine.name}`,
    ).toEqual([]);
  }
}

beforeAll(async () => {
  const made = await separateMachines('five1', 'five2', 'five3', 'five4', 'five5', 'five-client');
  ({ remove } = made);
  client = made.machines['five-client'];
  servers = Object.values(made.machines).filter((machine) => machine !== client);
  const [first, ...others] = servers as [SeparateMachine, ...SeparateMachine[]];
  await first.run('server', '--node-name', first.name);
  for (const machine of others) await joinAsServer(machine, first);

  const kubeconfig = join(client.directory, 'kubeconfig');
  copyFileSync(join(first.directory, 'config/admin.kubeconfig'), kubeconfig);
  const script = 'cd /dev/shm; cat /proc/sys/kernel/random/uuid >index.html; exec busybox httpd -f -p 8099';
  const web = { name: 'main', command: ['sh', '-ec', script] };
  const readinessProbe = { tcpSocket: { port: 8099 } };
  await client.apply(job('web', { type: 'PerNode' }, { containers: [{ ...web, readinessProbe }] }));
  const spec = { type: 'Service', replicas: 5, disconnect: { lostAfterSeconds: 5 } };
  await client.apply(job('spread', spec, { ...sleeper, ...onePerNode('spread') }));

  const program = join(import.meta.dirname, 'steady-writer.ts');
  const writer = client.start(process.execPath, program, kubeconfig);
  createInterface({ input: writer.stdout }).on('line', (name) => acknowledged.push(name));
  // The writer ends with its machine.
  writer.catch(() => undefined);
}, 900_000);
afterAll(() => remove?.());

it('three of five servers keep every write, keep their tasks, and schedule new ones', async () => {
  const rows = await eventuallyPasses(async () => {
    const rows = await status();
    expect(rows).toContain('5 of 5 voting members healthy; tolerates 2 failures');
    return rows;
  });
  const leaders = [/^etcd (\S+) .*: leader/m, /led by controllers-on-(\S+)/].map(
    (pattern) => pattern.exec(rows)![1],
  );
  const leadersFirst = [...new Set([...leaders, ...namesOf(servers)])].map(
    (name) => servers.find((each) => each.name === name)!,
  );
  [lost, survivors] = [leadersFirst.slice(0, 2), leadersFirst.slice(2)];
  const answers = await webAnswers(survivors);
  expect(answers).not.toContain(undefined);
  expect(await nodesOf('spread')).toEqual(namesOf(servers));
  await moreWrites();

  await Promise.all(lost.map((machine) => machine.cutPower()));
  expect(await webAnswers(survivors)).toEqual(answers);
  await moreWrites();
  await expectEveryWriteOn(survivors);
  await eventuallyPasses(async () =>
    expect(await status()).toContain('3 of 5 voting members healthy; cannot tolerate a failure'),
  );
  await eventuallyPasses(async () => {
    const nodes = await nodesOf('spread');
    expect(nodes).toHaveLength(5);
    expect(namesOf(survivors)).toEqual(expect.arrayContaining(nodes));
  }, 180_000);
  const batch = { containers: [{ name: 'main', command: ['echo', 'scheduled'] }] };
  await client.apply(job('batch', { completions: 3, parallelism: 3 }, batch));
  expect((await client.gantry('logs', 'batch-0-0')).stdout).toBe('scheduled');
  expect(await webAnswers(survivors)).toEqual(answers);
});

it('one lost server restarts, an empty machine replaces the other, and both have every write', async () => {
  const [restarted, replaced] = lost as [SeparateMachine, SeparateMachine];
  await restarted.powerCycle();
  await restarted.run('server');
  // Without a link, `leave` only empties the machine.
  await replaced.run('leave', '--force');
  await replaced.powerCycle();
  await survivors[0]!.gantry('remove', `node/${replaced.name}`);
  await joinAsServer(replaced, survivors[0]!);

  await eventuallyPasses(async () => {
    const { exitCode, stdout } = await client.tryGantry('status');
    expect(stdout).toContain('5 of 5 voting members healthy; tolerates 2 failures');
    expect(exitCode, stdout).toBe(0);
  });
  await moreWrites();
  await expectEveryWriteOn(servers);
  await eventuallyPasses(async () => expect(await nodesOf('web')).toEqual(namesOf(servers)));
  expect(await nodesOf('spread')).toHaveLength(5);
});

it('a server leaves while the first one is switched off', async () => {
  await servers[0]!.cutPower();
  await eventuallyPasses(async () => expect(await status()).toContain('4 of 5 voting members healthy'));
  await moreWrites();
  await servers[4]!.run('leave');
  await eventuallyPasses(async () => expect(await status()).not.toContain(`etcd ${servers[4]!.name}`));
  await moreWrites();
});
