/** Tests that replacing the tasks of a job leaves them spread, although packing prefers one busy node. */
import { describe, expect, test } from 'vitest';
import { templateHashLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { CoreCluster, taskOf } from '../../core-cluster.ts';

class Rollout {
  readonly #cluster: CoreCluster;
  readonly #nodes = new Map<string, string>();

  constructor(nodes: number, busy: number, zones = false) {
    const options = (at: number) =>
      zones ? { labels: { 'topology.kubernetes.io/zone': `z${at % 2}` } } : {};
    this.#cluster = new CoreCluster(
      Object.fromEntries(Array.from({ length: nodes }, (_, at) => [`n${at}`, options(at)])),
    );
    this.#cluster.run('other', `n${busy}`, { requests: { cpu: '3', memory: '6Gi' } });
  }

  start(version: string, index: number): string {
    const name = `${version}-${index}`;
    const node = this.#cluster.answer(this.#options(version));
    this.#cluster.run(name, node, this.#options(version));
    this.#nodes.set(name, node);
    return node;
  }

  /** The task keeps its resources until the test ends, as with a long grace period. */
  terminate(version: string, index: number): void {
    const name = `${version}-${index}`;
    const task = taskOf(name, { ...this.#options(version), nodeName: this.#nodes.get(name)! });
    task.metadata.deletionTimestamp = '2030-01-01T00:00:00Z';
    this.#cluster.state.setTask(task);
  }

  #options(version: string) {
    return { job: 'web', labels: { [templateHashLabel]: version }, requests: { cpu: '100m' } };
  }
}

const clusters = [2, 3, 4].flatMap((nodes) =>
  [2, 3, 4]
    .filter((replicas) => replicas <= nodes)
    .flatMap((replicas) => Array.from({ length: nodes }, (_, busy) => ({ nodes, replicas, busy }))),
);

describe.each([
  ['with a surge task', 'start terminate'],
  ['without a surge task', 'terminate start'],
  ['while all old tasks still run', 'start'],
])('rolling updates %s', (_name, steps) => {
  test('put each replica on its own node', () => {
    for (const { nodes, replicas, busy } of clusters) {
      const rollout = new Rollout(nodes, busy);
      const indexes = [...Array(replicas).keys()];
      for (const index of indexes) rollout.start('v1', index);
      const placed = indexes.map((index) => {
        if (steps.startsWith('terminate')) rollout.terminate('v1', index);
        const node = rollout.start('v2', index);
        if (steps.endsWith('terminate')) rollout.terminate('v1', index);
        return node;
      });
      expect(new Set(placed).size, JSON.stringify({ nodes, replicas, busy })).toBe(replicas);
    }
  });
});

test.each([
  ['a canary', 'v2'],
  ['the replacement of a terminating task', 'v1'],
])('%s avoids the nodes of the replicas that stay', (_name, version) => {
  for (const { nodes, replicas, busy } of clusters) {
    const rollout = new Rollout(nodes, busy);
    const before = [...Array(replicas).keys()].map((index) => rollout.start('v1', index));
    rollout.terminate('v1', replicas - 1);
    expect(before.slice(0, -1)).not.toContain(rollout.start(version, replicas));
  }
});

test('a rolling update leaves a replica in each zone', () => {
  for (const busy of [0, 1, 2, 3]) {
    const rollout = new Rollout(6, busy, true);
    for (const index of [0, 1]) rollout.start('v1', index);
    const zones = [0, 1].map((index) => Number(rollout.start('v2', index).slice(1)) % 2);
    expect(zones.sort()).toEqual([0, 1]);
  }
});
