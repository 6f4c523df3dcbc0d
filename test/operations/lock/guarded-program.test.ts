// @module-tag ci
/** Runs real programs from a parent process that the tests can kill. */
import { once } from 'node:events';
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import { startGuarded } from '../../../operations/lock/guarded-program.ts';
import { linux, needs } from '../../kit/prerequisites.ts';

const source = new URL('../../../operations/lock/guarded-program.ts', import.meta.url);
const parentScript = `
const { startGuarded } = await import(${JSON.stringify(source)});
process.on('SIGHUP', (name) => program.signal(name)).on('SIGUSR2', () => program.extendDeadline(0));
const program = startGuarded({ command: ['sh', '-c', process.argv[1]], env: {}, remainingMs: () => 600000, graceMs: 200 });
process.exitCode = await program.exitCode;`;

/** Ignores SIGTERM, and has a child in another process group. */
const stubborn = `trap '' TERM; trap 'exit 7' HUP; timeout 600 sh -c 'trap "" TERM; echo ready; sleep 600' & wait`;

describe('a guarded program', needs(linux), () => {
  it.each([
    ['its parent is killed', 'SIGKILL', undefined],
    ['its deadline passes', 'SIGUSR2', 137],
    ['it exits on a forwarded signal', 'SIGHUP', 7],
  ] as const)('leaves no child when %s', async (_when, signal, exitCode) => {
    const parent = execa(process.execPath, ['--input-type=module', '-e', parentScript, stubborn], {
      reject: false,
    });
    await once(parent.stdout, 'data');
    parent.kill(signal);
    // The result arrives only when every process has closed the standard output.
    expect((await parent).exitCode).toBe(exitCode);
  });

  it('gets its arguments and variables unchanged, and does not start after its deadline', async () => {
    const text = '$HOME; "a"';
    const request = {
      command: ['sh', '-c', 'test "$0" = "$TEXT"', text],
      env: { TEXT: text },
      graceMs: 600_000,
    };
    expect(await startGuarded({ ...request, remainingMs: () => 1000 }).exitCode).toBe(0);
    expect(await startGuarded({ ...request, remainingMs: () => 0 }).exitCode).toBe(1);
  });
});
