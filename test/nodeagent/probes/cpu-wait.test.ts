import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { measureCpuWait } from '../../../nodeagent/probes/cpu-wait.ts';
import { eventually } from '../../kit/eventually.ts';

/** Runs a script on one core, and returns its PID once it waits for input. */
async function onOneCore(script: string): Promise<number> {
  const core = /^Cpus_allowed_list:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]!;
  const child = execa('taskset', ['-c', core, 'sh', '-c', `${script} echo; read line`], {
    detached: true,
    reject: false,
  });
  onTestFinished(() => void process.kill(-child.pid!, 'SIGKILL'));
  await once(child.stdout, 'data');
  await eventually('the shell sleeps', () =>
    readFileSync(`/proc/${child.pid}/stat`, 'utf8').includes(') S '),
  );
  return child.pid!;
}

it('a process whose children compete for a core waits for CPU, and one that hangs does not', async () => {
  const pids = [await onOneCore(''), await onOneCore('for n in 1 2 3 4; do yes >/dev/null & done;')];
  const [hanging, crowded] = pids.map((pid) => measureCpuWait(pid));
  await eventually('a child has waited for 50 ms', () => crowded!(100));
  expect(hanging!(100)).toBe(false);
});
