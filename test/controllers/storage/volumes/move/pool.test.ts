// @module-tag ci
/** Scale-down of a node pool whose machine holds a local volume. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { poolLabel } from '../../../../../api/kinds/nodes/node-labels.ts';
import { Node, NodePool, Task, VolumeMove } from '../../../../../api/kinds/resources.ts';
import { newPool } from '../../../autoscaling/node-pool/world.ts';
import { MoveCluster } from './move-cluster.ts';

let world: MoveCluster;
const nodes = async () => (await world.client.list(Node)).items;
const phases = async () => (await world.client.list(VolumeMove)).items.map(({ status }) => status.phase);

/** The pool has n1, with the volume, and n2, with a task that cannot move. It needs only one of them. */
async function createPool(moveVolumes: boolean): Promise<void> {
  const { spec } = newPool({ min: 1, idleAfter: '10s', moveVolumes });
  await world.client.create(NodePool, { metadata: { name: 'big' }, spec });
}

beforeEach(async () => {
  world = await MoveCluster.start();
  await world.run('db', ['data']);
  await world.client.delete(Node, { name: 'n3' });
  await world.line.gantry(`label node n1 ${poolLabel}=big`);
  await world.line.gantry(`label node n2 ${poolLabel}=big`);
  await world.client.create(Task, {
    metadata: { namespace: 'default', name: 'batch' },
    spec: { nodeName: 'n2', restartPolicy: 'Never', containers: [{ name: 'main', image: 'busybox' }] },
  });
});
afterEach(() => world.stop());

it('a pool with moveVolumes moves the volume, and then removes the node', async () => {
  await createPool(true);
  await world.until(async () => (await nodes()).length === 1);
  await world.expectSettledOn('n2');
});

it('a pool keeps the node if the move fails', async () => {
  world.senderEnd = 'Failed';
  await createPool(true);
  await world.until(async () => (await phases()).includes('Failed'));
  await world.until(async () => (await nodes()).every(({ spec }) => !spec.unschedulable));
  await world.line.cluster.endTasks('batch');
  await world.expectSettledOn('n1');
});

it('a pool without moveVolumes moves nothing', async () => {
  await createPool(false);
  await world.line.cluster.clock.advance(45_000);
  expect([(await nodes()).length, await phases()]).toEqual([2, []]);
});
