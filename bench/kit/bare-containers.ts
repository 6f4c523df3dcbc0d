/** Runs containers with an OCI runtime alone: its default configuration, and no network, image or supervisor. */
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { findProgram } from '../../lib/find-program.ts';
import { timeCommand } from './timed-command.ts';

/** Creates an OCI bundle that runs busybox's `true`. */
export async function makeBundle(bundle: string): Promise<void> {
  mkdirSync(join(bundle, 'rootfs/bin'), { recursive: true });
  copyFileSync(
    findProgram('busybox', process.env['PATH']) ?? '/bin/busybox',
    join(bundle, 'rootfs/bin/busybox'),
  );
  symlinkSync('busybox', join(bundle, 'rootfs/bin/true'));
  await execa('runc', ['spec'], { cwd: bundle });
  const file = join(bundle, 'config.json');
  const config = JSON.parse(readFileSync(file, 'utf8'));
  Object.assign(config.process, { terminal: false, args: ['true'] });
  // Older runtimes refuse the version that a new runc writes.
  writeFileSync(file, JSON.stringify({ ...config, ociVersion: '1.0.2' }));
}

/** Returns the mean CPU time of a container. Rejects with execa's error if the runtime fails. */
export async function bareContainerMs(runtime: string, bundle: string, count: number): Promise<number> {
  const script =
    'for n in $(seq $2); do "$0" --root "$1/$0" run -b "$1" bench-$$-$n </dev/null || exit; done';
  const { cpuSeconds } = await timeCommand(['sh', '-c', script, runtime, bundle, `${count}`], {});
  return (1000 * cpuSeconds) / count;
}
