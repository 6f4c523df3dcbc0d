/** Tests how schedulers break ties between equally good nodes. */
import { describe, expect, it } from 'vitest';
import { ClusterState } from '../../../../scheduler/cluster-state.ts';
import { Profile } from '../../../../scheduler/core/profile.ts';
import { scheduleTask } from '../../../../scheduler/core/schedule.ts';
import { byName, orderOf } from '../../../../scheduler/core/snapshot/node-order.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { nodeOf, taskOf } from '../../core-cluster.ts';

const names = Array.from({ length: 50 }, (_, index) => `n${index}`);

describe('the order of equal nodes', () => {
  it("depends only on the scheduler's name, and differs between names", () => {
    const orders = ['red', 'red', 'green', 'blue'].map((name) => [...names].sort(orderOf(name)).join());
    expect(orders[0]).toBe(orders[1]);
    expect(new Set(orders).size).toBe(3);
  });

  it('does not depend on which other nodes exist', () => {
    const order = orderOf('red');
    const some = names.filter((_name, index) => index % 3 === 0);
    const all = [...names].sort(order);
    expect([...some].sort(order)).toEqual(all.filter((name) => some.includes(name)));
  });

  it('decides where the first task goes', () => {
    const choiceOf = (order = byName): string | undefined => {
      const state = new ClusterState(() => {}, undefined, order);
      for (const name of names) state.setNode(nodeOf(name));
      return scheduleTask(new Profile(), state.snapshot, schedulingTask(taskOf('a', {}))).node;
    };
    expect(choiceOf()).toBe('n0');
    expect(choiceOf(orderOf('red'))).toBe([...names].sort(orderOf('red'))[0]);
  });
});
