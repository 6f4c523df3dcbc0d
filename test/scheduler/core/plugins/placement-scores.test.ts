/**
 * Tests scores other than utilization: image locality, earlier failures, stranded resources and node pools.
 */
import { describe, expect, it } from 'vitest';
import { ClassIndex } from '../../../../scheduler/core/class-index.ts';
import { hybridPlugins, Profile } from '../../../../scheduler/core/profile.ts';
import { scheduleTask } from '../../../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, nodeOf, type TestTaskOptions, taskOf } from '../../core-cluster.ts';

const GB = 1024 ** 3;

describe('image locality', () => {
  const withImage = (image: string) => {
    const task = taskOf('asked');
    return schedulingTask({
      ...task,
      spec: { ...task.spec, containers: task.spec.containers.map((container) => ({ ...container, image })) },
    });
  };

  it('prefers the node that has the image', () => {
    const cluster = new CoreCluster({ a: {}, b: { images: { 'model:1': GB } } });
    expect(scheduleTask(cluster.profile, cluster.state.snapshot, withImage('model:1')).node).toBe('b');
    expect(scheduleTask(cluster.profile, cluster.state.snapshot, withImage('other:1')).node).toBe('a');
  });

  it('matches every equivalent form of an image name', () => {
    for (const there of ['model:latest', 'docker.io/library/model:latest'])
      for (const asked of ['model', 'docker.io/model', 'index.docker.io/library/model:latest']) {
        const cluster = new CoreCluster({ a: {}, b: { images: { [there]: GB } } });
        expect(scheduleTask(cluster.profile, cluster.state.snapshot, withImage(asked)).node).toBe('b');
      }
  });

  it('ignores small images, which are quick to pull', () => {
    const cluster = new CoreCluster({ a: {}, b: { images: { 'busybox:1': 4_000_000 } } });
    expect(scheduleTask(cluster.profile, cluster.state.snapshot, withImage('busybox:1')).node).toBe('a');
  });
});

describe('a task whose previous attempt failed', () => {
  const owner = { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'j', uid: 'uid-of-job', controller: true };
  const attempt = (number: number, words: TestTaskOptions, reason?: string) => {
    const task = taskOf(`j-0-${number}`, { job: 'j', index: 0, attempt: number, ...words });
    const status = { ...task.status, ...(reason ? { reason } : {}) };
    return { ...task, metadata: { ...task.metadata, ownerReferences: [owner] }, status };
  };
  const next = (cluster: CoreCluster, number: number): string | undefined => {
    const task = schedulingTask(attempt(number, {}));
    const decision = new ClassIndex(cluster.profile, cluster.state.snapshot).schedule(task);
    expect(decision).toEqual(scheduleTask(cluster.profile, cluster.state.snapshot, task));
    return decision.node;
  };

  it('avoids that node, even after the failed attempt is deleted', () => {
    const cluster = new CoreCluster({ a: {}, b: {}, c: {} });
    expect(next(cluster, 0)).toBe('a');
    cluster.state.setTask(attempt(0, { nodeName: 'a', phase: 'Failed' }));
    expect(next(cluster, 1)).toBe('b');
    cluster.state.setTask(attempt(1, { nodeName: 'b', phase: 'Failed' }));
    cluster.state.removeTask('uid-of-j-0-0');
    expect(next(cluster, 2)).toBe('c');
  });

  it('on every node goes to the node with the fewest failures', () => {
    const cluster = new CoreCluster({ a: {}, b: {} });
    for (const [number, nodeName] of ['a', 'b', 'a'].entries())
      cluster.state.setTask(attempt(number, { nodeName, phase: 'Failed' }));
    expect(next(cluster, 3)).toBe('b');
  });

  it('ignores evictions and the failures of other jobs', () => {
    const cluster = new CoreCluster({ a: {}, b: {} });
    cluster.state.setTask(attempt(0, { nodeName: 'a', phase: 'Failed' }, 'Evicted'));
    expect(next(cluster, 1)).toBe('a');
    cluster.state.setTask(attempt(0, { nodeName: 'a', phase: 'Failed' }));
    expect(cluster.decide({ job: 'j', index: 0 }).node).toBe('a');
  });
});

describe('the hybrid profile', () => {
  it('minimizes stranded resources', () => {
    const cluster = new CoreCluster({
      even: { allocatable: { cpu: '8', memory: '8Gi', pods: '10' } },
      lopsided: { allocatable: { cpu: '8', memory: '8Gi', pods: '10' } },
    }).run('there', 'lopsided', { requests: { cpu: '4', memory: '1Gi' } });
    const asks = { requests: { cpu: '3', memory: '1Gi' } };
    const task = schedulingTask(taskOf('asked', asks));
    expect(cluster.decide(asks).node).toBe('lopsided');
    expect(scheduleTask(new Profile(hybridPlugins), cluster.state.snapshot, task).node).toBe('even');
  });
});

describe('autoscaled machines', () => {
  const labels = { 'gantry.dev/node-pool': 'big' };
  const placedIn = (cluster: CoreCluster, words: TestTaskOptions = {}): string | undefined => {
    const task = schedulingTask(taskOf('asked', { requests: { cpu: '1' }, ...words }));
    const decision = new ClassIndex(cluster.profile, cluster.state.snapshot).schedule(task);
    expect(decision).toEqual(scheduleTask(cluster.profile, cluster.state.snapshot, task));
    return decision.node;
  };

  const clusterOfPool = (): CoreCluster =>
    new CoreCluster({
      a: { labels, created: '2030-01-01T00:03:00Z' },
      b: { labels, created: '2030-01-01T00:02:00Z' },
      idle: { labels, created: '2030-01-01T00:01:00Z' },
    });

  it('are used after permanent nodes are full, busiest first and then oldest first', () => {
    const cluster = clusterOfPool();
    cluster.state.setNode(nodeOf('stays'));
    for (const name of ['a', 'b']) cluster.run(`${name}1`, name, { requests: { cpu: '1' } });
    expect(placedIn(cluster)).toBe('stays');
    cluster.run('stays1', 'stays', { requests: { cpu: '4' } });
    expect(placedIn(cluster)).toBe('b');
    cluster.run('a2', 'a', { requests: { cpu: '1' } });
    expect(placedIn(cluster)).toBe('a');
    cluster.state.removeTask('uid-of-a2');
    expect(placedIn(cluster)).toBe('b');
    for (const name of ['a', 'b']) cluster.state.removeNode(name);
    expect(placedIn(cluster)).toBe('idle');
  });

  it('count the tasks of a job as one, because they finish together', () => {
    const cluster = clusterOfPool();
    for (const name of ['b1', 'b2', 'b3'])
      cluster.run(name, 'b', { job: 'burst', requests: { cpu: '500m' } });
    for (const name of ['a1', 'a2']) cluster.run(name, 'a', { requests: { cpu: '500m' } });
    expect(placedIn(cluster)).toBe('a');
    for (const name of ['b1', 'b2']) cluster.state.removeTask(`uid-of-${name}`);
    cluster.state.removeTask('uid-of-a1');
    expect(placedIn(cluster)).toBe('b');
    cluster.state.removeTask('uid-of-b3');
    expect(placedIn(cluster)).toBe('a');
  });

  it("double a job's weight for each additional half hour that it has run", () => {
    const cluster = clusterOfPool();
    const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
    const asked = schedulingTask(taskOf('asked', { requests: { cpu: '1' } }));
    const start = (name: string, nodeName: string, time: string): void => {
      const status = { phase: 'Running' as const, startTime: `2030-01-01T${time}:00Z` };
      cluster.state.setTask({ ...taskOf(name, { nodeName, requests: { cpu: '100m' } }), status });
    };
    start('a1', 'a', '01:00');
    for (const name of ['b1', 'b2', 'b3']) start(name, 'b', '02:00');
    expect(index.schedule(asked).node).toBe('a');
    for (const name of ['b4', 'b5']) start(name, 'b', '02:00');
    expect(index.schedule(asked).node).toBe('b');
    start('a1', 'a', '00:30');
    expect(index.schedule(asked).node).toBe('a');
  });

  it('never count a task as older than its machine, however long it was pending', () => {
    const cluster = clusterOfPool().run('a1', 'a', { created: '2029-01-01T00:00:00Z' });
    expect(placedIn(cluster.run('b1', 'b'))).toBe('b');
  });

  it('pack the tasks of a batch job together, so that other machines can become idle', () => {
    const cluster = clusterOfPool().run('j1', 'b', { job: 'j', requests: { cpu: '1' } });
    expect(placedIn(cluster, { job: 'j' })).toBe('b');
    expect(placedIn(cluster, { job: 'j', restartPolicy: 'Always' })).not.toBe('b');
  });

  it('do not affect a cluster without node pools, where the fullest node wins', () => {
    const cluster = new CoreCluster({ a: {}, b: {} }).run('b1', 'b', { requests: { cpu: '2' } });
    expect(placedIn(cluster)).toBe('b');
  });
});
