import { execa } from 'execa';
import { expect, it } from 'vitest';

it('a process that fails to start prints the error and exits, even with timers pending', async () => {
  const main = `
    import { runProcess } from './lib/process-lifecycle.ts';
    setInterval(() => {}, 1000);
    runProcess(async () => { throw new Error('no such file'); });`;
  const args = ['--input-type=module', '--eval', main];
  const { exitCode, stderr } = await execa(process.execPath, args, { reject: false, timeout: 30_000 });
  expect({ exitCode, stderr }).toEqual({ exitCode: 1, stderr: 'no such file' });
});
