/** Tests which machines a node pool provisions and deprovisions, with working and faulty providers. */
import { beforeEach, describe, expect, test } from 'vitest';
import { newPool, PoolWorld, taskOn } from './world.ts';

let world: PoolWorld;
beforeEach(() => {
  world = new PoolWorld();
});

/** Joins every pending machine as a node that is named after its machine ID. */
function allJoin(): void {
  for (const id of world.machines('Arriving')) world.join(id);
  world.settle();
}

describe('a node pool', () => {
  test('provisions each desired machine once and reports that it is complete', () => {
    world.want(3);
    world.settle();
    expect(world.machines('Arriving')).toHaveLength(3);
    expect(world.condition('Provisioned')).toBe('Arriving');
    allJoin();
    expect(world.calls).toHaveLength(3);
    expect(world.pool.status).toMatchObject({ nodes: 3, ready: 3, arriving: 0, asked: 3 });
    expect(world.condition('Provisioned')).toBe('AsWanted');
  });

  test('provisions spec.min machines without demand, and never more than spec.max', () => {
    world = new PoolWorld(newPool({ min: 2, max: 4 }));
    world.settle();
    expect(world.rented.size).toBe(2);
    world.want(9);
    world.settle();
    expect(world.rented.size).toBe(4);
  });

  test('records a machine before calling the provider, so that a crash provisions none twice', () => {
    world.want(2);
    world.turn(0);
    expect([world.machines('Asked').length, world.calls.length]).toEqual([2, 0]);
    world.turn(1);
    world.settle();
    expect(new Set(world.calls).size).toBe(2);
    expect(world.rented.size).toBe(2);
  });

  test('drains a node, deletes it, and then deprovisions its machine', () => {
    world.want(1);
    world.settle();
    allJoin();
    const [node = ''] = world.machines('Joined');
    world.tasks.set(node, [taskOn(node, 'web-0-0')]);
    world.want(0, [node]);
    world.turn();
    expect(world.nodes.get(node)?.spec.unschedulable).toBe(true);
    expect(world.tasks.get(node)).toHaveLength(1);
    world.turn();
    expect([world.tasks.get(node)?.length, world.nodes.size, world.rented.size]).toEqual([0, 1, 1]);
    world.settle();
    expect([world.nodes.size, world.rented.size, world.machines().length]).toEqual([0, 0, 0]);
  });

  test('uncordons a draining node that is needed again', () => {
    world.want(1);
    world.settle();
    allJoin();
    const [node = ''] = world.machines('Joined');
    world.tasks.set(node, [taskOn(node, 'alone', false)]);
    world.want(0, [node]);
    world.settle();
    expect(world.condition('Released')).toBe('TasksStay');
    world.want(1);
    world.settle();
    expect(world.nodes.get(node)?.spec.unschedulable).toBeUndefined();
    expect(world.calls).toHaveLength(1);
  });

  test('deprovisions all its machines when it is deleted', () => {
    world.want(3);
    world.settle();
    allJoin();
    world.pool.metadata.deletionTimestamp = '2026-01-01T00:00:00Z';
    world.settle();
    expect([world.nodes.size, world.rented.size, world.machines()]).toEqual([0, 0, []]);
  });

  test('provisions nothing without a provider, and reports NoProvider', () => {
    world.problem = 'start the controllers with --machine-providers';
    world.want(3);
    world.settle();
    expect([world.machines(), world.condition('Provisioned')]).toEqual([[], 'NoProvider']);
  });
});

describe('a machine', () => {
  test('that never joins is deprovisioned, and provisioning backs off until one joins', () => {
    world.want(4);
    world.settle();
    world.pass(5);
    expect(world.machines('Arriving').length).toBeLessThanOrEqual(1);
    world.pass(55);
    expect(world.condition('Provisioned')).toBe('ProviderFails');
    expect(world.pool.status.failure).toMatch(/^machine big-\w{5}-\d+ did not join within 5m$/);
    expect(world.pool.status.asked).toBeLessThan(16);
    expect(world.rented.size).toBeLessThanOrEqual(1);
    world.pass(5);
    for (let round = 0; round < 3; round++) {
      for (const id of world.machines('Arriving')) world.join(id);
      world.pass(1);
    }
    expect(world.pool.status.nodes).toBe(4);
    expect(world.condition('Provisioned')).toBe('AsWanted');
  });

  test('that joins after its timeout but before it is deprovisioned is retained', () => {
    world.want(1);
    world.settle();
    const [id = ''] = world.machines();
    world.takeBack = () => ({ ok: false, message: 'not now' });
    world.pass(6);
    expect(world.machines('Returning')).toEqual([id]);
    world.join(id);
    world.settle();
    expect(world.machines('Joined')).toContain(id);
  });

  test('that joins after it was deprovisioned is counted and can be deprovisioned again', () => {
    world.want(1);
    world.settle();
    const [id = ''] = world.machines();
    world.want(0);
    world.pass(6);
    expect(world.rented.size).toBe(0);
    world.join(id);
    world.settle();
    expect([world.pool.status.nodes, world.machines('Joined')]).toEqual([1, [id]]);
    world.want(0, [id]);
    world.settle();
    expect(world.nodes.size).toBe(0);
  });

  test('that joins under an unknown name causes no other machine to be deprovisioned', () => {
    world.want(2);
    world.settle();
    const [first = '', second = ''] = world.machines();
    world.join('ip-10-0-0-7');
    world.join(second);
    world.pass(6);
    // The unknown node may be the first machine, so deprovisioning that machine could destroy a node with
    // running tasks.
    expect(world.calls.filter((call) => call.startsWith('release'))).toEqual([]);
    expect(world.machines()).toEqual([second, 'ip-10-0-0-7']);
    expect(world.machines()).not.toContain(first);
  });

  test("is matched to its node by the name in the provider's response or by its label", () => {
    world.want(2);
    world.provide = ({ id }) => (id.endsWith('-1') ? { ok: true, node: 'host-a' } : { ok: true });
    world.settle();
    const [first, second = ''] = world.machines();
    world.join('host-a', {});
    world.join('host-b', { 'gantry.dev/node-pool': 'big', 'gantry.dev/machine': second });
    world.settle();
    expect(world.pool.status.machines).toMatchObject([
      { id: first, node: 'host-a' },
      { id: second, node: 'host-b' },
    ]);
  });

  test("is not deprovisioned if the provider responds with another machine's node", () => {
    world.want(2);
    world.provide = () => ({ ok: true, node: 'host-a' });
    world.settle();
    world.join('host-a');
    world.pass(30);
    expect(world.calls.filter((call) => call.startsWith('release'))).toEqual([]);
    expect(world.machines('Joined')).toHaveLength(1);
    expect(world.pool.status.failure).toMatch(
      /returned node host-a, which already belongs to machine big-\w+-1$/,
    );
  });

  // Regression test: a provider responded with the name of a busy existing node, which was then deleted with
  // the pool.
  test('is never matched to a node that existed before the request', () => {
    world.join('control', {});
    world.nowMs += 3_600_000;
    world.want(1);
    world.provide = () => ({ ok: true, node: 'control' });
    world.settle();
    expect(world.pool.status).toMatchObject({
      nodes: 0,
      failure: expect.stringContaining('existed before the machine was requested'),
    });
    expect(world.calls).toHaveLength(1);
  });

  test('that was not requested is adopted, and deprovisioned on scale-down', () => {
    world.join('extra');
    world.settle();
    expect([world.pool.status.nodes, world.machines()]).toEqual([1, ['extra']]);
    world.want(0, ['extra']);
    world.settle();
    expect([world.calls, world.nodes.size]).toEqual([['release extra'], 0]);
  });

  test('whose node is lost is replaced and deprovisioned before its Node is deleted', () => {
    world = new PoolWorld(newPool({ min: 2 }));
    world.settle();
    allJoin();
    const [dead = ''] = world.machines();
    world.lost.add(dead);
    world.nodes.get(dead)!.status.conditions = [{ type: 'Ready', status: 'Unknown' }];
    world.takeBack = () => {
      expect(world.nodes.has(dead)).toBe(true);
      return { ok: true };
    };
    world.settle();
    expect(world.nodes.has(dead)).toBe(false);
    expect(world.rented.size).toBe(2);
  });

  test('whose Node was deleted is deprovisioned', () => {
    world.want(1);
    world.settle();
    allJoin();
    world.want(0);
    world.nodes.clear();
    world.settle();
    expect(world.rented.size).toBe(0);
  });

  test('that fails to deprovision is retried until it succeeds', () => {
    world.want(1);
    world.settle();
    allJoin();
    world.takeBack = () => ({
      ok: false,
      message: 'was not deprovisioned: machines failed with exit code 1: quota',
    });
    world.want(0, world.machines());
    world.settle();
    expect(world.condition('Released')).toBe('NotReturned');
    world.pass(60);
    expect(world.calls.length).toBeGreaterThan(10);
    expect(world.calls.length).toBeLessThan(30);
    world.takeBack = () => ({ ok: true });
    world.pass(6);
    expect(world.machines()).toEqual([]);
  });
});

test('an unreachable machine reports when it will be deprovisioned, until it is reachable again', () => {
  world.want(1);
  world.settle();
  allJoin();
  const [id = ''] = world.machines();
  const node = world.nodes.get(id)!;
  world.nodes.set(id, { ...node, status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } });
  world.settle();
  expect(world.pool.status.machines?.[0]?.message).toMatch(
    /^is unreachable; it will be deprovisioned after 15m/,
  );
  world.nodes.set(id, node);
  world.settle();
  expect(world.pool.status.machines?.[0]?.message).toBeUndefined();
});
