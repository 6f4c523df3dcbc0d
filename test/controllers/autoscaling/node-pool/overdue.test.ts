/** Tests overdue machines, which take much longer to join than earlier machines of their pool did. */
import { beforeEach, expect, test } from 'vitest';
import { updateJoinTimeEstimate } from '../../../../api/kinds/autoscaling/pool-join-time.ts';
import { requeueDelayMs } from '../../../../controllers/autoscaling/node-pool/requeue-delay.ts';
import { newPool, PoolWorld } from './world.ts';

let world: PoolWorld;

function after(seconds: number, joining: readonly string[] = []): void {
  world.nowMs += seconds * 1000;
  for (const id of joining) world.join(id);
  world.settle();
}

function want(count: number): string[] {
  world.want(count);
  world.settle();
  return world.machines('Arriving');
}

beforeEach(() => {
  world = new PoolWorld(newPool({ max: 10 }));
  after(60, want(1));
});

test('an overdue machine gets a replacement, and its timeout does not count as a provider failure', () => {
  expect(world.pool.status.arrivalSeconds).toBe(60);
  const [lost] = want(2);
  after(80);
  expect(world.machines('Arriving')).toEqual([lost]);
  expect(requeueDelayMs(world.pool, world.nowMs)).toBe(10_001);
  after(10);
  const [, another = ''] = world.machines('Arriving');
  after(60, [another]);
  expect(world.pool.status).toMatchObject({ ready: 2, arriving: 1 });
  world.nowMs += 150_000;
  expect(world.turn()).toEqual(['MachineNotArrived']);
  world.settle();
  expect(world.pool.status.failures).toBeUndefined();
  expect([world.condition('Provisioned'), world.rented.size]).toEqual(['AsWanted', 2]);
});

test('an overdue machine that joins becomes a normal node and raises the expected join time', () => {
  const [late = ''] = want(2);
  after(90);
  after(30, [late]);
  expect(world.pool.status).toMatchObject({ ready: 2, arriving: 1, arrivalSeconds: 120 });
});

test('each overdue machine gets only one replacement when no machines join', () => {
  want(4);
  for (let turn = 0; turn < 29; turn++) after(10);
  expect(world.machines('Arriving')).toHaveLength(6);
  world.pass(60);
  expect([world.condition('Provisioned'), world.rented.size <= 2]).toEqual(['ProviderFails', true]);
});

test('replacements never take the pool above spec.max', () => {
  want(9);
  after(200);
  expect(world.rented.size).toBe(10);
});

test("the join time comes from the Node's creation time, however late the controller reconciles", () => {
  const [id = ''] = want(2);
  world.nowMs += 70_000;
  world.join(id);
  after(3600);
  expect(world.pool.status.arrivalSeconds).toBe(70);
});

test('the expected join time decays after a slow machine as fast ones join', () => {
  let seconds = updateJoinTimeEstimate(60, 280);
  expect(updateJoinTimeEstimate(seconds, 60)).toBeGreaterThan(260);
  for (let machine = 0; machine < 60; machine++) seconds = updateJoinTimeEstimate(seconds, 60);
  expect(seconds).toBe(60);
});
