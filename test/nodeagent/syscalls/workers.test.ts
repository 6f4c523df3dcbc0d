import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { deleteExited } from '../../../nodeagent/runtime/oci/exited-container.ts';
import { isPauseProcess, startPauseProcess } from '../../../nodeagent/runtime/oci/pause-process.ts';
import type { ContainerSpec } from '../../../nodeagent/runtime/runtime.ts';
import { syscallNumbers, syscallTable, workerScript } from '../../../nodeagent/syscalls/worker-script.ts';
import { callWorker, tryWorker, tryWorkerCommand } from '../../../nodeagent/syscalls/workers.ts';
import {
  mountTmpfs,
  removeScratchDirectory,
  removeTaskDirectory,
} from '../../../nodeagent/volumes/task-directory.ts';
import { needs, ownNetwork, program, root } from '../../kit/prerequisites.ts';

let directory: string;
const at = (path: string): string => join(directory, path);
const make = (...paths: string[]): void => {
  for (const path of paths) mkdirSync(at(path), { recursive: true });
};
const encode = (...words: string[]): string => words.map((word) => Buffer.from(word).toString('hex')).join();

it("the system call numbers of arm64 are those in the kernel's generic header", { tags: ['ci'] }, () => {
  const header = readFileSync('/usr/include/asm-generic/unistd.h', 'utf8');
  const numberOf = (name: string) => new RegExp(`^#define __NR_${name} (\\d+)$`, 'm').exec(header)?.[1];
  expect(syscallNumbers('arm64')).toEqual(Object.keys(syscallTable).map(numberOf));
});

describe('a system call worker', needs(root, program('perl')), () => {
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'gantry-workers-'));
  });
  afterEach(() => removeTaskDirectory(directory));

  it('runs a tool with exactly the given input, arguments and environment', async () => {
    const input = 'é,\n'.repeat(100_000);
    const outcome = await tryWorkerCommand(
      'sh',
      ['-c', 'cat; printf "[%s]" "$@" >&2; exit 3', '-', '$x y', ''],
      { input },
    );
    expect(outcome).toEqual({ exitCode: 3, stdout: input, stderr: '[$x y][]' });
    expect((await tryWorkerCommand('/usr/bin/env', [], { env: { A: 'b=c' } })).stdout).toBe('A=b=c\n');
    expect((await tryWorkerCommand(at('missing'), [])).stderr).toContain('No such file');
  });

  it('is reused, and replaced if it is killed during a request', async () => {
    const pid = async (): Promise<string> => (await tryWorkerCommand('sh', ['-c', 'echo $PPID'])).stdout;
    expect(await pid()).toBe(await pid());
    expect((await tryWorkerCommand('sh', ['-c', 'kill -9 $PPID'])).exitCode).toBeUndefined();
    expect(await pid()).toMatch(/^\d+\n$/);
  });

  it('delays no other request while it waits', async () => {
    execFileSync('mkfifo', [at('fifo')]);
    const waiting = tryWorker('readFifo', at('fifo'));
    expect(await tryWorker('removeEmpty', at('missing'))).toBe(true);
    await writeFile(at('fifo'), '0');
    expect([await waiting, existsSync(at('fifo'))]).toEqual([true, false]);
  });

  it('never acts on the beginning of a path', async () => {
    make('whole', 'cut');
    const input = `${encode('removeEmpty', at('whole'))}\n${encode('removeEmpty', at('cut'))}`;
    spawnSync('perl', ['-e', workerScript, ...syscallNumbers(process.arch)], { input });
    await expect(callWorker('unmountAndRemove', at('cut\0/more'))).rejects.toThrow('null character');
    expect(readdirSync(directory)).toEqual(['cut']);
  });

  it('maps owners on an architecture whose system call numbers are unknown', () => {
    make('source', 'target');
    const input = `${encode('mountMapped', '0 65536 65536', 'mapped', at('source'), at('target'))}\n`;
    execFileSync('perl', ['-e', workerScript], { input });
    expect(statSync(at('target')).uid).toBe(65_536);
  });

  it('mounts a tmpfs without devices and setuid programs', async () => {
    make('memory');
    await mountTmpfs(at('memory'), ['size=8192']);
    expect(readFileSync('/proc/self/mounts', 'utf8')).toMatch(
      new RegExp(`${at('memory')} tmpfs rw,nosuid,nodev,.*size=8k`),
    );
  });

  it('configures a new network namespace, and returns to its own', async () => {
    await callWorker(
      'makeNetwork',
      at('net'),
      at('users'),
      '0 65536 65536',
      'net.ipv4.ip_default_ttl=7',
      'net.absent=1',
    );
    const script = 'cat /proc/sys/net/ipv4/ip_default_ttl /proc/self/uid_map; ip link show lo';
    const seen = execFileSync('nsenter', [`--user=${at('users')}`, `--net=${at('net')}`, 'sh', '-c', script]);
    expect(`${seen}`).toMatch(/^7\s+0\s+65536\s+65536\n.*LOOPBACK,UP/);
    const { stdout } = await tryWorkerCommand('readlink', ['/proc/self/ns/net']);
    expect(stdout.trim()).toBe(readlinkSync('/proc/self/ns/net'));
  });

  it('returns the first line that a daemon reports, and why a program cannot be executed', async () => {
    const start = (...command: string[]) => callWorker('startDaemon', 60, directory, 1, 'A=b', ...command);
    const daemon = '(echo "$A $(pwd -P)" >&3; echo more >&3) & exit 4';
    expect(await start('/bin/sh', '-c', daemon)).toEqual(['4', `b ${realpathSync(directory)}\n`]);
    expect(await start('/bin/sh', '-c', 'exit 0')).toEqual(['0', '']);
    expect(await start(at('missing'))).toEqual(['127', expect.stringContaining('No such file')]);
  });

  it('waits for a daemon as long as the request says', async () => {
    await expect(callWorker('startDaemon', 1, directory, 0, '/bin/sleep', '600')).rejects.toThrow(
      'timed out',
    );
  });

  it('deletes both ends of a veth pair, and accepts that it is gone', needs(ownNetwork), async () => {
    execFileSync('ip', ['link', 'add', 'veth-worker', 'type', 'veth', 'peer', 'name', 'veth-peer']);
    await callWorker('deleteLink', 'veth-worker');
    expect(readFileSync('/proc/self/net/dev', 'utf8')).not.toMatch(/veth-(worker|peer)/);
    await callWorker('deleteLink', 'veth-worker');
    await expect(callWorker('deleteLink', 'lo')).rejects.toThrow('lo: Operation not supported');
  });

  it('leaves a task to a holder container if it cannot start the pause process', async () => {
    const holder = { cid: 'a-holder', runDirectory: at('run') };
    const sharedProcesses = { userRange: { base: 65_536 }, cgroupDirectory: at('missing') };
    expect(await startPauseProcess(holder, { sharedProcesses } as ContainerSpec)).toBeUndefined();
    expect(isPauseProcess(holder)).toBe(false);
  });

  it.each(['idle', 'busy'])(
    'removes a directory, but nothing behind its links and %s mounts',
    async (state) => {
      make('volume', 'task/a\nb/mount');
      for (const file of ['volume/rows', 'task/file']) writeFileSync(at(file), 'precious');
      symlinkSync(at('volume'), at('task/link'));
      execFileSync('mount', ['--bind', at('volume'), at('task/a\nb/mount')]);
      execFileSync('mount', ['--bind', at('volume/rows'), at('task/file')]);
      const file = state === 'busy' ? await open(at('task/a\nb/mount/rows')) : undefined;
      const isRemoved = await tryWorker('unmountAndRemove', at('task'));
      await removeScratchDirectory(at('task')).finally(() => file?.close());
      expect([isRemoved, existsSync(at('task'))]).toEqual([state === 'idle', false]);
      expect(readFileSync(at('volume/rows'), 'utf8')).toBe('precious');
    },
  );

  it.each([
    ['deletes an exited container', {}, 'empty/c1', true],
    ['leaves a container with hooks to runc', { poststop: [{}] }, 'empty/c1', false],
    ['leaves a container whose cgroup is in use to runc', {}, 'used/c1', false],
    ['leaves a container without a cgroup of its own to runc', {}, 'other', false],
  ])('%s', async (_title, hooks, cgroup, isDeleted) => {
    make('runc/c1', 'empty/c1', 'used/c1/child', 'other');
    writeFileSync(at('config.json'), JSON.stringify({ hooks }));
    writeFileSync(at('runc/c1/state.json'), JSON.stringify({ cgroup_paths: { '': at(cgroup) } }));
    const container = { cid: 'c1', bundle: directory, runDirectory: directory, holder: undefined };
    expect(await deleteExited(at('runc'), container)).toBe(isDeleted);
    expect([existsSync(at('runc/c1')), existsSync(at(cgroup))]).toEqual([!isDeleted, !isDeleted]);
  });
});
