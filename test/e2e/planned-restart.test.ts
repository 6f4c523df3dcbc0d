// @module-tag release
/**
 * Tests stopping and starting a cluster with its data: tasks resume immediately, and no volume is silently
 * replaced by an empty one.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Event, Task } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('planned-restart');
beforeAll(() => cluster.up('--nodes', '1'));
afterAll(() => cluster.remove());

const claim = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'data' },
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '8Mi' } } },
};
const job = {
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'db' },
  spec: {
    type: 'Service',
    template: {
      spec: {
        terminationGracePeriodSeconds: 1,
        containers: [
          {
            name: 'main',
            command: [
              'sh',
              '-c',
              'trap "echo ended >> /data/log; exit" TERM; echo begun >> /data/log; while true; do sleep 0.1; done',
            ],
            volumeMounts: [{ name: 'data', mountPath: '/data' }],
          },
        ],
        volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
      },
    },
  },
};

async function restart(meanwhile = () => {}): Promise<void> {
  await cluster.succeed('down', '--name', cluster.name, '--keep-data');
  meanwhile();
  await cluster.up();
}
const container = async () =>
  (await cluster.json<Task>('get', 'task', 'db-0-0')).status.containerStatuses?.[0];
const log = async (): Promise<string> =>
  (await cluster.gantry(['exec', 'db-0-0', '--', 'cat', '/data/log'])).stdout;

it('a task terminates gracefully with its cluster, and restarts with it without back-off', async () => {
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [claim, job] });
  expect(await cluster.gantry(['apply', '--wait', '-f', '-'], { input })).toMatchObject({ exitCode: 0 });
  for (const restarts of [1, 2, 3]) {
    await restart();
    await eventually('it runs again', async () => (await container())?.restartCount === restarts);
    expect((await container())?.lastState?.terminated).toMatchObject({
      message: 'the container was stopped because the cluster was stopped',
    });
  }
  await eventually('its data is there', async () => (await log()) === `${'begun\nended\n'.repeat(3)}begun`);
  const { items } = await cluster.json<{ items: Event[] }>('get', 'events');
  expect(items.filter(({ reason }) => reason === 'BackOff')).toEqual([]);
});

it('a task waits for a missing volume until an administrator allows an empty one', async () => {
  await restart(() => rmSync(join(cluster.directory, 'nodes/n1/persistent'), { recursive: true }));
  const why = await eventually('its task waits, and says what for', async () => {
    const { message = '' } = (await container())?.state.waiting ?? {};
    return message.includes('of claim "data" is missing from node n1') && message;
  });
  const [, command = ''] = /'gantry (annotate pv .*)'/.exec(why) ?? [];
  await cluster.succeed(...command.split(' '));
  await eventually('it begins on nothing', async () => (await log()) === 'begun');
});
