/** Tests the scheduler core's decisions under rare orderings of cluster events. */
import { describe, expect, it } from 'vitest';
import { Job, PriorityClass, type Task } from '../../api/kinds/resources.ts';
import { SchedulerCore } from '../../scheduler/scheduler-core.ts';
import { nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from './core-cluster.ts';

const small: TestNodeOptions = { allocatable: { cpu: '2', memory: '4Gi', pods: '1000' } };
const cpu = (amount: string, priority = 0): TestTaskOptions => ({ requests: { cpu: amount }, priority });

/** A scheduler core that has been running for an hour, with one node for each given name. */
class Play {
  nowMs = 3_600_000;
  readonly core = new SchedulerCore({ clock: { monotonicMs: () => this.nowMs } });

  constructor(...nodes: string[]) {
    for (const name of nodes) this.core.set(nodeOf(name, small));
  }

  add(name: string, words: TestTaskOptions = {}, generation = 1): void {
    const task = taskOf(name, words);
    this.core.set({ ...task, metadata: { ...task.metadata, generation } });
  }

  end(name: string): void {
    this.core.remove(taskOf(name));
  }

  /** Schedules one batch, binds the placed tasks immediately, and returns each task's node. */
  decide(max = 500): Record<string, string> {
    const { placed } = this.core.decide(max);
    for (const { queued } of placed) this.core.bound(queued.task);
    return Object.fromEntries(
      placed.map(({ queued, node }) => [queued.task.key.replace('default/', ''), node]),
    );
  }

  /** Schedules repeatedly for 20 virtual seconds, and returns the node of each placed task. */
  settle(): Record<string, string> {
    const places: Record<string, string> = {};
    for (let round = 0; round < 40; round++) {
      this.nowMs += 500;
      Object.assign(places, this.decide());
    }
    return places;
  }
}

it('an unschedulable backlog does not delay newer tasks', () => {
  const play = new Play('n1');
  for (let at = 0; at < 600; at++) play.add(`big-${at}`, cpu('8'));
  play.add('young', { ...cpu('1'), created: '2030-06-01T00:00:00Z' });
  expect([play.decide(), play.decide()]).toEqual([{}, { young: 'n1' }]);
});

it('one terminated task requeues only a few of a backlog, and all are placed once there is capacity', () => {
  const play = new Play('n1');
  play.add('there', { ...cpu('2'), nodeName: 'n1' });
  for (let at = 0; at < 2000; at++) play.add(`t${at}`, cpu('1'));
  for (let batch = 0; batch < 5; batch++) play.decide();
  expect(play.core.queue.depths()).toMatchObject({ active: 0, parked: 2000 });
  play.end('there');
  expect(play.core.queue.depths().active).toBeLessThan(50);
  expect(Object.keys(play.settle())).toHaveLength(2);
  for (let at = 0; at < 1000; at++) play.core.set(nodeOf(`more-${at}`, small));
  expect(Object.keys(play.settle())).toHaveLength(1998);
});

it('a task whose bind is undone by a restore is placed again, and is counted once', () => {
  const play = new Play('n1');
  play.add('there', { ...cpu('1'), nodeName: 'n1', phase: 'Running' });
  play.add('there', cpu('1'));
  expect(play.decide()).toEqual({ there: 'n1' });
  play.add('there', { ...cpu('1'), nodeName: 'n1', phase: 'Running' });
  play.end('there');
  play.add('next', cpu('2'));
  expect(play.decide()).toEqual({ next: 'n1' });
});

it('a resized task counts with its new requests', () => {
  const play = new Play('n1', 'n2');
  play.add('there', { ...cpu('500m'), nodeName: 'n1', phase: 'Running' });
  play.add('there', { ...cpu('2'), nodeName: 'n1', phase: 'Running' }, 2);
  play.add('next', cpu('1'));
  expect(play.decide()).toEqual({ next: 'n2' });
});

it('a task that changed during a failed bind is rescheduled with its new spec', () => {
  const play = new Play('n1');
  play.add('t', cpu('1'));
  const [placed] = play.core.decide(1).placed;
  play.add('t', cpu('3'), 2);
  play.core.bindFailed(placed!.queued.task, false);
  play.add('t', cpu('3'), 2);
  expect(play.settle()).toEqual({});
});

it('many preemptors with anti-affinity take several batches, and all are handled', () => {
  const nodes = Array.from({ length: 20 }, (_, at) => `n${at}`);
  const play = new Play(...nodes);
  const loud = { labels: { app: 'loud' } };
  const apart = {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: loud.labels } },
      ],
    },
  };
  for (const node of nodes) play.add(`loud-${node}`, { ...cpu('2'), ...loud, nodeName: node });
  for (const node of nodes) play.add(`for-${node}`, { ...cpu('2', 200_000), affinity: apart });
  const counts = [1, 2, 3, 4].map(() => play.core.decide(500).displacements.length);
  expect(counts[0]).toBeLessThan(20);
  expect(counts.reduce((sum, count) => sum + count)).toBe(20);
});

it('capacity nominated by another scheduler is held for its task, except against higher priority', () => {
  let nowMs = 0;
  const core = new SchedulerCore({ clock: { monotonicMs: () => nowMs }, name: 'default-scheduler' });
  const decide = (): (string | undefined)[] => {
    nowMs += 2000;
    return core.decide(9).placed.map(({ queued }) => queued.task.key.replace('default/', ''));
  };
  core.set(nodeOf('n1', small));
  const foreign = taskOf('foreign', { ...cpu('2', 100_000), schedulerName: 'other' });
  const status: Task['status'] = { phase: 'Pending', nominatedNodeName: 'n1' };
  core.set({ ...foreign, status } as Task);
  core.set(taskOf('small', cpu('1')));
  expect(decide()).toEqual([]);
  core.set(taskOf('web', cpu('1', 200_000)));
  expect([...decide(), ...decide()]).toEqual(['web', 'small']);
});

describe('a preemptor', () => {
  const important = (amount: string): TestTaskOptions => cpu(amount, 200_000);
  /** Schedules one batch, and returns each preemptor followed by its victims. */
  const displaced = ({ core }: Play): string[][] =>
    core
      .decide(9)
      .displacements.map(({ queued, preemption }) =>
        [queued.task, ...preemption.victims].map(({ key }) => key.replace('default/', '')),
      );

  it('keeps its nomination on a node that was removed and added again earlier', () => {
    const play = new Play('n1', 'n2');
    for (const name of ['n1', 'n2']) play.core.remove(nodeOf(name));
    play.core.set(nodeOf('n1', small));
    for (const at of [1, 2]) play.add(`scrap-${at}`, { ...cpu('1'), nodeName: 'n1' });
    play.add('p', important('1'));
    expect(displaced(play)).toHaveLength(1);
    play.core.set(nodeOf('n1', { ...small, labels: { news: 'yes' } }));
    expect(displaced(play)).toEqual([]);
  });

  describe('that was nominated to n1 rather than n2', () => {
    const large: TestNodeOptions = { allocatable: { cpu: '4', memory: '4Gi', pods: '10' } };
    const waiting = (amount: string): Play => {
      const play = new Play();
      for (const name of ['n1', 'n2']) play.core.set(nodeOf(name, large));
      play.add('scrap', { ...cpu('3'), nodeName: 'n1' });
      play.add('batch', { ...cpu('4', 100), nodeName: 'n2' });
      play.add('p', important(amount));
      return play;
    };

    it('moves to n2 when another task takes the capacity on n1', () => {
      const play = waiting('4');
      expect(displaced(play)).toEqual([['p', 'scrap']]);
      play.settle();
      play.add('stranger', { ...cpu('1', 250_000), nodeName: 'n1' });
      play.end('scrap');
      play.nowMs += 10_000;
      expect(displaced(play)).toEqual([['p', 'batch']]);
    });

    it('moves to n2 when n1 shrinks, even though other tasks are still terminating there', () => {
      const play = waiting('3');
      play.add('slow', { ...cpu('1', 250_000), nodeName: 'n1' });
      play.core.state.setEnding('uid-of-slow', true);
      expect(displaced(play)).toEqual([['p', 'scrap']]);
      play.core.set(nodeOf('n1', small));
      play.end('scrap');
      expect(displaced(play)).toEqual([['p', 'batch']]);
    });
  });

  it('is not reconsidered until something changes', () => {
    const play = new Play('n1');
    play.add('scrap', { ...cpu('2'), nodeName: 'n1' });
    play.add('p', important('2'));
    expect(displaced(play)).toEqual([['p', 'scrap']]);
    play.nowMs += 10_000;
    expect(play.core.decide(9).refused).toEqual([]);
  });

  it('preempts as soon as a task that it could not preempt has terminated', () => {
    const play = new Play('n1');
    play.add('service', { ...cpu('1', 250_000), nodeName: 'n1' });
    play.add('scrap', { ...cpu('1'), nodeName: 'n1' });
    play.add('p', important('2'));
    expect(displaced(play)).toEqual([]);
    play.nowMs += 10_000;
    play.end('service');
    expect(displaced(play)).toEqual([['p', 'scrap']]);
  });

  it('is reached despite many earlier non-preempting tasks of the same priority', () => {
    const play = new Play('n1');
    const patient = { kind: PriorityClass.kind, metadata: { name: 'patient' }, preemptionPolicy: 'Never' };
    play.core.set(patient as never);
    play.add('service', { ...cpu('1', 250_000), nodeName: 'n1' });
    play.add('scrap', { ...cpu('1'), nodeName: 'n1' });
    for (let at = 0; at < 40; at++) play.add(`a${at}`, { ...important('2'), priorityClassName: 'patient' });
    play.add('p', important('2'));
    play.settle();
    play.end('service');
    expect(displaced(play)).toEqual([['p', 'scrap']]);
  });

  it('does not preempt if its own preemptionPolicy is Never', () => {
    const play = new Play('n1');
    play.add('scrap', { ...cpu('2'), nodeName: 'n1' });
    play.add('patient', { ...important('1'), preemptionPolicy: 'Never' });
    expect(displaced(play)).toEqual([]);
    play.add('p', important('1'));
    expect(displaced(play)).toEqual([['p', 'scrap']]);
  });

  it("preempts a victim itself after another preemptor's eviction of it failed", () => {
    const play = new Play('n1');
    play.add('scrap', { ...cpu('2'), nodeName: 'n1' });
    for (const name of ['p1', 'p2']) play.add(name, important('1'));
    expect(displaced(play)).toEqual([['p1', 'scrap'], ['p2']]);
    play.core.evictionFailed({ key: 'default/p1', uid: 'uid-of-p1' }, ['uid-of-scrap']);
    expect(displaced(play)).toEqual([['p2', 'scrap']]);
  });

  it('retries a failed eviction after its backoff, without disturbing other preemptors', () => {
    const play = new Play('n1');
    for (const at of [1, 2]) play.add(`scrap-${at}`, { ...cpu('1', at), nodeName: 'n1' });
    for (const name of ['p1', 'p2']) play.add(name, important('1'));
    expect(displaced(play)).toEqual([
      ['p1', 'scrap-1'],
      ['p2', 'scrap-2'],
    ]);
    play.core.evictionFailed({ key: 'default/p1', uid: 'uid-of-p1' }, ['uid-of-scrap-1']);
    play.core.set(nodeOf('n1', { ...small, labels: { news: 'yes' } }));
    expect(displaced(play)).toEqual([]);
    play.nowMs += 10_000;
    expect(displaced(play)).toEqual([['p1', 'scrap-1']]);
  });
});

describe('a gang', () => {
  const member = (minMember: number, amount = '2', priority = 0): TestTaskOptions => ({
    ...cpu(amount, priority),
    job: 'g',
    gang: { minMember },
  });

  it('whose members are terminating is replaced as a whole or not at all', () => {
    const play = new Play('n1', 'n2', 'n3');
    for (const at of [1, 2, 3]) play.add(`old-${at}`, { ...member(3), nodeName: `n${at}` });
    for (const at of [1, 2, 3]) play.core.state.setEnding(`uid-of-old-${at}`, true);
    play.end('old-1');
    play.add('new-1', member(3));
    expect(play.settle()).toEqual({});
    for (const at of [2, 3]) play.end(`old-${at}`);
    for (const at of [2, 3]) play.add(`new-${at}`, member(3));
    expect(Object.keys(play.settle())).toHaveLength(3);
  });

  it('with far more members than its minimum is not bound in one transaction', () => {
    const play = new Play(...Array.from({ length: 150 }, (_, at) => `n${at}`));
    for (let at = 0; at < 1200; at++) play.add(`m${at}`, member(2, '100m'));
    const { placed } = play.core.decide(2000);
    expect(placed).toHaveLength(250);
  });

  it('counts succeeded members even after their tasks are deleted', () => {
    const play = new Play('n1');
    const job = { apiVersion: Job.apiVersion, kind: Job.kind, metadata: { namespace: 'default', name: 'g' } };
    play.core.set({ ...job, spec: { type: 'Batch' }, status: { succeeded: 2 } } as never);
    play.add('last', member(3));
    expect(play.decide()).toEqual({ last: 'n1' });
  });

  it('releases its held capacity when one of its nominated nodes is lost', () => {
    const play = new Play('n1', 'n2');
    for (const at of [1, 2]) play.add(`scrap-${at}`, { ...cpu('2'), nodeName: `n${at}` });
    for (const at of [1, 2]) play.add(`m${at}`, member(2, '2', 200_000));
    expect(play.core.decide(10).displacements).toHaveLength(2);
    play.end('scrap-1');
    play.core.remove(nodeOf('n2'));
    play.core.set(nodeOf('n3', small));
    expect(Object.values(play.settle()).sort()).toEqual(['n1', 'n3']);
  });

  it('is placed despite an earlier, similar gang that is incomplete', () => {
    const nodes = Array.from({ length: 40 }, (_, at) => `n${at}`);
    const play = new Play(...nodes);
    play.add('there', { ...cpu('1'), nodeName: 'n0' });
    for (const node of nodes.slice(1)) play.add(`early-${node}`, { ...member(40), job: 'incomplete' });
    for (const node of nodes) play.add(`late-${node}`, member(40));
    play.settle();
    play.end('there');
    expect(Object.keys(play.settle())).toHaveLength(40);
  });

  it('holds no capacity while one of its members has a scheduling gate', () => {
    const play = new Play('n1', 'n2');
    for (const at of [1, 2]) play.add(`scrap-${at}`, { ...cpu('2'), nodeName: `n${at}` });
    for (const at of [1, 2]) play.add(`m${at}`, member(2, '2', 200_000));
    expect(play.core.decide(10).displacements).toHaveLength(2);
    play.end('m2');
    play.add('m3', { ...member(2, '2', 200_000), schedulingGates: [{ name: 'licence' }] });
    for (const at of [1, 2]) play.end(`scrap-${at}`);
    for (const at of [1, 2]) play.add(`small-${at}`, cpu('2'));
    expect(Object.keys(play.settle())).toHaveLength(2);
  });

  it('of many members is placed and preempted with only a few state changes per member', () => {
    const nodes = Array.from({ length: 500 }, (_, at) => `n${at}`);
    const play = new Play(...nodes);
    const { snapshot } = play.core.state;
    const before = snapshot.changes;
    for (const node of nodes) play.add(node, member(500));
    expect(Object.keys(play.decide())).toHaveLength(500);
    play.add('p', cpu('2', 200_000));
    expect(play.core.decide(1).displacements[0]?.preemption.victims).toHaveLength(500);
    expect(snapshot.changes - before).toBeLessThan(5 * 500);
  });

  it('whose evictions failed backs off, and tasks that relied on them preempt again', () => {
    const play = new Play('n1', 'n2');
    for (const at of [1, 2])
      play.add(`v${at}`, { ...cpu('2'), nodeName: `n${at}`, job: 'v', gang: { minMember: 2 } });
    for (const at of [1, 2, 3]) play.add(`m${at}`, member(3, '1', 200_000));
    play.add('late', { ...cpu('1', 100_000), created: '2031-01-01T00:00:00Z' });
    const { displacements } = play.core.decide(9);
    expect(displacements.map(({ queued }) => queued.task.key.slice(8))).toEqual(['m1', 'm2', 'm3', 'late']);
    for (const { queued, preemption, gang } of displacements)
      if (gang !== undefined)
        play.core.evictionFailed(
          queued.task,
          preemption.victims.map(({ uid }) => uid),
        );
    expect(play.core.decide(9).displacements.map(({ queued }) => queued.task.key.slice(8))).toEqual(['late']);
  });
});

it('tasks with very many selector requirements wait for the others, and a batch has only a few', () => {
  const play = new Play('n1');
  const nodeSelector = Object.fromEntries(Array.from({ length: 65 }, (_, index) => [`k${index}`, 'a']));
  for (let at = 0; at < 20; at++) play.add(`complex-${at}`, { ...cpu('1'), nodeSelector });
  play.add('young', { ...cpu('1'), created: '2030-06-01T00:00:00Z' });
  expect(play.decide()).toEqual({ young: 'n1' });
  expect(play.core.queue.depths()).toMatchObject({ active: 16, parked: 4 });
});

it('topologies that no node is in do not accumulate', () => {
  const play = new Play('n1');
  const { snapshot } = play.core.state;
  const first = snapshot.topology('absent');
  for (let at = 0; at < 1000; at++) snapshot.topology(`absent-${at}`);
  play.decide();
  expect(snapshot.topology('absent')).not.toBe(first);
});
