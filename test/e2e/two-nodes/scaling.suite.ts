/**
 * Tests autoscaling of a service on a real two-node cluster: scaling up, scaling to zero, and activation by a
 * connection.
 */
import { beforeAll, expect, it } from 'vitest';
import type { Job } from '../../../api/kinds/resources.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';

const scalingTimeoutMs = 180_000;

export function scalingSuite(cluster: LocalCluster): void {
  beforeAll(async () => {
    await cluster.succeed('apply', '-f', 'manifests/26-scaling.yaml');
    await cluster.succeed('wait', 'job/mill', 'job/miller', '--for=condition=Available', '--timeout=180s');
  });

  const millIs = async (): Promise<Job> => cluster.json<Job>('get', 'job', 'mill');
  const inMiller = (script: string) => cluster.gantry(['exec', 'miller-0-0', '--', 'sh', '-c', script]);
  const setScale = (scale: object) =>
    cluster.succeed('patch', 'job', 'mill', '--type=merge', '-p', JSON.stringify({ spec: { scale } }));

  it('an idle service scales to zero, and the first connection waits for a new task', async () => {
    await setScale({ idleAfter: '10s' });
    await eventuallyPasses(async () => {
      const { status } = await millIs();
      expect([status.scale?.replicas, status.replicas]).toEqual([0, 0]);
    }, scalingTimeoutMs);
    expect((await cluster.succeed('why', 'job/mill')).stdout).toContain(
      "no client connected to the job's Service for 10s",
    );
    const { stdout } = await inMiller('wget -q -O - http://mill/cgi-bin/grind');
    expect(stdout).toMatch(/^ground by mill-0-\d+/);
    expect((await millIs()).status.scale).toMatchObject({
      replicas: 1,
      reason: expect.stringContaining('connect'),
    });
  });

  it('a service scales up on the request rate that its tasks report', async () => {
    await setScale({ idleAfter: '5m' });
    const load = cluster.lines(
      ...['exec', 'miller-0-0', '--', 'sh', '-c'],
      'while :; do for i in 1 2 3 4 5 6 7 8; do wget -q -O /dev/null http://mill/cgi-bin/grind; done; sleep .3; done',
    );
    try {
      await eventuallyPasses(async () => {
        const { status } = await millIs();
        expect(status.scale?.replicas).toBeGreaterThan(1);
        expect(status.readyReplicas).toBeGreaterThan(1);
      }, scalingTimeoutMs);
    } finally {
      await load.end();
    }
    await eventuallyPasses(async () => {
      const { stdout } = await cluster.succeed('get', 'events');
      expect(stdout).toContain('requests_per_second was ');
    });
  }, 200_000);

  it('an autoscaled service cannot be scaled manually', async () => {
    const { exitCode, stderr } = await cluster.gantry(['scale', 'job/mill', '--replicas', '3']);
    expect([exitCode, stderr]).toEqual([
      1,
      expect.stringContaining('the job is autoscaled between 0 and 4 tasks'),
    ]);
    await eventuallyPasses(async () => expect((await millIs()).spec.replicas).toBeUndefined());
  });
}
