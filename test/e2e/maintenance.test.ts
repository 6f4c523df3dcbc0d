// @module-tag release
/**
 * Maintains four simulated machines, three of them servers, under load. The machines share this host, so the
 * reboot command only creates a file. The test then cuts that machine's power, and starts it with a new boot ID.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { NodeMaintenance } from '../../api/kinds/resources.ts';
import type { RequestResult } from '../../bench/kit/steady-load.ts';
import { gatewayAddress, startLoad, webObjects } from '../../bench/kit/web-service.ts';
import { eventually } from '../kit/eventually.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';
import { separateMachines } from '../kit/world/world.ts';

const names = ['fleet1', 'fleet2', 'fleet3', 'fleet4'] as const;
const url = `http://${gatewayAddress}/`;
const slowMs = 900_000;

/** Returns the smallest number of moments such that each request was in flight at one of them. */
function countMoments(requests: RequestResult[]): number {
  const endOf = ({ startMs, tookMs }: RequestResult): number => startMs + tookMs;
  const moments: number[] = [];
  for (const request of requests.toSorted((left, right) => endOf(left) - endOf(right)))
    if (request.startMs > (moments.at(-1) ?? -1)) moments.push(endOf(request));
  return moments.length;
}

describe('four machines', { timeout: slowMs }, () => {
  let machines: Record<(typeof names)[number] | 'outsider', SeparateMachine>;
  let remove: () => Promise<void>;
  /** The command that starts each machine again. */
  const startCommands = new Map<string, [string, ...string[]]>();

  const path = (name: string): string => join(dirname(machines.fleet1.directory), name);
  const shell = (script: string): string[] => ['sh', '-ec', `cd "$0"; ${script}`, path('.')];
  const gantry = async (...args: string[]): Promise<string> =>
    (await machines.fleet1.tryGantry(...args)).stdout;

  function manifest(kind: string, name: string, spec: object): string {
    writeFileSync(
      path('object.json'),
      JSON.stringify({ apiVersion: 'gantry.dev/v1', kind, metadata: { name }, spec }),
    );
    return path('object.json');
  }

  async function rebootIfAsked(): Promise<void> {
    for (const name of names.filter((one) => existsSync(path(`${one}.reboot`)))) {
      rmSync(path(`${name}.reboot`));
      await machines[name].powerCycle();
      await machines[name].run(...startCommands.get(name)!);
    }
  }

  function outcomeOf(name: string): Promise<string> {
    return eventually(
      'the round ends',
      async () => {
        await rebootIfAsked();
        const { status }: NodeMaintenance = JSON.parse(
          await gantry('get', `nodemaintenance/${name}`, '-o', 'json'),
        );
        return status.conditions?.find(({ type }) => type === 'Complete' || type === 'Failed')?.message;
      },
      slowMs / 3,
    );
  }

  beforeAll(async () => {
    ({ machines, remove } = await separateMachines('fleet1', 'fleet2', 'fleet3', 'fleet4', 'outsider'));
    const { address } = machines.fleet1;
    await machines.fleet1.run(
      'server',
      '--node-name',
      'fleet1',
      '--address',
      address,
      '--load-balancer-addresses',
      gatewayAddress,
    );
    startCommands.set('fleet1', ['server']);
    for (const name of names.slice(1)) {
      const role = name === 'fleet4' ? [] : ['--server'];
      const [token = ''] = /[\w-]+\.[\w-]+\.[\w-]+/.exec(await gantry('token', 'create', ...role)) ?? [];
      const flags = [address, '--token', token, '--node-name', name, ...role];
      await machines[name].run('join', ...flags);
      startCommands.set(name, role.length > 0 ? ['server'] : ['join', ...flags]);
    }
  }, slowMs);
  afterAll(() => remove(), slowMs);

  test('the plan puts each etcd member in a batch of its own', async () => {
    const file = manifest('NodeMaintenance', 'all', { concurrency: 4, update: { command: ['true'] } });
    expect(await gantry('plan', 'maintenance', '-f', file)).toMatch(/fleet1,fleet4\n.*fleet2\n.*fleet3\n/);
  });

  test('a reboot that is not required is skipped, and a failed check is explained', async () => {
    await gantry(
      'apply',
      '-f',
      manifest('NodeMaintenance', 'broken', {
        nodeSelector: { matchLabels: { 'kubernetes.io/hostname': 'fleet4' } },
        reboot: { policy: 'IfRequired', requiredFile: path('missing'), command: ['false'] },
        check: { command: shell('echo "no disk on $NODE_NAME"; exit 3') },
      }),
    );
    expect(await outcomeOf('broken')).toContain('exited with code 3: no disk on fleet4');
    await gantry('delete', 'nodemaintenance/broken');
    expect(await gantry('uncordon', 'fleet4')).toBe('node/fleet4 uncordoned');
  });

  test('all are updated and rebooted in turn under 200 requests a second, and keep serving', async () => {
    await machines.fleet1.apply({
      apiVersion: 'v1',
      kind: 'List',
      items: webObjects({ terminationGracePeriodSeconds: 10 }).filter(({ kind }) => kind !== 'Ingress'),
    });
    await eventually('the Gateway responds', async () => (await machines.outsider.ask(url)) === 'ok');
    const endLoad = await startLoad(machines.outsider, url);
    await gantry(
      'apply',
      '-f',
      manifest('NodeMaintenance', 'patch', {
        update: { command: shell('echo update $NODE_NAME >> log; touch required') },
        reboot: {
          policy: 'IfRequired',
          requiredFile: path('required'),
          command: shell('echo restart $NODE_NAME >> log; touch $NODE_NAME.reboot'),
        },
        check: { command: shell('echo check $NODE_NAME >> log') },
      }),
    );
    const outcome = await outcomeOf('patch').catch(String);
    const results = await endLoad(0);
    const failed = results.filter(({ status }) => status !== 200);
    console.log(`${results.length} requests, ${failed.length} failed at ${countMoments(failed)} moments`);
    expect(outcome).toContain('4 of 4 nodes updated');
    expect(readFileSync(path('log'), 'utf8')).toBe(
      names.map((name) => `update ${name}\nrestart ${name}\ncheck ${name}\n`).join(''),
    );
    // The Gateway's address leaves each machine at most once, which resets the connections that are open then.
    expect(failed.filter(({ status }) => status !== 'ECONNRESET')).toEqual([]);
    expect(countMoments(failed)).toBeLessThanOrEqual(names.length);
  });
});
