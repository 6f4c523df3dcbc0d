import { describe, expect, it } from 'vitest';
import { amountsOf, MesosCell } from './mesos-cell.ts';

const interval = 1000;

describe('the worked example of the DRF paper', () => {
  /** 9 CPUs and 18 GB; tasks of A ask for 1 CPU and 4 GB, those of B for 3 CPUs and 1 GB. */
  const total = '9/18';
  const tasks: Record<string, string> = { A: '1/4', B: '3/1' };

  it('gives A three tasks and B two, so that both have two thirds of what they want most', () => {
    const cell = new MesosCell();
    cell.addFramework('A A');
    cell.addAgent(`node ${total}`);
    // Both have nothing yet. The paper begins with B: so A has been asked before.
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

describe('the sequences of the allocator of Mesos', () => {
  it('offer each new agent to the role with the least, and there to the framework with the least', () => {
    const cell = new MesosCell();
    const rows = [
      // who comes, with which agent        is offered it         role1   role2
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

  it('give each framework an agent when there are as many', () => {
    const cell = new MesosCell();
    cell.addAgent('agent1 2/1024');
    cell.addAgent('agent2 2/1024');
    cell.addFramework('framework1 role1');
    expect(cell.offer()).toBe('framework1 agent1, framework1 agent2');
    cell.decline('framework1 agent1', 0);
    cell.decline('framework1 agent2', 0);
    cell.addFramework('framework2 role2');
    expect(cell.offer()).toMatch(/^framework1 agent(1|2), framework2 agent(?!\1)/);
  });

  it('ask two that have nothing and want nothing in turn', () => {
    const cell = new MesosCell();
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

  it('do not repeat an offer that was refused for twice the interval', () => {
    const cell = new MesosCell();
    cell.addFramework('framework role');
    cell.addAgent('agent 1/512');
    expect(cell.offer()).toBe('framework agent');
    cell.decline('framework agent', (2 * interval) / 1000);
    cell.wait(interval);
    expect(cell.offer()).toBe('');
    cell.wait(interval);
    expect(cell.offer()).toBe('framework agent');
  });

  it('heed a refusal for one allocation, however short its time', () => {
    const cell = new MesosCell();
    cell.addFramework('framework1 role');
    cell.addAgent('agent1 1/512');
    cell.offer();
    cell.addFramework('framework2 role');
    cell.addAgent('agent2 1/512');
    const minute = 60_000;
    const rows = [
      // after an interval        is refused for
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

describe('what is guaranteed to a role, as in the sequences of Mesos', () => {
  function cellWith(guaranteed: string, limit: string | undefined = undefined): MesosCell {
    const cell = new MesosCell();
    const terms = { weight: 1, limit: limit === undefined ? {} : amountsOf(limit) };
    cell.allocator.setQueues([{ name: 'quota', ...terms, guaranteed: amountsOf(guaranteed) }]);
    cell.addFramework('framework1 quota');
    cell.addFramework('framework2 other');
    return cell;
  }

  it('comes first, however much the role has beside others', () => {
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

  it('is a whole agent, though less would do', () => {
    const cell = cellWith('0.5/200');
    cell.addAgent('agent 1/512');
    expect(cell.offer()).toBe('framework1 agent');
    expect([...cell.offers][0]!.amounts).toEqual(amountsOf('1/512'));
  });

  it('is all there is for a role whose limit is the same', () => {
    const cell = cellWith('0.25/128', '0.25/128');
    cell.allocator.setUsed('framework1', 'quota', amountsOf('0.25/128'));
    cell.allocator.setNode('agent1', { total: amountsOf('1/512'), free: amountsOf('0.75/384'), ports: [] });
    expect(cell.offer()).toBe('framework2 agent1');
    cell.addAgent('agent2 1/512');
    expect(cell.offer()).toBe('framework2 agent2');
  });

  it('goes to others while the role does not want it', () => {
    const cell = cellWith('2/1024');
    cell.addAgent('agent1 1/512');
    expect(cell.offer()).toBe('framework1 agent1');
    cell.decline('framework1 agent1');
    expect(cell.offer()).toBe('framework2 agent1');
  });

  it('keeps a role from starving beside one that has nothing and refuses for no time', () => {
    const cell = new MesosCell();
    cell.addFramework('framework1 quota');
    cell.addAgent('agent1 1/512');
    cell.offer();
    cell.addFramework('framework2 other');
    cell.addAgent('agent2 1/512');
    for (let time = 0; time < 2; time++) {
      expect(cell.offer()).toBe('framework2 agent2');
      cell.decline('framework2 agent2', 0);
    }
    // Without a guarantee as well: who has refused twice lets others go first.
    expect(cell.offer()).toBe('framework1 agent2');
  });
});
