/** Holds the numbers of programs, syncs and packet filter updates of one short task (design 0008). */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import { readStateSync } from '../../../lib/state-file.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import type { LocalCluster } from '../local-cluster.ts';

type Counts = Record<string, number>;

/** The agent reads its routes and its firewall every few seconds, with or without tasks. */
const periodic = /^ip -json (-\d route|address) show|^nft -json list chains|^ip6?tables --wait -S$/;

/** Returns what a line of strace's output counts as, if anything. */
function costOf(line: string): string | undefined {
  if (/\b(fsync|fdatasync|syncfs|sync)\(/.test(line)) return 'sync';
  if (/\bmount\(.*lowerdir=/.test(line)) return line.includes(',volatile') ? undefined : 'sync at unmount';
  const [path = '', ...args] = /\bexecve\("[^"]*", \["(.*)"\S*\]/.exec(line)?.[1]?.split('", "') ?? [];
  const name = basename(path);
  if (name === '' || periodic.test([name, ...args].join(' '))) return undefined;
  if (name === 'nft') return args[0]?.startsWith('add element') ? 'nft add element' : 'nft';
  if (name !== 'runc') return name;
  // Some versions of runc execute `init` twice.
  return args[0] === 'init' ? undefined : `runc ${args.find((arg) => !arg.startsWith('-'))}`;
}

export function taskCostSuite(cluster: LocalCluster, namespace: string): void {
  const scratch = (name: string): string => join(cluster.environment['HOME']!, name);

  function isCleaned(job: string): boolean {
    const directory = join(cluster.directory, 'nodes/n1/tasks');
    return readdirSync(directory)
      .map((uid) => readStateSync<TaskRecord>(join(directory, uid, 'task.json')))
      .some((record) => record?.cleaned && record.task.metadata.name.startsWith(`${job}-`));
  }

  async function trace(job: string, submit: (job: string) => Promise<unknown>): Promise<Counts> {
    const agent = `${cluster.parts.parts['node-n1']!.pid}`;
    const workers = await execa('pgrep', ['-P', agent, 'gantry-syscalls'], { reject: false, lines: true });
    const calls = 'trace=execve,mount,fsync,fdatasync,syncfs,sync';
    const pids = [...workers.stdout, agent].join();
    const file = scratch('trace');
    const strace = execa('strace', ['-fz', '-s4096', '-e', calls, '-o', file, '-p', pids], { reject: false });
    try {
      await eventually('strace attaches', () =>
        /^TracerPid:\s+[1-9]/m.test(readFileSync(`/proc/${agent}/status`, 'utf8')),
      );
      await submit(job);
      await eventually(`the agent cleans up after ${job}`, () => isCleaned(job));
    } finally {
      strace.kill('SIGINT');
      await strace;
    }
    const counts: Counts = {};
    for (const cost of readFileSync(file, 'utf8').split('\n').map(costOf))
      if (cost) counts[cost] = (counts[cost] ?? 0) + 1;
    return counts;
  }

  /** Takes the lowest counts of several tasks, which excludes the setup for the first one, and periodic work. */
  async function expectCost(stem: string, submit: (job: string) => Promise<unknown>, expected: Counts) {
    const lowest = await trace(`${stem}0`, submit);
    for (let round = 1; round < 6 && !isDeepStrictEqual(lowest, expected); round++) {
      const counts = await trace(`${stem}${round}`, submit);
      for (const [cost, count] of Object.entries(lowest))
        if (counts[cost]) lowest[cost] = Math.min(count, counts[cost]);
        else delete lowest[cost];
    }
    expect(lowest).toEqual(expected);
  }

  describe('a short task', needs(program('strace')), () => {
    it('of a Job starts only the engines, syncs only its log, and reloads no rules', async () => {
      const submit = (job: string) =>
        cluster.kubectl('create', 'job', job, '-n', namespace, '--image=busybox', '--', 'true');
      const network = { bridge: 1, 'host-local': 1, 'nft add element': 1 };
      await expectCost('plain', submit, { ...network, conmon: 1, 'runc create': 1, true: 1, sync: 1 });
    });

    it('of gantry run starts only one container, and syncs only its log', async () => {
      const cwd = scratch('upload');
      mkdirSync(cwd);
      writeFileSync(join(cwd, 'data'), 'rows');
      const submit = async (job: string): Promise<void> => {
        const result = await cluster.gantry(['run', '--job-name', job, '--', 'cat', 'data'], {
          cwd,
          stdin: 'ignore',
        });
        expect(result).toMatchObject({ exitCode: 0, stdout: 'rows' });
      };
      await expectCost('run', submit, { conmon: 1, 'runc create': 1, cat: 1, sync: 1 });
    });
  });
}
