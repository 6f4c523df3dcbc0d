/** The alerts of an Application. The test writes the status as the deployer would. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Application } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { applicationAlertController } from '../../../../controllers/monitoring/alerts/reconcile.ts';
import { AlertWorld, toSlack } from './world.ts';

let world: AlertWorld;
const metadata = { namespace: 'default', name: 'shop' };
const now = (): string => timestamp(world.cluster.clock.now());

beforeEach(async () => {
  world = await AlertWorld.start(() => [applicationAlertController]);
  const spec = { source: { url: 'https://git.example/shop.git' }, notify: [toSlack] };
  await world.cluster.client.create(Application, { metadata, spec });
});
afterEach(() => world.stop());

async function report(status: object, seconds: number): Promise<void> {
  await world.cluster.client.patch(
    Application,
    metadata,
    { type: 'merge', body: { status } },
    { subresource: 'status' },
  );
  await world.passes(seconds);
}

test('a failed release raises one alert, which lasts until a release succeeds', async () => {
  const failed = { number: 1, phase: 'RolledBack', time: now(), message: 'job/migrate failed' };
  await report({ releases: [failed] }, 100);
  await world.stopControllers();
  await world.startControllers();
  await report({ releases: [failed, { ...failed, number: 2, phase: 'Underway' }] }, 100);
  expect(world.messages.map(({ text }) => text)).toEqual([
    expect.stringMatching(
      /^application default\/shop failed: release 1 was rolled back: job\/migrate failed\n.*gantry why application\/shop$/,
    ),
  ]);
  await report({ releases: [failed, { ...failed, number: 2, phase: 'Succeeded' }] }, 100);
  expect(world.titles.slice(1)).toEqual(['application default/shop recovered']);
});

test('a repository raises an alert once it has been unreachable for two minutes', async () => {
  const source = (status: string) => ({
    conditions: [
      {
        type: 'SourceAvailable',
        status,
        reason: 'Checked',
        message: 'connection refused',
        lastTransitionTime: now(),
      },
    ],
  });
  await report(source('False'), 60);
  await report(source('True'), 200);
  expect(world.titles).toEqual([]);
  await report(source('False'), 130);
  await report(source('True'), 100);
  expect(world.messages.map(({ text }) => text.split('\n')[0])).toEqual([
    'application default/shop stuck: connection refused',
    'application default/shop recovered: the problem has ended (connection refused)',
  ]);
});
