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
    const cell = new AllocatorFixture();
    cell.addFramework('A A');
    cell.addAgent(`node ${total}`);
    // Both shares are zero, and the paper starts with B. Give A an earlier offer, so that B wins the tie.
    cell.offer();
    cell.decline('A node', 0);
    cell.addFramework('B B');
    const used: Record<string, [number, number]> = { A: [0, 0], B: [0, 0] };
    const rows: string[] = [];
    for (let row = 0; row < 5; row++) {
      const [user = ''] = cell.offer().split(' ');
      const [cpus = 0, gigabytes = 0] = tasks[user]!.split('/').map(Number);
      used[user]![0] += cpus;
      used[user]![1] += gigabytes;
      const left = [9 - used['A']![0] - used['B']![0], 18 - used['A']![1] - used['B']![1]];
      cell.allocator.setNode('node', { total: amountsOf(total), free: amountsOf(left.join('/')), ports: [] });
      cell.allocator.setUsed(user, user, amountsOf(used[user]!.join('/')));
      cell.decline(`${user} node`, 0);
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
    const cell = new AllocatorFixture();
    const rows = [
      // Columns: new framework, new agent, expected offer, share of role1, share of role2.
      ['framework1 role1', 'agent1 2/1024', 'framework1 agent1', '1.00', '0.00'],
      ['framework2 role2', 'agent2 1/512', 'framework2 agent2', '0.67', '0.33'],
      [undefined, 'agent3 3/2048', 'framework2 agent3', '0.33', '0.71'],
      ['framework3 role1', 'agent4 4/4096', 'framework3 agent4', '0.67', '0.40'],
      ['framework4 role1', 'agent5 1/512', 'framework2 agent5', '0.63', '0.45'],
    ] as const;
    for (const [framework, agent, ...expected] of rows) {
      if (framework) cell.addFramework(framework);
      cell.addAgent(agent);
      expect([cell.offer(), cell.shareOf('role1'), cell.shareOf('role2')]).toEqual(expected);
    }
  });

  it('offers one agent to each framework when their numbers are equal', () => {
    const cell = new AllocatorFixture();
    cell.addAgent('agent1 2/1024');
    cell.addAgent('agent2 2/1024');
    cell.addFramework('framework1 role1');
    expect(cell.offer()).toBe('framework1 agent1, framework1 agent2');
    cell.decline('framework1 agent1', 0);
    cell.decline('framework1 agent2', 0);
    cell.addFramework('framework2 role2');
    expect(cell.offer()).toMatch(/^framework1 agent(1|2), framework2 agent(?!\1)/);
  });

  it('alternates between two frameworks that decline every offer', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('framework1 *');
    cell.addFramework('framework2 *');
    cell.addAgent('agent 2/1024');
    const asked = Array.from({ length: 10 }, () => {
      const offer = cell.offer();
      cell.decline(offer, 0);
      return offer;
    });
    expect(asked.filter((offer) => offer === 'framework1 agent')).toHaveLength(5);
    expect(asked.filter((offer) => offer === 'framework2 agent')).toHaveLength(5);
  });

  it('does not repeat a declined offer until its filter of two intervals expires', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('framework role');
    cell.addAgent('agent 1/512');
    expect(cell.offer()).toBe('framework agent');
    cell.decline('framework agent', (2 * interval) / 1000);
    cell.wait(interval);
    expect(cell.offer()).toBe('');
    cell.wait(interval);
    expect(cell.offer()).toBe('framework agent');
  });

  it('applies a decline filter for at least one allocation, however short its duration', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('framework1 role');
    cell.addAgent('agent1 1/512');
    cell.offer();
    cell.addFramework('framework2 role');
    cell.addAgent('agent2 1/512');
    const minute = 60_000;
    const rows = [
      // Columns: the expected offer in each allocation, and the seconds for which it is declined.
      ['framework2 agent2', 1],
      ['framework1 agent2', 0],
      ['framework2 agent2', 0],
    ] as const;
    for (const [offer, refuseSeconds] of rows) {
      expect(cell.offer()).toBe(offer);
      cell.decline(offer, refuseSeconds);
      cell.wait(minute - 1);
    }
  });
});

describe("a role's guaranteed quota, in the scenarios of Mesos's tests,", () => {
  function cellWith(guaranteed: string, limit: string | undefined = undefined): AllocatorFixture {
    const cell = new AllocatorFixture();
    const terms = { weight: 1, limit: limit === undefined ? {} : amountsOf(limit) };
    cell.allocator.setQueues([{ name: 'quota', ...terms, guaranteed: amountsOf(guaranteed) }]);
    cell.addFramework('framework1 quota');
    cell.addFramework('framework2 other');
    return cell;
  }

  it("is satisfied first, regardless of the role's share", () => {
    const cell = cellWith('2/1024');
    cell.addAgent('agent1 1/512');
    expect(cell.offer()).toBe('framework1 agent1');
    cell.addAgent('agent2 1/512');
    expect(cell.offer()).toBe('framework1 agent2');
    cell.addAgent('agent3 1/512');
    expect(cell.offer()).toBe('framework2 agent3');
  });

  it('is shared by the frameworks of the role', () => {
    const cell = cellWith('4/2048');
    cell.addAgent('agent1 1/512');
    expect(cell.offer()).toBe('framework1 agent1');
    cell.addFramework('framework1b quota');
    cell.addAgent('agent2 2/1024');
    expect(cell.offer()).toBe('framework1b agent2');
    cell.addAgent('agent3 1/512');
    expect(cell.offer()).toBe('framework1 agent3');
    cell.decline('framework1 agent3');
    expect(cell.offer()).toBe('framework1b agent3');
  });

  it('is offered as a whole agent, even if less would satisfy it', () => {
    const cell = cellWith('0.5/200');
    cell.addAgent('agent 1/512');
    expect(cell.offer()).toBe('framework1 agent');
    expect([...cell.offers][0]!.amounts).toEqual(amountsOf('1/512'));
  });

  it('is the most that the role gets if its limit is the same', () => {
    const cell = cellWith('0.25/128', '0.25/128');
    cell.allocator.setUsed('framework1', 'quota', amountsOf('0.25/128'));
    cell.allocator.setNode('agent1', { total: amountsOf('1/512'), free: amountsOf('0.75/384'), ports: [] });
    expect(cell.offer()).toBe('framework2 agent1');
    cell.addAgent('agent2 1/512');
    expect(cell.offer()).toBe('framework2 agent2');
  });

  it('is offered to other roles while the role declines it', () => {
    const cell = cellWith('2/1024');
    cell.addAgent('agent1 1/512');
    expect(cell.offer()).toBe('framework1 agent1');
    cell.decline('framework1 agent1');
    expect(cell.offer()).toBe('framework2 agent1');
  });

  it('is not needed to prevent starvation by a framework that declines without a filter', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('framework1 quota');
    cell.addAgent('agent1 1/512');
    cell.offer();
    cell.addFramework('framework2 other');
    cell.addAgent('agent2 1/512');
    for (let time = 0; time < 2; time++) {
      expect(cell.offer()).toBe('framework2 agent2');
      cell.decline('framework2 agent2', 0);
    }
    // Even without a guarantee, a framework that has declined twice is ranked behind the others.
    expect(cell.offer()).toBe('framework1 agent2');
  });
});
