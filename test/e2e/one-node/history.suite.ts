/** Checks that the history and logs of a job remain available after the job and its tasks are deleted. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { eventually } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';

export function historySuite(cluster: LocalCluster): void {
  it('a deleted job keeps its logs, its timeline and its last version', async () => {
    const container = { name: 'main', command: ['sh', '-c', 'echo at work; echo an error >&2; sleep 1000'] };
    const template = { spec: { terminationGracePeriodSeconds: 1, containers: [container] } };
    const file = join(cluster.directory, 'job.json');
    const job = {
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name: 'night' },
      spec: { type: 'Service', template },
    };
    writeFileSync(file, JSON.stringify(job));
    await cluster.succeed('apply', '-f', file, '--wait', '--timeout', '180s');
    await eventually('it has written', async () =>
      (await cluster.succeed('logs', 'job/night')).stdout.includes('error'),
    );
    await cluster.succeed('delete', 'job/night');
    const timeline = await eventually('it is on record', async () => {
      const { stdout } = await cluster.succeed('timeline', 'job/night');
      return /task\/night-0-0 +Ended/.test(stdout) && /job\/night +Deleted/.test(stdout) && stdout;
    });
    expect(timeline).toMatch(/job\/night +Created +created {2}by gantry-admin, apply/);
    expect((await cluster.succeed('logs', 'job/night', '--since', '1h')).stdout).toBe(
      '[night-0-0] at work\n[night-0-0] an error',
    );
    expect((await cluster.succeed('logs', 'night-0-0', '--since', '1h', '--grep', 'error')).stdout).toBe(
      '[night-0-0] an error',
    );
    await cluster.succeed('undo', 'job/night');
    expect((await cluster.succeed('get', 'job', 'night')).stdout).toContain('night');
  });
}
