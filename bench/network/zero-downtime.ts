/**
 * Counts failed requests through a Gateway and an Ingress during a rolling update, a scale-down, a node
 * drain, and the loss of the node that announces the Gateway's address. The three nodes and the external
 * client are network namespaces. Requires root.
 */
import type { Service, Task } from '../../api/kinds/resources.ts';
import { announcingNodeAnnotation } from '../../api/kinds/services/load-balancer.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { eventually } from '../../test/kit/eventually.ts';
import type { SeparateMachine } from '../../test/kit/world/separate-machine.ts';
import { separateMachines } from '../../test/kit/world/world.ts';
import type { RequestResult } from '../kit/steady-load.ts';
import type { Table } from '../kit/table.ts';
import { gatewayAddress, startLoad, webObjects } from '../kit/web-service.ts';

type Machines = Record<'n1' | 'n2' | 'n3' | 'visitor', SeparateMachine>;

const afterwardsMs = 5000;

/**
 * The disruptions to test. Each may return the time from which requests are counted. None affects n1, whose
 * Ingress proxy receives the requests.
 */
const events: Record<string, (machines: Machines) => Promise<number | undefined>> = {
  'a rolling update': async ({ n1 }) => {
    await n1.gantry('rollout', 'restart', 'job/web');
    await n1.gantry('rollout', 'status', 'job/web');
    return undefined;
  },
  "the node with the Gateway's address is disconnected": async (machines) => {
    const lost = await answeringNode(machines);
    await lost.plug('down');
    const lostMs = systemClock.now();
    await eventually(
      'another node announces the address',
      async () => (await answeringNode(machines)) !== lost,
    ).finally(() => sleep(systemClock, afterwardsMs));
    await lost.plug('up');
    return lostMs;
  },
  'scale-down from four tasks to three': async ({ n1 }) =>
    void (await n1.gantry('scale', 'job/web', '--replicas', '3')),
  "the node with the Gateway's address is drained": async (machines) =>
    void (await machines.n1.gantry('drain', (await answeringNode(machines)).name)),
};

export async function run(): Promise<Table> {
  const { machines, remove } = await separateMachines('n1', 'n2', 'n3', 'visitor');
  try {
    await startCluster(machines);
    const ways = { Gateway: `http://${gatewayAddress}/`, Ingress: `http://${machines.n1.address}/` };
    const rows: Table['rows'] = [];
    for (const [name, happen] of Object.entries(events)) {
      await untilReady(machines, Object.values(ways));
      const ends = await Promise.all(Object.values(ways).map((url) => startLoad(machines.visitor, url)));
      const fromMs = (await happen(machines)) ?? 0;
      await sleep(systemClock, afterwardsMs);
      const endings = await Promise.all(ends.map((end) => end(fromMs)));
      rows.push(...Object.keys(ways).map((way, at) => [name, way, ...cellsOf(endings[at]!)]));
    }
    return {
      title: '200 requests per second through each of Gateway and Ingress, one connection per request',
      columns: ['disruption', 'path', 'requests', 'failed', 'slowest, s'],
      rows,
      notes: ['Requests that started before the node was disconnected are not counted.'],
    };
  } finally {
    for (const machine of Object.values(machines)) await machine.plug('up');
    await remove();
  }
}

async function startCluster({ n1, n2, n3 }: Machines): Promise<void> {
  const flags = ['--address', n1.address, '--load-balancer-addresses', gatewayAddress];
  const { stdout } = await n1.run('server', '--node-name', 'n1', ...flags);
  const [, token = ''] = /--token (\S+)/.exec(stdout) ?? [];
  for (const machine of [n2, n3])
    await machine.run('join', n1.address, '--token', token, '--node-name', machine.name);
  await n1.gantry('cordon', 'n1');
  await n1.apply({ apiVersion: 'v1', kind: 'List', items: webObjects() });
}

async function list<T>({ n1 }: Machines, ...words: string[]): Promise<T[]> {
  return JSON.parse((await n1.gantry('get', ...words, '-o', 'json')).stdout).items;
}

function untilReady(machines: Machines, urls: readonly string[]): Promise<boolean> {
  return eventually('all tasks are ready and respond', async () => {
    const tasks = await list<Task>(machines, 'tasks', '-A');
    const answers = await Promise.all(urls.map((url) => machines.visitor.ask(url)));
    const areReady = tasks.every(({ status }) => isConditionTrue(status.conditions, 'Ready'));
    return areReady && answers.every((answer) => answer === 'ok');
  });
}

function answeringNode(machines: Machines): Promise<SeparateMachine> {
  return eventually('a node announces the address', async () => {
    const [service] = await list<Service>(
      machines,
      'services',
      '-n',
      'kube-system',
      '-l',
      'gantry.dev/gateway',
    );
    const node = service?.metadata.annotations?.[announcingNodeAnnotation];
    return Object.values(machines).find(({ name }) => name === node);
  });
}

function cellsOf(endings: readonly RequestResult[]): (string | number)[] {
  const failed = endings.map(({ status }) => status).filter((status) => status !== 200);
  const how = failed.length === 0 ? '' : ` (${[...new Set(failed)].join(', ')})`;
  return [endings.length, `${failed.length}${how}`, Math.max(...endings.map(({ tookMs }) => tookMs)) / 1000];
}
