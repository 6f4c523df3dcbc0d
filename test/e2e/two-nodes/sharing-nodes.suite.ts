/** Runs the batch, stream and service examples of docs/examples/sharing-nodes together on two nodes. */
import { expect, it } from 'vitest';
import { eventually } from '../../kit/eventually.ts';
import { manifest, scriptTemplate, TestNamespace } from '../features/test-namespace.ts';
import type { LocalCluster } from '../local-cluster.ts';

export function sharingNodesSuite(cluster: LocalCluster, namespace: string): void {
  const apply = (file: string, ...flags: string[]) =>
    cluster.succeed('apply', '-f', `docs/examples/sharing-nodes/${file}`, ...flags);
  const logOf = async (job: string): Promise<string[]> =>
    (await cluster.succeed('logs', `job/${job}`)).stdout.split('\n');
  const readyOf = async (job: string): Promise<number> =>
    (await cluster.json<{ status: { readyReplicas?: number } }>('get', 'job', job)).status.readyReplicas ?? 0;

  it('a service scales up and responds while batch work fills the cluster', async () => {
    await apply('service.yaml');
    await eventually('both shops', async () => (await readyOf('shop')) === 2);
    await eventually('batch work', async () => (await readyOf('crunch')) > 0);
    await cluster.succeed('scale', 'job', 'shop', '--replicas', '3');
    await eventually(
      'a third shop, for which batch work makes way',
      async () => (await readyOf('shop')) === 3,
    );
    const answered = await eventually('an answer', async () =>
      (await logOf('visitor')).find((line) => line.includes('answered in')),
    );
    expect(answered).toMatch(/answered in \d+ ms$/);
  });

  /** Keeps the cluster as full as before, with tasks that leave the machine's cores to other tests. */
  async function replaceBusyTasks(): Promise<void> {
    await cluster.succeed('delete', 'job/crunch', 'job/visitor');
    const template = scriptTemplate('exec sleep 9999', {
      resources: { requests: { cpu: '400m', memory: '8Mi' } },
    });
    const spec = { completions: 100, parallelism: 100, priorityClassName: 'best-effort', template };
    await new TestNamespace(cluster, namespace).apply(manifest('gantry.dev/v1', 'Job', 'idle', { spec }));
    await eventually('idle batch work', async () => (await readyOf('idle')) > 0);
  }

  it('the workers of a batch job split the input files, and their counts are merged', async () => {
    await replaceBusyTasks();
    await apply('batch.yaml', '--wait');
    const counts = (await logOf('words')).map((line) => line.replace(/^\[.*?\] /, ''));
    expect(counts.slice(0, 3)).toEqual(['9 a', '6 node', '4 is']);
  });

  it('stream readers rebalance the partitions when one is added or removed', async () => {
    await apply('stream.yaml', '--wait');
    for (const replicas of [3, 4, 2]) {
      await cluster.succeed('scale', 'job', 'readers', '--replicas', String(replicas));
      await eventually(`${replicas} readers with all partitions`, async () => {
        const partitions = [...latestPartitions(await logOf('readers'))].slice(0, replicas);
        return partitions.length === replicas && partitions.flat().sort().join('') === '01234567';
      });
    }
    const events = (await logOf('readers')).flatMap((line) => /event (\d+)$/.exec(line)?.[1] ?? []);
    expect(events.length).toBeGreaterThan(0);
    expect(new Set(events).size).toBe(events.length);
  });
}

/** Returns the partitions that each reader last logged, ordered by reader name. */
function latestPartitions(log: readonly string[]): string[][] {
  const latest = new Map<string, string[]>();
  for (const line of log) {
    const [, reader = '', partitions = ''] = /^\[(\S+)\] reads partitions (.*)$/.exec(line) ?? [];
    if (reader) latest.set(reader, partitions.split(' '));
  }
  return [...latest].sort(([left], [right]) => (left < right ? -1 : 1)).map(([, partitions]) => partitions);
}
