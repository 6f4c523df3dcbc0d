// @module-tag ci
/** Runs components that really hang, exhaust their heap and crash, under the real supervisor and API server. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { ConfigMap, Namespace, Task } from '../../api/kinds/resources.ts';
import { componentNames } from '../../api/server/user.ts';
import { controlPlaneHealth } from '../../cluster/control-plane-status.ts';
import { identify, signal } from '../../cluster/host/process-identity.ts';
import { readComponents, Supervisor } from '../../cluster/supervisor.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { ControlPlane } from '../controllers/control-plane.ts';
import { eventually } from '../kit/eventually.ts';
import { linux, needs } from '../kit/prerequisites.ts';

const namespace = 'team';
const timeoutMs = 240_000;
const options = { ...needs(linux), timeout: 2 * timeoutMs };
/** Makes the supervisor look ten times as often, to match the short limits. */
const clock: Clock = { ...systemClock, after: (ms, callback) => systemClock.after(ms / 10, callback) };
const hangLimits = { cpuMs: 3000, asleepMs: 5000 };

let scratch: string;
let home: { partsFile: string; heartbeats: string };
let plane: ControlPlane;
let supervisor: Supervisor | undefined;

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), 'gantry-hung-'));
  home = { partsFile: join(scratch, 'parts.json'), heartbeats: join(scratch, 'heartbeats') };
  await build({
    entryPoints: [join(import.meta.dirname, 'faulty-component.ts')],
    outfile: join(scratch, 'component.cjs'),
    bundle: true,
    platform: 'node',
    logLevel: 'error',
  });
});
afterAll(() => rm(scratch, { recursive: true, force: true }));

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.client.create(Namespace, { metadata: { name: namespace } });
});

afterEach(async () => {
  await supervisor?.stop();
  for (const part of Object.values((await readComponents(home)).parts)) signal(part, 'SIGKILL');
  await rm(home.partsFile, { force: true });
  await plane.stop();
});

async function supervise(name: 'controllers' | 'scheduler'): Promise<void> {
  const kubeconfig = join(scratch, 'kubeconfig');
  await plane.listen(kubeconfig, { name: componentNames[name], groups: ['system:authenticated'] });
  supervisor = new Supervisor(home, {
    clock,
    logger: silentLogger,
    self: identify(process.pid)!,
    hangLimits,
  });
  const program = [
    process.execPath,
    '--max-old-space-size=200',
    join(scratch, 'component.cjs'),
    name,
    kubeconfig,
  ];
  const args = ['-c', 'ulimit -c 0; exec "$@"', 'sh', ...program];
  await supervisor.start([{ name, command: 'sh', args, logFile: join(scratch, `${name}.log`) }]);
}

async function quarantined(): Promise<string[]> {
  const { rows } = await controlPlaneHealth(plane.client, systemClock.now());
  return rows.filter(({ part }) => part === 'quarantine').map(({ message }) => message);
}

const untilQuarantined = (): Promise<boolean> =>
  eventually('an object is quarantined', async () => (await quarantined()).length > 0, timeoutMs);

const createConfigMap = (name: string, labels = {}): Promise<ConfigMap> =>
  plane.client.create(ConfigMap, { metadata: { namespace, name, labels }, data: { state: 'new' } });

const untilReconciled = (name: string): Promise<boolean> =>
  eventually(`${name} is reconciled`, async () => {
    return (await plane.client.get(ConfigMap, { namespace, name })).data?.['state'] === 'reconciled';
  });

test.for([
  { fault: 'spin', outcome: 'hang', restarts: 2 },
  { fault: 'spin-in-promises', outcome: 'hang', restarts: 2 },
  { fault: 'block', outcome: 'hang', restarts: 2 },
  { fault: 'memory', outcome: 'run out of memory or abort', restarts: 2 },
  { fault: 'reject', outcome: 'crash with an uncaught error', restarts: 3 },
])(
  'the object with the fault $fault is quarantined, and no other',
  options,
  async ({ fault, outcome, restarts }) => {
    for (const name of ['a', 'b', 'c', 'x', 'y', 'z']) await createConfigMap(name);
    await createConfigMap('m', { fault });
    await supervise('controllers');
    await untilQuarantined();
    await createConfigMap('later');
    await untilReconciled('later');
    expect(await quarantined()).toEqual([
      expect.stringContaining(`ConfigMap team/m made controllers ${outcome} at`),
    ]);

    const body = { metadata: { labels: { fault: null } } };
    await plane.client.patch(ConfigMap, { namespace, name: 'm' }, { type: 'merge', body });
    await untilReconciled('m');
    expect(await quarantined()).toEqual([]);
    expect((await readComponents(home)).parts['controllers']?.restarts).toBe(restarts);
  },
);

test('a task that makes the scheduler hang is quarantined, and other tasks are bound', options, async () => {
  await plane.addNode('n1');
  const spec = { containers: [{ name: 'main', command: ['true'] }] };
  for (const name of ['a', 'bad', 'c'])
    await plane.client.create(Task, { metadata: { namespace, name }, spec });
  await supervise('scheduler');
  await untilQuarantined();
  const nodes = async () => (await plane.tasks(namespace)).map((task) => task.spec.nodeName ?? '-').join(' ');
  await eventually('the other tasks are bound', async () => (await nodes()) === 'n1 - n1');
  expect(await quarantined()).toEqual([expect.stringContaining('Task team/bad made scheduler hang at')]);
  await plane.client.delete(Task, { namespace, name: 'bad' });
  expect(await quarantined()).toEqual([]);
});
