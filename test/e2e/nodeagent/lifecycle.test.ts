// @module-tag ci
/** Tests lifecycle hooks and termination messages with real containers. */
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

const main = ({ status }: Task) => status.containerStatuses?.[0];
const sh = (script: string): string[] => ['sh', '-c', script];

describe('lifecycle hooks', () => {
  const agent = new LocalAgent();
  beforeAll(() => agent.up());
  afterAll(() => agent.remove());

  it('keep a container not ready until postStart finishes', async () => {
    const waits = 'until [ -e /tmp/go ]; do sleep 0.1; done; echo begun > /proc/1/fd/1';
    const lifecycle = { postStart: { exec: { command: sh(waits) } } };
    await agent.create('begun', { command: ['sleep', '1000'], lifecycle });
    const running = await agent.running('begun');
    expect(main(running)).toMatchObject({ ready: false, started: false });
    writeFileSync(agent.inside(running, '/tmp/go'), '');
    const ready = await agent.until('begun', 'ready', (task) => main(task)?.ready === true);
    expect(readFileSync(agent.logOf(ready, 'main'), 'utf8')).toMatch(/begun/);
    await agent.delete('begun');
  });

  it('kill and restart a container whose postStart fails', async () => {
    const lifecycle = { postStart: { exec: { command: sh('echo no luck; exit 3') } } };
    await agent.create('failed', { command: ['sleep', '1000'], lifecycle });
    const restarted = await agent.until('failed', 'restarted', (task) => (main(task)?.restartCount ?? 0) > 0);
    expect(main(restarted)?.lastState?.terminated?.message).toBe(
      'postStart hook failed: exit code 3: no luck',
    );
    await agent.delete('failed');
  });

  it('run preStop before the stop signal, within the grace period', async () => {
    const script = 'trap "echo stopped; exit 0" TERM; while :; do sleep 0.1; done';
    const lifecycle = { preStop: { exec: { command: sh('sleep 1; echo prepared > /proc/1/fd/1') } } };
    await agent.create('polite', { command: sh(script), lifecycle });
    const task = await agent.running('polite');
    // Open the log now: it is deleted with the task, but stays readable through the descriptor.
    const log = openSync(agent.logOf(task, 'main'), 'r');
    await agent.delete('polite', 30);
    expect(readFileSync(log, 'utf8')).toMatch(/prepared\n.*stopped\n/);
    closeSync(log);
  });

  it('do not delay the kill when preStop hangs', async () => {
    const lifecycle = { preStop: { exec: { command: ['sleep', '1000'] } } };
    await agent.create('hangs', { command: ['sleep', '1000'], lifecycle });
    await agent.running('hangs');
    await agent.delete('hangs', 1);
  });

  it('run preStop again if the agent restarts during it', async () => {
    const lifecycle = { preStop: { sleep: { seconds: 2 } } };
    await agent.create('orphan', {
      command: sh('trap "exit 0" TERM; while :; do sleep 0.1; done'),
      lifecycle,
    });
    await agent.running('orphan');
    const deleted = agent.delete('orphan', 10);
    await eventually('it begins', () => agent.events.some(({ reason }) => reason === 'Started'));
    await agent.stop();
    await agent.up();
    await deleted;
  });
});

describe('termination messages', () => {
  const agent = new LocalAgent();
  beforeAll(() => agent.up());
  afterAll(() => agent.remove());
  const messageOf = async (name: string) => main(await agent.over(name))?.state.terminated?.message;

  it('are read from /dev/termination-log', async () => {
    await agent.create(
      'words',
      { command: sh('echo farewell > /dev/termination-log') },
      { restartPolicy: 'Never' },
    );
    expect(await messageOf('words')).toBe('farewell\n');
    await agent.delete('words');
  });

  it('are truncated to the end of a long file, at a custom path too', async () => {
    const command = sh('yes x | head -c 100000 > /tmp/words; echo the end >> /tmp/words; exit 1');
    await agent.create('long', { command, terminationMessagePath: '/tmp/words' }, { restartPolicy: 'Never' });
    const message = await messageOf('long');
    expect(message).toMatch(/the end\n$/);
    expect(message?.length).toBe(4096);
    await agent.delete('long');
  });

  it('fall back to the end of the log with FallbackToLogsOnError', async () => {
    const terminationMessagePolicy = 'FallbackToLogsOnError' as const;
    await agent.create(
      'log',
      { command: sh('echo one; echo two; exit 1'), terminationMessagePolicy },
      { restartPolicy: 'Never' },
    );
    expect(await messageOf('log')).toBe('one\ntwo');
    await agent.delete('log');
  });
});
