import { describe, expect, it } from 'vitest';
import { AllocatorFixture, amountsOf } from './allocator-fixture.ts';

const interval = 1000;

describe('the worked example of the DRF paper', () => {
  /**
   * The node has 9 CPUs and 18 GB. Each task of A requests 1 CPU and 4 GB, and each task of B 3 CPUs and 1
   * GB.
   */
  const total = '9/18';
  const tasks: Record<string, string> = { A: '1/4', B: '3/1' };

  it('gives A three tasks and B two, so that both have a dominant share of two thirds', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('A A');
    cluster.addAgent(`node ${total}`);
    // Both shares are zero, and the paper starts with B. Give A an earlier offer, so that B wins the tie.
    cluster.offer();
    cluster.decline('A node', 0);
    cluster.addFramework('B B');
    const used: Record<string, [number, number]> = { A: [0, 0], B: [0, 0] };
    const rows: string[] = [];
    for (let row = 0; row < 5; row++) {
      const [user = ''] = cluster.offer().split(' ');
      const [cpus = 0, gigabytes = 0] = tasks[user]!.split('/').map(Number);
      used[user]![0] += cpus;
      used[user]![1] += gigabytes;
      const left = [9 - used['A']![0] - used['B']![0], 18 - used['A']![1] - used['B']![1]];
      cluster.allocator.setNode('node', {
        total: amountsOf(total),
        free: amountsOf(left.join('/')),
        ports: [],
      });
      cluster.allocator.setUsed(user, user, amountsOf(used[user]!.join('/')));
      cluster.decline(`${user} node`, 0);
      const shareOf = (one: string): string =>
        `${one} ${used[one]!.join('/')} ${Math.round(Math.max(used[one]![0] / 9, used[one]![1] / 18) * 9)}/9`;
      rows.push(
        `${user}: ${shareOf('A')}, ${shareOf('B')}; ${Math.round(((9 - left[0]!) / 9) * 9)}/9 of the CPUs`,
      );
    }
    expect(rows).toEqual([
      'B: A 0/0 0/9, B 3/1 3/9; 3/9 of the CPUs',
      'A: A 1/4 2/9, B 3/1 3/9; 4/9 of the CPUs',
      'A: A 2/8 4/9, B 3/1 3/9; 5/9 of the CPUs',
      'B: A 2/8 4/9, B 6/2 6/9; 8/9 of the CPUs',
      'A: A 3/12 6/9, B 6/2 6/9; 9/9 of the CPUs',
    ]);
  });
});

describe("the allocator, in the scenarios of Mesos's tests,", () => {
  it('offers each new agent to the role with the lowest share, then to its framework with the lowest share', () => {
    const cluster = new AllocatorFixture();
    const rows = [
      // Columns: new framework, new agent, expected offer, share of role1, share of role2.
      ['framework1 role1', 'agent1 2/1024', 'framework1 agent1', '1.00', '0.00'],
      ['framework2 role2', 'agent2 1/512', 'framework2 agent2', '0.67', '0.33'],
      [undefined, 'agent3 3/2048', 'framework2 agent3', '0.33', '0.71'],
      ['framework3 role1', 'agent4 4/4096', 'framework3 agent4', '0.67', '0.40'],
      ['framework4 role1', 'agent5 1/512', 'framework2 agent5', '0.63', '0.45'],
    ] as const;
    for (const [framework, agent, ...expected] of rows) {
      if (framework) cluster.addFramework(framework);
      cluster.addAgent(agent);
      expect([cluster.offer(), cluster.shareOf('role1'), cluster.shareOf('role2')]).toEqual(expected);
    }
  });

  it('offers one agent to each framework when their numbers are equal', () => {
    const cluster = new AllocatorFixture();
    cluster.addAgent('agent1 2/1024');
    cluster.addAgent('agent2 2/1024');
    cluster.addFramework('framework1 role1');
    expect(cluster.offer()).toBe('framework1 agent1, framework1 agent2');
    cluster.decline('framework1 agent1', 0);
    cluster.decline('framework1 agent2', 0);
    cluster.addFramework('framework2 role2');
    expect(cluster.offer()).toMatch(/^framework1 agent(1|2), framework2 agent(?!\1)/);
  });

  it('alternates between two frameworks that decline every offer', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('framework1 *');
    cluster.addFramework('framework2 *');
    cluster.addAgent('agent 2/1024');
    const asked = Array.from({ length: 10 }, () => {
      const offer = cluster.offer();
      cluster.decline(offer, 0);
      return offer;
    });
    expect(asked.filter((offer) => offer === 'framework1 agent')).toHaveLength(5);
    expect(asked.filter((offer) => offer === 'framework2 agent')).toHaveLength(5);
  });

  it('does not repeat a declined offer until its filter of two intervals expires', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('framework role');
    cluster.addAgent('agent 1/512');
    expect(cluster.offer()).toBe('framework agent');
    cluster.decline('framework agent', (2 * interval) / 1000);
    cluster.wait(interval);
    expect(cluster.offer()).toBe('');
    cluster.wait(interval);
    expect(cluster.offer()).toBe('framework agent');
  });

  it('applies a decline filter for at least one allocation, however short its duration', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('framework1 role');
    cluster.addAgent('agent1 1/512');
    cluster.offer();
    cluster.addFramework('framework2 role');
    cluster.addAgent('agent2 1/512');
    const minute = 60_000;
    const rows = [
      // Columns: the expected offer in each allocation, and the seconds for which it is declined.
      ['framework2 agent2', 1],
      ['framework1 agent2', 0],
      ['framework2 agent2', 0],
    ] as const;
    for (const [offer, refuseSeconds] of rows) {
      expect(cluster.offer()).toBe(offer);
      cluster.decline(offer, refuseSeconds);
      cluster.wait(minute - 1);
    }
  });
});

describe("a role's guaranteed quota, in the scenarios of Mesos's tests,", () => {
  function clusterWith(guaranteed: string, limit: string | undefined = undefined): AllocatorFixture {
    const cluster = new AllocatorFixture();
    const terms = { weight: 1, limit: limit === undefined ? {} : amountsOf(limit) };
    cluster.allocator.setQueues([{ name: 'quota', ...terms, guaranteed: amountsOf(guaranteed) }]);
    cluster.addFramework('framework1 quota');
    cluster.addFramework('framework2 other');
    return cluster;
  }

  it("is satisfied first, regardless of the role's share", () => {
    const cluster = clusterWith('2/1024');
    cluster.addAgent('agent1 1/512');
    expect(cluster.offer()).toBe('framework1 agent1');
    cluster.addAgent('agent2 1/512');
    expect(cluster.offer()).toBe('framework1 agent2');
    cluster.addAgent('agent3 1/512');
    expect(cluster.offer()).toBe('framework2 agent3');
  });

  it('is shared by the frameworks of the role', () => {
    const cluster = clusterWith('4/2048');
    cluster.addAgent('agent1 1/512');
    expect(cluster.offer()).toBe('framework1 agent1');
    cluster.addFramework('framework1b quota');
    cluster.addAgent('agent2 2/1024');
    expect(cluster.offer()).toBe('framework1b agent2');
    cluster.addAgent('agent3 1/512');
    expect(cluster.offer()).toBe('framework1 agent3');
    cluster.decline('framework1 agent3');
    expect(cluster.offer()).toBe('framework1b agent3');
  });

  it('is offered as a whole agent, even if less would satisfy it', () => {
    const cluster = clusterWith('0.5/200');
    cluster.addAgent('agent 1/512');
    expect(cluster.offer()).toBe('framework1 agent');
    expect([...cluster.offers][0]!.amounts).toEqual(amountsOf('1/512'));
  });

  it('is the most that the role gets if its limit is the same', () => {
    const cluster = clusterWith('0.25/128', '0.25/128');
    cluster.allocator.setUsed('framework1', 'quota', amountsOf('0.25/128'));
    cluster.allocator.setNode('agent1', {
      total: amountsOf('1/512'),
      free: amountsOf('0.75/384'),
      ports: [],
    });
    expect(cluster.offer()).toBe('framework2 agent1');
    cluster.addAgent('agent2 1/512');
    expect(cluster.offer()).toBe('framework2 agent2');
  });

  it('is offered to other roles while the role declines it', () => {
    const cluster = clusterWith('2/1024');
    cluster.addAgent('agent1 1/512');
    expect(cluster.offer()).toBe('framework1 agent1');
    cluster.decline('framework1 agent1');
    expect(cluster.offer()).toBe('framework2 agent1');
  });

  it('is not needed to prevent starvation by a framework that declines without a filter', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('framework1 quota');
    cluster.addAgent('agent1 1/512');
    cluster.offer();
    cluster.addFramework('framework2 other');
    cluster.addAgent('agent2 1/512');
    for (let time = 0; time < 2; time++) {
      expect(cluster.offer()).toBe('framework2 agent2');
      cluster.decline('framework2 agent2', 0);
    }
    // Even without a guarantee, a framework that has declined twice is ranked behind the others.
    expect(cluster.offer()).toBe('framework1 agent2');
  });
});
