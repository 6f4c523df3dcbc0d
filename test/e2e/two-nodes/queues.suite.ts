/** Full queues with real containers: fair sharing, copying results, and time limits. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import { eventually } from '../../kit/eventually.ts';
import { manifest, scriptTemplate, TestNamespace } from '../features/test-namespace.ts';
import type { LocalCluster } from '../local-cluster.ts';

export function queuesSuite(cluster: LocalCluster, name: string): void {
  const namespace = new TestNamespace(cluster, name);
  const queue = (queueName: string, spec: object) => manifest('gantry.dev/v1', 'Queue', queueName, { spec });
  const job = (jobName: string, script: string, spec: object) => {
    const template = scriptTemplate(script, { resources: { requests: { cpu: '100m' } } });
    return manifest('gantry.dev/v1', 'Job', jobName, { spec: { template, backoffLimit: 0, ...spec } });
  };
  const tasksOf = (jobName: string) => namespace.list<Task>('tasks', '-l', `gantry.dev/job=${jobName}`);
  const countOf = async (jobName: string, phase: string) =>
    (await tasksOf(jobName)).filter(({ status }) => status.phase === phase).length;
  const admitted = async (jobName: string) =>
    (await tasksOf(jobName)).filter(({ status }) => status.phase !== 'Succeeded').length;

  beforeAll(async () => {
    await namespace.apply(
      queue('lab', { limit: { cpu: '400m' } }),
      queue('light', { parent: 'lab' }),
      queue('heavy', { parent: 'lab', weight: 3 }),
      queue('brief', { maxRunSeconds: 8 }),
    );
    await namespace.output('label', 'namespace', name, 'gantry.dev/queue=light');
  });
  afterAll(async () => {
    await namespace.output('delete', 'jobs', '--all', '--wait=false');
    await namespace.output('delete', 'queues', 'lab', 'light', 'heavy', 'brief');
  });

  it("a task stops at its queue's maximum, unless an administrator extends its limit", async () => {
    await namespace.apply(
      job('timed', 'exec sleep 10', {
        completions: 2,
        queue: 'brief',
        backoffLimitPerIndex: 0,
        backoffLimit: undefined,
      }),
    );
    await eventually('a running task', async () => (await tasksOf('timed'))[0]?.status.startTime);
    await namespace.output('patch', 'task/timed-0-0', '-p', '{"spec":{"activeDeadlineSeconds":600}}');
    await namespace.waitFor('job/timed', 'condition=Failed');
    const outcomes = (await tasksOf('timed')).map(({ status }) => status.reason ?? status.phase);
    expect(outcomes).toEqual(['Succeeded', 'DeadlineExceeded']);
  });

  it('gantry apply warns about a task that fits on no node', async () => {
    const template = scriptTemplate('true', { resources: { requests: { cpu: '900' } } });
    const file = namespace.file(
      manifest('batch/v1', 'Job', 'huge', {
        spec: { suspend: true, template: { spec: { ...template.spec, restartPolicy: 'Never' } } },
      }),
    );
    const { stderr } = await cluster.succeed('apply', '-f', file);
    expect(stderr).toMatch(/Warning: .*a task requests cpu 900, but no node or node pool has more than/);
    await namespace.output('delete', '-f', file);
  });

  it('gantry cp does not wait for a full queue, and a weight of 3 then gets three of four freed slots', async () => {
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } };
    await namespace.apply(
      manifest('v1', 'PersistentVolumeClaim', 'results', { spec }),
      job('blocker', 'exec sleep 9999', { completions: 9 }),
    );
    await eventually('a full queue', async () => (await countOf('blocker', 'Running')) === 4);
    const [sent, received] = [join(cluster.directory, '../sent'), join(cluster.directory, '../received')];
    writeFileSync(sent, 'result');
    await cluster.succeed('cp', sent, 'pvc/results:/model.txt');
    await cluster.succeed('cp', 'pvc/results:/model.txt', received);
    expect(readFileSync(received, 'utf8')).toBe('result');

    await namespace.output('delete', 'job/blocker', '--wait=false');
    await namespace.apply(job('first', 'sleep 1', { completions: 300 }));
    await eventually('the first array', async () => (await countOf('first', 'Succeeded')) > 0);
    await namespace.apply(job('second', 'sleep 1', { completions: 300, queue: 'heavy' }));
    await eventually(
      'three slots',
      async () => (await admitted('second')) === 3 && (await admitted('first')) === 1,
    );
  });

  // The test counts slots and not completions, because three tasks that start together take longer than one.
  it('the two arrays hold slots in the ratio of their weights', { tags: ['release'] }, async () => {
    const completed = async () => {
      const jobs = await Promise.all(['first', 'second'].map((one) => namespace.get<Job>(`job/${one}`)));
      return jobs.reduce((sum, { status }) => sum + (status.succeeded ?? 0), 0);
    };
    const before = await completed();
    let [light, heavy] = [0, 0];
    await eventually('160 more tasks', async () => {
      const [first, second] = await Promise.all([admitted('first'), admitted('second')]);
      // A slot is empty for a moment between two tasks. Such a sample would only add noise.
      if (first + second === 4) [light, heavy] = [light + first, heavy + second];
      return (await completed()) >= before + 160;
    });
    expect(Math.abs(heavy / light / 3 - 1)).toBeLessThanOrEqual(0.1);
  });
}
