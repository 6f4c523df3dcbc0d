/**
 * Tests which tasks preemption spares, based on disruption budgets, gangs and the work that would be lost.
 */
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PodDisruptionBudget } from '../../../api/kinds/resources.ts';
import { candidateOn } from '../../../scheduler/core/preemption.ts';
import { PreemptionIndex } from '../../../scheduler/core/preemption-index.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, type TestTaskOptions, taskOf } from '../core-cluster.ts';
import { SchedulerCluster } from '../scheduler-cluster.ts';

const full = { allocatable: { cpu: '2', memory: '4Gi', pods: '10' } };
const cpu = (amount: string, priority = 0): TestTaskOptions => ({ requests: { cpu: amount }, priority });
const ofJob = (job: string, amount: string, words: TestTaskOptions = {}): TestTaskOptions => ({
  ...cpu(amount),
  job,
  phase: 'Running',
  ...words,
});
const namesOf = (victims: readonly { key: string }[] = []): string[] =>
  victims.map(({ key }) => key.replace('default/', '')).sort();

function displacedBy(
  fixture: CoreCluster,
  words: TestTaskOptions,
): [node: string, ...victims: string[]] | undefined {
  const found = new PreemptionIndex(fixture.profile, fixture.state).find(schedulingTask(taskOf('p', words)));
  return found && [found.node, ...namesOf(found.victims)];
}

describe('a disruption budget', () => {
  const budgeted = () => {
    const fixture = new CoreCluster({ n1: full, n2: full });
    fixture.state.setBudget('default/db', { wanted: 2, maxUnavailable: 0 });
    return fixture.run('db-0', 'n1', ofJob('db', '1')).run('batch', 'n1', cpu('1', 50));
  };

  it('outweighs priority: an unprotected task of higher priority is preempted instead', () => {
    const fixture = budgeted().run('high', 'n2', cpu('2', 200_000));
    expect(displacedBy(fixture, cpu('1', 100_000))).toEqual(['n1', 'batch']);
  });

  it('that would be violated on one node sends the preemptor to another', () => {
    const fixture = budgeted().run('other', 'n2', cpu('2', 90));
    expect(displacedBy(fixture, cpu('2', 100_000))).toEqual(['n2', 'other']);
  });

  it('is violated only as a last resort', () => {
    const fixture = budgeted().run('high', 'n2', cpu('2', 200_000));
    expect(displacedBy(fixture, cpu('2', 100_000))).toEqual(['n1', 'batch', 'db-0']);
  });

  it('counts tasks that are already unavailable', () => {
    const fixture = new CoreCluster({ n1: full, n2: full });
    fixture.state.setBudget('default/db', { wanted: 2, maxUnavailable: 1 });
    fixture.run('db-0', 'n1', ofJob('db', '2')).run('other', 'n2', cpu('2', 90));
    expect(displacedBy(fixture, cpu('2', 100_000))).toEqual(['n2', 'other']);
    fixture.run('db-1', 'n3', ofJob('db', '2'));
    expect(displacedBy(fixture, cpu('2', 100_000))).toEqual(['n1', 'db-0']);
  });

  it("that selects tasks by label applies in addition to their job's budget", () => {
    const fixture = new CoreCluster({ n1: full, n2: full });
    const labels = { app: 'db' };
    fixture.run('db-0', 'n1', ofJob('db', '2', { labels })).run('other', 'n2', cpu('2', 90));
    const index = new PreemptionIndex(fixture.profile, fixture.state);
    const task = schedulingTask(taskOf('p', cpu('2', 100_000)));
    const nodeAfter = (allowed: number): string | undefined => {
      fixture.state.budgets.select('default/db', {
        covers: (identity) => identity.labels['app'] === 'db',
        allowed,
      });
      return index.find(task)?.node;
    };
    expect([nodeAfter(0), nodeAfter(1), nodeAfter(0)]).toEqual(['n2', 'n1', 'n2']);
    expect(index.find(task)?.overridesBudgets).toBe(false);
    fixture.state.setBudget('default/db', { wanted: 1, maxUnavailable: 0 });
    expect(nodeAfter(1)).toBe('n2');
  });

  it('that changes invalidates cached candidates', () => {
    const fixture = budgeted().run('other', 'n2', cpu('2', 90));
    const index = new PreemptionIndex(fixture.profile, fixture.state);
    const task = schedulingTask(taskOf('p', cpu('2', 100_000)));
    expect(index.find(task)?.node).toBe('n2');
    fixture.state.setBudget('default/db', undefined);
    expect(index.find(task)?.node).toBe('n1');
  });
});

describe('a gang of victims', () => {
  const gang = { minMember: 2 };

  it('is preempted as a whole, on all nodes, if losing one member would put it below its minimum', () => {
    const fixture = new CoreCluster({ n1: full, n2: full })
      .run('a-0', 'n1', ofJob('a', '2', { gang }))
      .run('a-1', 'n2', ofJob('a', '2', { gang }));
    expect(displacedBy(fixture, cpu('2', 100_000))).toEqual(['n1', 'a-0', 'a-1']);
  });

  it('loses only one member if enough remain', () => {
    const fixture = new CoreCluster({ n1: full, n2: full, n3: full });
    for (const index of [0, 1, 2]) fixture.run(`a-${index}`, `n${index + 1}`, ofJob('a', '2', { gang }));
    expect(displacedBy(fixture, cpu('2', 100_000))?.length).toBe(2);
  });

  it('loses only one member if enough have succeeded, even with cached candidates', () => {
    const fixture = new CoreCluster({ n1: full, n2: full });
    for (const index of [0, 1]) fixture.run(`a-${index}`, `n${index + 1}`, ofJob('a', '2', { gang }));
    const index = new PreemptionIndex(fixture.profile, fixture.state);
    const task = schedulingTask(taskOf('p', cpu('2', 100_000)));
    expect(index.find(task)?.victims).toHaveLength(2);
    fixture.state.setSucceeded('default/a', 1);
    expect(index.find(task)?.victims).toHaveLength(1);
  });

  it('is judged by the minMember that each member was created with', () => {
    const fixture = new CoreCluster({ n1: full, n2: full })
      .run('a-0', 'n1', ofJob('a', '2', { gang }))
      .run('a-1', 'n2', ofJob('a', '2', { gang: { minMember: 1 } }));
    expect(displacedBy(fixture, cpu('2', 100_000))).toEqual(['n2', 'a-1']);
  });

  it('is spared if preempting a single task of the same priority is enough', () => {
    const fixture = new CoreCluster({ n1: full, n2: full })
      .run('a-0', 'n1', ofJob('a', '1', { gang }))
      .run('a-1', 'n2', ofJob('a', '2', { gang }))
      .run('single', 'n1', cpu('1'));
    expect(displacedBy(fixture, cpu('1', 100_000))).toEqual(['n1', 'single']);
  });
});

it('among equivalent victims, those that would lose less work are preempted', () => {
  const fixture = new CoreCluster({ n1: full, n2: full })
    .run('old', 'n1', { ...cpu('1'), created: '2029-12-01T00:00:00Z' })
    .run('older', 'n1', { ...cpu('1'), created: '2029-12-01T00:00:00Z' })
    .run('young', 'n2', { ...cpu('1'), created: '2029-12-31T00:00:00Z' })
    .run('younger', 'n2', { ...cpu('1'), created: '2029-12-31T00:00:00Z' });
  expect(displacedBy(fixture, cpu('2', 100_000))).toEqual(['n2', 'young', 'younger']);
});

it("lost work is computed as of each preemptor's creation time, even with cached candidates", () => {
  const fixture = new CoreCluster({ n1: full, n2: full })
    .run('small', 'n1', { ...cpu('1'), created: '2029-12-28T00:00:00Z' })
    .run('web', 'n1', cpu('1', 200_000))
    .run('large', 'n2', { ...cpu('2'), created: '2029-12-30T12:00:00Z' });
  const index = new PreemptionIndex(fixture.profile, fixture.state);
  const find = (created: string) => {
    const task = schedulingTask(taskOf('p', { ...cpu('1', 100_000), created }));
    expect(index.find(task)).toEqual(new PreemptionIndex(fixture.profile, fixture.state).find(task));
    return index.find(task)?.node;
  };
  expect(find('2030-01-01T00:00:00Z')).toBe('n2');
  expect(find('2030-01-05T00:00:00Z')).toBe('n1');
});

it('hours of lost work outweigh one more victim, but minutes do not', () => {
  const displaced = (created: string) => {
    const fixture = new CoreCluster({ n1: full, n2: full })
      .run('one', 'n1', { ...cpu('2'), created })
      .run('this', 'n2', cpu('1'))
      .run('that', 'n2', cpu('1'));
    return displacedBy(fixture, cpu('2', 100_000));
  };
  expect(displaced('2029-12-31T12:00:00Z')).toEqual(['n2', 'that', 'this']);
  expect(displaced('2029-12-31T23:50:00Z')).toEqual(['n1', 'one']);
});

it('in any cluster, victims have lower priority, and the chosen node violates the fewest budgets', async () => {
  const anyRun = fc.record({
    node: fc.nat(3),
    job: fc.constantFrom('a', 'b', 'c'),
    cpu: fc.constantFrom('500m', '1', '2'),
    priority: fc.constantFrom(0, 50, 100_000, 200_000),
    gang: fc.boolean(),
  });
  const property = fc.property(
    fc.array(anyRun, { minLength: 3, maxLength: 20 }),
    fc.constantFrom(100_000, 200_000),
    (runs, priority) => {
      const fixture = new CoreCluster(Object.fromEntries([0, 1, 2, 3].map((name) => [`n${name}`, full])));
      for (const job of ['a', 'b'])
        fixture.state.setBudget(`default/${job}`, { wanted: 2, maxUnavailable: 1 });
      for (const [at, { node, gang, job, ...words }] of runs.entries()) {
        const member = gang ? { gang: { minMember: 2 }, job: `gang-${words.priority}` } : { job };
        fixture.run(
          `t${at}`,
          `n${node}`,
          ofJob(member.job, words.cpu, { priority: words.priority, ...member }),
        );
      }
      const task = schedulingTask(taskOf('p', cpu('2', priority)));
      const found = new PreemptionIndex(fixture.profile, fixture.state).find(task);
      for (const victim of found?.victims ?? []) expect(victim.priority).toBeLessThan(priority);
      const costs = [0, 1, 2, 3].flatMap((slot) => candidateOn(task, slot, fixture.state)?.violations ?? []);
      const chosen = found && candidateOn(task, found.slot, fixture.state);
      expect(chosen?.violations).toBe(costs.length > 0 ? Math.min(...costs) : undefined);
    },
  );
  await fc.assert(property, { numRuns: 300 });
});

describe('against the API server', () => {
  let fixture: SchedulerCluster;
  beforeEach(async () => {
    fixture = await SchedulerCluster.open();
  });
  afterEach(() => fixture.close());

  it('a gang is evicted in one revision with a reason, and the preemptor is nominated', async () => {
    for (const name of ['n1', 'n2']) await fixture.createNode(name, full);
    const scheduler = fixture.startScheduler();
    const member = {
      job: 'a',
      gang: { minMember: 2 },
      requests: { cpu: '2' },
      priorityClassName: 'best-effort',
    };
    for (const name of ['a-0', 'a-1']) await fixture.createTask(name, member);
    await fixture.cluster.until(async () => (await fixture.boundTasks()).length === 2);
    await fixture.createTask('web', { requests: { cpu: '2' }, priorityClassName: 'production' });
    await fixture.cluster.until(() => scheduler.metrics.evicted === 2);
    const [first, second, web] = await Promise.all(['a-0', 'a-1', 'web'].map((name) => fixture.task(name)));
    expect(web?.status.nominatedNodeName).toBe('n1');
    for (const victim of [first, second]) {
      expect(victim?.metadata.deletionTimestamp).toBeDefined();
      expect(victim?.status.message).toBe('preempted with its gang by default/web on node n1');
    }
    await fixture.reportStopped('a-0');
    expect(await fixture.cluster.until(() => fixture.nodeOfTask('web'))).toBe('n1');
  });

  it("the scheduler respects the disruption budget in a job's spec", async () => {
    for (const name of ['n1', 'n2']) await fixture.createNode(name, full);
    await fixture.createJob('db', {
      type: 'Service',
      replicas: 1,
      disruption: { maxUnavailable: 0 },
      template: { spec: { containers: [{ name: 'main', image: 'busybox' }] } },
    });
    const scheduler = fixture.startScheduler();
    const best = { requests: { cpu: '2' }, priorityClassName: 'best-effort' };
    await fixture.createTask('db-0-0', { ...best, job: 'db' });
    await fixture.cluster.until(() => fixture.nodeOfTask('db-0-0'));
    await fixture.reportPhase('db-0-0', 'Running');
    await fixture.createTask('batch', { requests: { cpu: '2' }, priorityClassName: 'batch' });
    await fixture.cluster.until(() => fixture.nodeOfTask('batch'));
    await fixture.createTask('web', { requests: { cpu: '2' }, priorityClassName: 'production' });
    await fixture.cluster.until(() => scheduler.metrics.evicted === 1);
    expect((await fixture.task('db-0-0')).metadata.deletionTimestamp).toBeUndefined();
    expect((await fixture.task('batch')).metadata.deletionTimestamp).toBeDefined();
  });

  it('the scheduler respects a PodDisruptionBudget', async () => {
    for (const name of ['n1', 'n2']) await fixture.createNode(name, full);
    await fixture.cluster.client.create(PodDisruptionBudget, {
      metadata: { namespace: 'default', name: 'db' },
      spec: { minAvailable: 1, selector: { matchLabels: { app: 'db' } } },
    });
    const scheduler = fixture.startScheduler();
    await fixture.createTask('db', {
      requests: { cpu: '2' },
      priorityClassName: 'best-effort',
      labels: { app: 'db' },
    });
    await fixture.cluster.until(() => fixture.nodeOfTask('db'));
    await fixture.createTask('batch', { requests: { cpu: '2' }, priorityClassName: 'batch' });
    await fixture.cluster.until(() => fixture.nodeOfTask('batch'));
    await fixture.createTask('web', { requests: { cpu: '2' }, priorityClassName: 'production' });
    await fixture.cluster.until(() => scheduler.metrics.evicted === 1);
    expect((await fixture.task('db')).metadata.deletionTimestamp).toBeUndefined();
    expect((await fixture.task('batch')).metadata.deletionTimestamp).toBeDefined();
  });
});
