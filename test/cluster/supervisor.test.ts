import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Component } from '../../cluster/component.ts';
import { writeJson } from '../../cluster/host/json-file.ts';
import { identify, isAlive, signal, terminate } from '../../cluster/host/process-identity.ts';
import { type ClusterHome, clusterHome, createHome } from '../../cluster/local/cluster-home.ts';
import { type RunningComponent, readComponents, Supervisor } from '../../cluster/supervisor.ts';
import { type Clock, sleep, systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { patience } from '../kit/eventually.ts';
import { linux, needs } from '../kit/prerequisites.ts';

let scratch: string;
let home: ClusterHome;
const supervisors: Supervisor[] = [];

beforeEach(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'gantry-supervisor-'));
  home = clusterHome('t', { home: scratch, isRoot: false });
  await createHome(home);
});

afterEach(async () => {
  for (const supervisor of supervisors.splice(0)) await supervisor.stop();
  for (const part of Object.values((await readComponents(home)).parts))
    await terminate(part, 1000, systemClock);
  rmSync(scratch, { recursive: true, force: true });
});

function part(name: string, script: string): Component {
  return { name, command: 'sh', args: ['-c', `exec ${script}`], logFile: join(home.logs, `${name}.log`) };
}

/** The time added to the clock, so that tests need not wait for long timeouts. */
let skippedMs = 0;
const clock: Clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };

async function supervise(...parts: Component[]): Promise<Supervisor> {
  const self = identify(process.pid);
  if (!self) throw new Error('this process is not known to /proc');
  const supervisor = new Supervisor(home, { clock, logger: silentLogger, self });
  supervisors.push(supervisor);
  await supervisor.start(parts);
  return supervisor;
}

async function running(
  name: string,
  isWanted: (part: RunningComponent) => boolean = () => true,
): Promise<RunningComponent> {
  for (let tries = 0; tries < 400; tries++) {
    const found = (await readComponents(home)).parts[name];
    if (found && isAlive(found) && isWanted(found)) return found;
    await sleep(systemClock, 20);
  }
  throw new Error(`${name} does not run`);
}

describe('the supervisor', () => {
  it('restarts a component immediately when it dies', async () => {
    await supervise(part('a', 'sleep 1000'));
    const first = await running('a');
    signal(first, 'SIGKILL');
    const second = await running('a', ({ pid }) => pid !== first.pid);
    expect(second.restarts).toBe(1);
  });

  it('restarts a component that stays frozen for a minute', needs(linux), async () => {
    // The second supervisor adopts the component, and therefore checks it twice a second.
    await (await supervise(part('a', 'sleep 1000'))).stop();
    await supervise(part('a', 'sleep 1000'));
    const first = await running('a');
    signal(first, 'SIGSTOP');
    await sleep(systemClock, 1500);
    expect(await running('a')).toEqual(first);
    skippedMs += 61_000;
    await running('a', ({ pid }) => pid !== first.pid);
  });

  it('adopts the components of the previous supervisor', async () => {
    const before = await supervise(part('a', 'sleep 1000'));
    const first = await running('a');
    await before.stop();
    expect(isAlive(first)).toBe(true);
    await supervise(part('a', 'sleep 1000'), part('b', 'sleep 1000'));
    await running('b');
    expect(await running('a')).toEqual(first);
  });

  it('records its own pid even when there is nothing to start', async () => {
    const before = await supervise(part('a', 'sleep 1000'));
    await running('a');
    await before.stop();
    const { parts } = await readComponents(home);
    await writeJson(home.partsFile, { parts });
    await supervise(part('a', 'sleep 1000'));
    expect((await readComponents(home)).supervisor?.pid).toBe(process.pid);
  });

  it('starts nothing if it cannot record what it starts', async () => {
    const self = identify(process.pid)!;
    const partsFile = join(scratch, 'missing/parts.json');
    const supervisor = new Supervisor({ ...home, partsFile }, { clock, logger: silentLogger, self });
    await expect(supervisor.start([part('a', 'sleep 1')])).rejects.toThrow('ENOENT');
    expect(supervisor.pidOf('a')).toBeUndefined();
  });

  it('restarts an adopted component when it dies', async () => {
    const before = await supervise(part('a', 'sleep 1000'));
    const first = await running('a');
    await before.stop();
    await supervise(part('a', 'sleep 1000'));
    signal(first, 'SIGKILL');
    expect((await running('a', ({ pid }) => pid !== first.pid)).restarts).toBe(1);
  });

  it('restarts only the components whose configuration changed', async () => {
    const supervisor = await supervise(
      part('a', 'sleep 1000'),
      part('b', 'sleep 1000'),
      part('c', 'sleep 1000'),
    );
    const [a, b, c] = [await running('a'), await running('b'), await running('c')];
    supervisor.setParts([
      part('a', 'sleep 2000'),
      part('b', 'sleep 1000'),
      { ...part('c', 'sleep 1000'), apiPort: 1 },
    ]);
    await running('a', ({ pid }) => pid !== a.pid);
    await running('c', ({ pid }) => pid !== c.pid);
    expect([isAlive(a), isAlive(c)]).toEqual([false, false]);
    expect(await running('b')).toEqual(b);
  });

  it('restarts an adopted component whose configuration changed while no supervisor was running', async () => {
    const before = await supervise(part('a', 'sleep 1000'));
    const first = await running('a');
    await before.stop();
    await supervise(part('a', 'sleep 2000'));
    await running('a', ({ pid }) => pid !== first.pid);
    expect(isAlive(first)).toBe(false);
  });

  it('terminates a removed component, including one that an earlier supervisor started', async () => {
    const before = await supervise(part('a', 'sleep 1000'), part('b', 'sleep 1000'), part('c', 'sleep 1000'));
    const [a, b] = [await running('a'), await running('b')];
    before.setParts([part('a', 'sleep 1000'), part('c', 'sleep 1000')]);
    await expect
      .poll(async () => Object.keys((await readComponents(home)).parts), patience)
      .toEqual(['a', 'c']);
    expect([isAlive(a), isAlive(b)]).toEqual([true, false]);
    await before.stop();
    await supervise(part('c', 'sleep 1000'));
    await expect.poll(() => isAlive(a), patience).toBe(false);
  });

  it('runs the other components when one fails to start', async () => {
    await supervise({ ...part('broken', ''), command: '/nowhere/binary' }, part('a', 'sleep 1000'));
    await running('a');
    expect((await readComponents(home)).parts['broken']).toBeUndefined();
  });
});
