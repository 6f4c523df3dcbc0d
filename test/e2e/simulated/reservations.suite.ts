/**
 * Tests reservations, and moving tasks to free capacity for a long-pending task, on simulated nodes of 32
 * cores each.
 */
import { expect, it } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';

interface Words {
  type?: string;
  replicas?: number;
  cpu: number;
  reservation?: string;
}

export function reservationsSuite(cluster: LocalCluster): void {
  async function start(name: string, { type = 'Service', replicas, cpu, reservation }: Words): Promise<void> {
    const containers = [{ name: 'main', command: ['sleep', 'infinity'], resources: { requests: { cpu } } }];
    const labels = reservation === undefined ? {} : { 'gantry.dev/reservation': reservation };
    const spec = {
      type,
      replicas,
      priorityClassName: 'production',
      template: { metadata: { labels }, spec: { containers } },
    };
    const input = JSON.stringify({ apiVersion: 'gantry.dev/v1', kind: 'Job', metadata: { name }, spec });
    const { exitCode, stderr } = await cluster.gantry(['apply', '-f', '-'], { input });
    expect({ exitCode, stderr }).toMatchObject({ exitCode: 0 });
  }

  const available = (name: string, timeout: string) =>
    cluster.succeed('wait', `job/${name}`, '--for=condition=Available', `--timeout=${timeout}`);
  const allReady = (name: string, count: number) =>
    cluster.succeed(
      'wait',
      `job/${name}`,
      `--for=jsonpath={.status.readyReplicas}=${count}`,
      '--timeout=180s',
    );

  it('a reservation holds capacity in a full cluster for tasks with its label', async () => {
    const input = JSON.stringify({
      apiVersion: 'gantry.dev/v1',
      kind: 'Reservation',
      metadata: { name: 'night' },
      spec: { resources: { cpu: 16 } },
    });
    expect(await cluster.gantry(['apply', '-f', '-'], { input })).toMatchObject({ exitCode: 0 });
    await cluster.succeed('wait', 'rsv/night', '--for=condition=Accepted', '--timeout=180s');
    await start('filler', { replicas: 6, cpu: 8 });
    await allReady('filler', 6);
    await start('stranger', { cpu: 8 });
    await start('guest', { cpu: 16, reservation: 'night' });
    await available('guest', '30s');
    await eventuallyPasses(async () => {
      const { stdout } = await cluster.succeed('get', 'rsv', 'night');
      expect(stdout).toMatch(/night\s+Kept\s+1\/1\s+cpu 16\s+1/);
      expect((await cluster.succeed('why', 'job/stranger')).stdout).toContain('insufficient cpu');
    });
    await cluster.succeed('delete', 'job/filler', 'job/guest', 'job/stranger', 'rsv/night', '--timeout=180s');
  });

  it('a service task is moved to make space for a large task that would otherwise never fit', {
    tags: ['release'],
  }, async () => {
    // The two tasks get a node each only if both nodes are empty.
    await eventuallyPasses(async () =>
      expect((await cluster.succeed('get', 'tasks', '-o', 'name')).stdout).toBe(''),
    );
    await start('web', { replicas: 2, cpu: 12 });
    await allReady('web', 2);
    await start('large', { cpu: 24 });
    await cluster.succeed('wait', 'job/large', '--for=jsonpath={.status.pending}=1', '--timeout=180s');
    await eventuallyPasses(async () => {
      expect((await cluster.succeed('why', 'job/large')).stdout).toMatch(
        /it starts within \d minutes, when task\/web-\d-0 has moved to another node/,
      );
    });
    await available('large', '100s');
    await available('web', '30s');
  });
}
