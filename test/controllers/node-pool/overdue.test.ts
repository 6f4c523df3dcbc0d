/** A machine that takes much longer than the others of its pool did. */
import { beforeEach, expect, test } from 'vitest';
import { arrivalSecondsAfter } from '../../../api/kinds/autoscaling/pool-arrivals.ts';
import { nextLookMs } from '../../../controllers/node-pool/next-look.ts';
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

test('another is fetched for it, and its end is nothing against the provider', () => {
  expect(world.pool.status.arrivalSeconds).toBe(60);
  const [lost] = want(2);
  after(80);
  expect(world.machines('Arriving')).toEqual([lost]);
  expect(nextLookMs(world.pool, world.nowMs)).toBe(10_001);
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

test('when it comes after all it is a node like the others, and the next may take as long', () => {
  const [late = ''] = want(2);
  after(90);
  after(30, [late]);
  expect(world.pool.status).toMatchObject({ ready: 2, arriving: 1, arrivalSeconds: 120 });
});

test('where none comes any more, each has one other fetched for it, and no more', () => {
  want(4);
  for (let turn = 0; turn < 29; turn++) after(10);
  expect(world.machines('Arriving')).toHaveLength(6);
  world.pass(60);
  expect([world.condition('Provisioned'), world.rented.size <= 2]).toEqual(['ProviderFails', true]);
});

test('no other is fetched beyond max', () => {
  want(9);
  after(200);
  expect(world.rented.size).toBe(10);
});

test('the time of a machine is taken from its node, however late the controller looks', () => {
  const [id = ''] = want(2);
  world.nowMs += 70_000;
  world.join(id);
  after(3600);
  expect(world.pool.status.arrivalSeconds).toBe(70);
});

test('a slow one is forgotten as quick ones come', () => {
  let seconds = arrivalSecondsAfter(60, 280);
  expect(arrivalSecondsAfter(seconds, 60)).toBeGreaterThan(260);
  for (let machine = 0; machine < 60; machine++) seconds = arrivalSecondsAfter(seconds, 60);
  expect(seconds).toBe(60);
});
