import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { tryOrUndefined } from '../../lib/errors.ts';
import { procStatSync } from '../../lib/proc-stat.ts';
import { type ProgramLimits, startInGroup } from '../../lib/process-group.ts';
import { eventually } from '../kit/eventually.ts';
import { linux, needs } from '../kit/prerequisites.ts';

const isAlive = (pid: number): boolean => (procStatSync(pid)?.state ?? 'Z') !== 'Z';
const ends = (pid: number) => eventually(`process ${pid} ends`, async () => !isAlive(pid));

/** Starts a script, and waits until it has printed the PID of a process. */
async function start(script: string, limits: ProgramLimits = {}) {
  const stop = new AbortController();
  const program = startInGroup({ signal: stop.signal, ...limits }, (group) =>
    execa('sh', ['-c', script], { ...group, reject: false }),
  );
  const pid = Number((await once(program.child.stdout, 'data'))[0]);
  onTestFinished(() => void tryOrUndefined(() => isAlive(pid) && process.kill(pid, 'SIGKILL')));
  return { ...program, pid, abort: () => stop.abort() };
}

describe.each([{ mayPrompt: false }, { mayPrompt: true }])('with %j', (mode) => {
  it('an abort lets the program clean up, and ends its children', needs(linux), async () => {
    const script = `trap 'echo cleaned; exit 3' TERM; sh -c 'echo $$; exec sleep 600' & wait`;
    const { child, pid, abort, stoppedBy } = await start(script, { ...mode, graceMs: 600_000 });
    abort();
    expect(await child).toMatchObject({ exitCode: 3, stdout: `${pid}\ncleaned` });
    expect(stoppedBy()).toBe('abort');
    await ends(pid);
  });

  it('a child that ignores SIGTERM is killed after its parent has exited', needs(linux), async () => {
    const script = `sh -c 'trap "" TERM; echo $$; exec sleep 600 >&- 2>&-' & wait`;
    const { child, pid, abort } = await start(script, { ...mode, graceMs: 200 });
    abort();
    await child;
    await ends(pid);
  });

  it('a daemon with its own session survives, and its pipes delay nothing', needs(linux), async () => {
    const script = `setsid sh -c 'echo $$; exec sleep 600' & wait`;
    const { child, pid, abort } = await start(script, { ...mode, graceMs: 50 });
    abort();
    await child;
    expect(isAlive(pid)).toBe(true);
  });

  it('what a successful program leaves behind survives', needs(linux), async () => {
    const { child, pid, abort, stoppedBy } = await start('sleep 600 & echo $!', { ...mode, graceMs: 0 });
    await eventually('the program exits', async () => child.nodeChildProcess.exitCode === 0);
    abort();
    expect([(await child).exitCode, stoppedBy(), isAlive(pid)]).toEqual([0, undefined, true]);
  });

  it('only a program that may prompt keeps the session, and so the terminal', needs(linux), async () => {
    const { child, pid, abort } = await start('echo $$; exec sleep 600', mode);
    expect(procStatSync(pid)?.session === procStatSync(process.pid)?.session).toBe(mode.mayPrompt);
    abort();
    await child;
  });
});

it('a timeout ends a program, and is reported', async () => {
  const { child, stoppedBy } = startInGroup({ timeoutMs: 20 }, (group) => spawn('sleep', ['600'], group));
  await once(child, 'close');
  expect(stoppedBy()).toBe('timeout');
});

it.each([
  ['ends a parent without a handler', '', { signal: 'SIGINT' }],
  [
    'leaves the parent to its own handler',
    "process.once('SIGINT', () => (process.exitCode = 7));",
    { exitCode: 7 },
  ],
])('Ctrl-C reaches the group, and %s', needs(linux), async (_, handler, outcome) => {
  const { outputFiles } = await (await import('esbuild')).build({
    stdin: {
      resolveDir: import.meta.dirname,
      contents: `import { spawn } from 'node:child_process';
        import { startInGroup } from '../../lib/process-group.ts';
        ${handler}
        startInGroup({}, (group) =>
          spawn('sh', ['-c', 'sh -c "echo \\\\$\\\\$; exec sleep 600"; :'], { ...group, stdio: 'inherit' }));`,
    },
    bundle: true,
    platform: 'node',
    write: false,
  });
  const parent = execa(process.execPath, { input: outputFiles[0]!.text, reject: false });
  const pid = Number((await once(parent.stdout, 'data'))[0]);
  parent.kill('SIGINT');
  expect(await parent).toMatchObject(outcome);
  await ends(pid);
});
