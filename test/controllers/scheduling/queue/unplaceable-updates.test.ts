// @module-tag ci
/** Tests that an update whose tasks find no node is rolled back, although its queue takes their capacity away. */
import { expect, onTestFinished, test } from 'vitest';
import { Job, Queue } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { key, ServiceCluster } from '../../workloads/release/service-cluster.ts';

const release = { steps: [{ traffic: '5%', pause: 'manual' }] };

test.each([
  ['a rolling update', 2, { autoRevert: true }],
  ['a staged release', 2, { release }],
  ['the staged release of a single replica', 1, { release }],
])(
  '%s gives its surge capacity to the next job, and misses its deadline',
  async (_name, replicas, features) => {
    const web = await ServiceCluster.start('job');
    onTestFinished(() => web.stop());
    const { clock } = web.line.cluster;
    const statusOf = async (name: string) => (await web.client.get(Job, { ...key, name })).status;
    const create = (name: string, replicas: number, features: object) => {
      const { spec } = web.manifest(features);
      return web.client.create(Job, {
        metadata: { ...key, name },
        spec: { ...spec, replicas, queue: 'team' },
      });
    };
    const room = { cpu: `${100 * (replicas + 1)}m` };
    await web.client.create(Queue, { metadata: { name: 'team' }, spec: { guaranteed: room, limit: room } });
    await create('web', replicas, features);
    await web.until(async () => (await statusOf('web')).stableTemplate);
    await web.setContainer({ image: 'unplaceable' });
    await web.until(async () => (await web.tasks()).length > replicas);
    const startMs = clock.now();
    const minutes = () => (clock.now() - startMs) / 60_000;
    await create('next', 1, {});
    await web.until(async () => (await statusOf('next')).readyReplicas, 10_000);
    expect(minutes()).toBeGreaterThanOrEqual(4);
    const conditions = async () => (await statusOf('web')).conditions;
    const isReverted = async () => conditionOf(await conditions(), 'Reverted')?.status === 'True';
    await web.until(async () => minutes() > 8, 10_000);
    const { reason } = conditionOf(await conditions(), 'Admitted') ?? {};
    await web.until(async () => minutes() > 12 || (await isReverted()), 10_000);
    expect([reason, await isReverted()]).toEqual(['PlacementTimeout', true]);
  },
);
