import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import type { ContainerSpec } from '../../../nodeagent/runtime/runtime.ts';
import { UnconfinedRuntime } from '../../../nodeagent/runtime/unconfined-runtime.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';

it('a command does not run until its process identity has been saved', needs(program('ps')), async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-unconfined-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const runtime = new UnconfinedRuntime({
    rootDirectory: directory,
    runDirectory: directory,
    logger: silentLogger,
  });
  const ran = join(directory, 'ran');
  const spec: Partial<ContainerSpec> = {
    cid: 'c-0',
    root: { from: 'host' },
    logPath: join(directory, 'log'),
    args: ['touch', ran],
    env: ['PATH=/bin:/usr/bin'],
    workingDir: directory,
  };
  expect(await runtime.create(spec as ContainerSpec)).toBeUndefined();
  mkdirSync(join(directory, 'p/c-0/process.json'));
  expect(await runtime.start('c-0')).toMatchObject({ reason: 'ContainerCannotRun' });
  await eventually('its shell has ended', () => !execFileSync('ps', ['-eo', 'args']).includes(ran));
  expect(existsSync(ran)).toBe(false);
});

it('a command that exits during inspection is reported as exited, not as missing', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-unconfined-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const options = { rootDirectory: directory, runDirectory: directory, logger: silentLogger };
  for (const each of ['exits', 'p/c-0']) mkdirSync(join(directory, each), { recursive: true });
  // A FIFO blocks the read of the process identity until the test has written the exit file.
  const identity = join(directory, 'p/c-0/process.json');
  execFileSync('mkfifo', [identity]);
  const state = new UnconfinedRuntime(options).state('c-0');
  writeFileSync(join(directory, 'exits/c-0'), '3');
  await writeFile(identity, JSON.stringify({ pid: 1, startTicks: 'long ago' }));
  expect(await state).toMatchObject({ status: 'exited', exitCode: 3 });
});

it.each([false, true])(
  "exec uses the task's working directory and environment (terminal: %s)",
  async (tty) => {
    const directory = mkdtempSync(join(tmpdir(), 'gantry-unconfined-'));
    const options = { rootDirectory: directory, runDirectory: directory, logger: silentLogger };
    const runtime = new UnconfinedRuntime(options);
    onTestFinished(async () => {
      await runtime.delete('c-0');
      rmSync(directory, { recursive: true });
    });
    const spec: Partial<ContainerSpec> = {
      cid: 'c-0',
      root: { from: 'host' },
      logPath: join(directory, 'log'),
      workingDir: directory,
      args: ['sleep', '600'],
      env: ['PATH=/bin:/usr/bin', 'GREETING=hello'],
    };
    expect(await runtime.create(spec as ContainerSpec)).toBeUndefined();
    await runtime.start('c-0');
    const command = ['sh', '-c', 'read -r word; echo "$GREETING $word from $PWD"; exit 4'];
    const wish = { command, tty, stdin: true, stdout: true, stderr: true };
    const running = await runtime.exec('c-0', wish);
    const said = text(running.stdout);
    if (tty) await running.resize({ rows: 30, columns: 200 });
    running.stdin?.write('typed\n');
    expect(await running.exited).toEqual({ exitCode: 4 });
    expect(await said).toContain(`hello typed from ${directory}`);
  },
);

it(
  'a process that no client attaches to can exit, and leaves no process that waits for its input',
  needs(program('ps')),
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "gantry-unconfined-'s "));
    const options = { rootDirectory: directory, runDirectory: directory, logger: silentLogger };
    const runtime = new UnconfinedRuntime(options);
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const spec: Partial<ContainerSpec> = {
      cid: 'c-0',
      root: { from: 'host' },
      logPath: join(directory, 'log'),
      workingDir: directory,
      args: ['sh', '-c', 'exit 3'],
      env: ['PATH=/bin:/usr/bin'],
      stdin: 'once',
    };
    expect(await runtime.create(spec as ContainerSpec)).toBeUndefined();
    await runtime.start('c-0');
    await eventually(
      'its processes have ended',
      () => !execFileSync('ps', ['-ewwo', 'args']).includes(directory),
    );
    expect(await runtime.state('c-0')).toMatchObject({ status: 'exited', exitCode: 3 });
  },
);
