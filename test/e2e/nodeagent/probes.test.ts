// @module-tag ci
/**
 * Tests probes on real containers: results appear in the task status, and unhealthy containers are restarted.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import type { Probe } from '../../../api/kinds/tasks/task-probes.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { LocalAgent } from './local-agent.ts';

const probe = (changes: Partial<Probe>): Probe => ({
  initialDelaySeconds: 0,
  periodSeconds: 1,
  // A busy machine may take seconds for a command.
  timeoutSeconds: 20,
  successThreshold: 1,
  failureThreshold: 1,
  ...changes,
});
const ready = ({ status }: Task): string | undefined =>
  status.conditions?.find(({ type }) => type === 'Ready')?.status;
const main = ({ status }: Task) => status.containerStatuses?.[0];

describe('probes', () => {
  const agent = new LocalAgent();
  beforeAll(() => agent.up());
  afterAll(() => agent.remove());

  it('for readiness mark a task ready or not ready, and never restart it', async () => {
    const script = 'touch /ok; exec sleep 1000';
    const readinessProbe = probe({ exec: { command: ['cat', '/ok'] } });
    await agent.create('readiness', { command: ['sh', '-c', script], readinessProbe });
    const before = await agent.until('readiness', 'ready', (task) => ready(task) === 'True');
    rmSync(agent.inside(before, '/ok'));
    const later = await agent.until('readiness', 'not ready', (task) => ready(task) === 'False');
    expect(later.status.phase).toBe('Running');
    expect(main(later)).toMatchObject({ ready: false, started: true, restartCount: 0 });
    expect(agent.events.find(({ reason }) => reason === 'Unhealthy')?.message).toMatch(
      /readiness probe.*\/ok/,
    );
    await agent.delete('readiness');
  });

  it('for liveness kill a command that times out, and restart the container', async () => {
    const livenessProbe = probe({
      exec: { command: ['sleep', '54321'] },
      initialDelaySeconds: 1,
      timeoutSeconds: 1,
    });
    await agent.create('liveness', { command: ['sleep', '1000'], livenessProbe });
    const restarted = await agent.until(
      'liveness',
      'restarted',
      (task) => (main(task)?.restartCount ?? 0) > 0,
    );
    expect(main(restarted)?.lastState?.terminated).toMatchObject({
      exitCode: 137,
      message: expect.stringMatching(/^liveness probe failed: timed out after 1 s/),
    });
    await eventually('the command of the first probe is gone', () => sleepers('54321').length <= 1);
    await agent.delete('liveness');
    expect(sleepers('54321')).toEqual([]);
  });

  it('for liveness wait until the startup probe passes', async () => {
    const [port = 0] = await freePorts(1);
    const httpGet = { path: '/index', port: 'web', scheme: 'HTTP' as const };
    const script = `until [ -e /tmp/index ]; do sleep 0.1; done; exec httpd -f -h /tmp -p ${port}`;
    await agent.create('startup', {
      command: ['sh', '-c', script],
      ports: [{ name: 'web', containerPort: port, protocol: 'TCP' }],
      startupProbe: probe({ httpGet, failureThreshold: 1000 }),
      livenessProbe: probe({ httpGet }),
    });
    const running = await agent.running('startup');
    expect(main(running)).toMatchObject({ started: false, ready: false });
    writeFileSync(agent.inside(running, '/tmp/index'), 'hi');
    const started = await agent.until('startup', 'started', (task) => main(task)?.started === true);
    expect(main(started)).toMatchObject({ ready: true, restartCount: 0 });
    await agent.delete('startup');
  });

  it('resume with their previous state after an agent restart', async () => {
    const [port = 0] = await freePorts(1);
    const readinessProbe = probe({ tcpSocket: { port }, periodSeconds: 2 });
    await agent.create('adopted', {
      command: ['httpd', '-f', '-p', `${port}`, '-h', '/tmp'],
      readinessProbe,
    });
    const before = await agent.until('adopted', 'ready', (task) => ready(task) === 'True');
    await agent.stop();
    await agent.up();
    const after = await agent.until('adopted', 'ready', (task) => ready(task) === 'True');
    expect(main(after)?.pid).toBe(main(before)?.pid);
    expect(readFileSync(`/proc/${main(after)?.pid}/cmdline`, 'utf8')).toMatch(/^httpd/);
    await agent.delete('adopted');
  });
});

function sleepers(seconds: string): string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim();
      } catch {
        return '';
      }
    })
    .filter((line) => line === `sleep ${seconds}`);
}
