/**
 * Helpers to read, write and remove cgroup files, shared by cgroup v1 and v2. Reads and writes are
 * synchronous: the files are in kernel memory, and queueing for the thread pool would cost several times as
 * much.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { readdir, readFile, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../lib/clock.ts';
import { ifMissing, tryOrUndefined } from '../../lib/errors.ts';
import { poll } from '../../lib/poll.ts';
import { signalProcess } from '../runtime/process-id.ts';

/**
 * Cgroup file names and values, in the order they must be written. An entry marked 'if there' is skipped if
 * the kernel lacks that file.
 */
export type GroupSettings = [file: string, value: string, when?: 'if there'][];

const removalLimitMs = 2000;
const removalPauseMs = 20;
/**
 * How long to wait for killed processes to exit. A process with a lot of memory exits slowly, and one blocked
 * on a broken disk never does.
 */
const killLimitMs = 10_000;

/** Reads a file that holds a single number. Returns 0 if the file does not exist. */
export function readNumber(path: string): number {
  return Number(readIfExists(path).trim()) || 0;
}

/**
 * Reads the given fields from a file of `name value` lines, such as memory.stat. Missing fields are omitted.
 */
export function readFields<N extends string>(path: string, names: readonly N[]): Partial<Record<N, number>> {
  const text = `\n${readIfExists(path)}`;
  const fields: Partial<Record<N, number>> = {};
  for (const name of names) {
    const at = text.indexOf(`\n${name} `);
    if (at >= 0) fields[name] = Number.parseInt(text.slice(at + name.length + 2, at + name.length + 24), 10);
  }
  return fields;
}

/** Returns the cgroup v2 path in the text of /proc/PID/cgroup. */
export function unifiedCgroupIn(text: string): string {
  return /^0::(.+)$/m.exec(text)?.[1] ?? '/';
}

export function readIfExists(path: string): string {
  return tryOrUndefined(() => readFileSync(path, 'utf8')) ?? '';
}

/**
 * If `isIdle` is set, extends a cgroup's CPU weight settings so that they also mark the cgroup as idle
 * (cpu.idle, Linux 5.15 and later). Any other cgroup can immediately preempt an idle cgroup.
 *
 * The kernel rejects weight changes while a cgroup is idle. The returned settings therefore clear cpu.idle
 * first, then write the weight, and finally set cpu.idle.
 */
export function withIdle(weight: GroupSettings, isIdle = false): GroupSettings {
  if (!isIdle) return weight;
  return [['cpu.idle', '0', 'if there'], ...weight, ['cpu.idle', '1', 'if there']];
}

/**
 * Writes the settings in order. Throws the kernel's error for the first rejected value (EBUSY if usage
 * exceeds the new limit).
 */
export function writeSettings(settings: GroupSettings, directoryOf: (file: string) => string): void {
  for (const [file, value, when] of settings) {
    const path = join(directoryOf(file), file);
    if (when === undefined || existsSync(path)) writeFileSync(path, value);
  }
}

/**
 * Returns whether the kernel has swap accounting enabled. In cgroup v2 the root has no memory.swap.max, so a
 * child cgroup is checked. If no child has the memory controller yet, assumes true.
 */
export function hasSwapAccounting(root = '/sys/fs/cgroup'): boolean {
  const memory = join(root, 'memory');
  if (existsSync(join(memory, 'memory.limit_in_bytes')))
    return existsSync(join(memory, 'memory.memsw.limit_in_bytes'));
  const group = groupsBelow(root).find((name) => existsSync(join(root, name, 'memory.max')));
  return group === undefined || existsSync(join(root, group, 'memory.swap.max'));
}

/**
 * Returns the directory and all its subdirectories, deepest first, which is the order in which cgroups can be
 * removed.
 */
export async function groupTree(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(
    ifMissing(undefined, 'ENODEV', 'EACCES'),
  );
  if (!entries) return [];
  const children = entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(directory, name));
  return [...(await Promise.all(children.map(groupTree))).flat(), directory];
}

export async function processesIn(directory: string): Promise<number[]> {
  const lists = await Promise.all(
    (await groupTree(directory)).map((group) =>
      readFile(join(group, 'cgroup.procs'), 'utf8').catch(ifMissing('', 'ENODEV', 'EACCES', 'ENOTSUP')),
    ),
  );
  return lists.flatMap((text) => text.split('\n').filter(Boolean).map(Number));
}

/**
 * Returns the directory of the first cgroup that contains processes. Checks the given cgroup first, and then
 * the descendants that the container runtime created. Returns undefined if none of them contains a process.
 */
export function populatedCgroup(directory: string): string | undefined {
  if (readIfExists(join(directory, 'cgroup.procs')) !== '') return directory;
  for (const name of groupsBelow(directory)) {
    const found = populatedCgroup(join(directory, name));
    if (found !== undefined) return found;
  }
  return undefined;
}

function groupsBelow(directory: string): string[] {
  const entries = tryOrUndefined(() => readdirSync(directory, { withFileTypes: true })) ?? [];
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}

/**
 * Kills the cgroup's processes. Repeats until the cgroup is empty, because a process may fork before it is
 * killed. Throws if any processes remain after the timeout.
 */
export function killProcesses(directory: string, clock: Clock): Promise<void> {
  return killListed(() => processesIn(directory), clock);
}

/** Like `killProcesses`, for the processes that `list` returns. */
export async function killListed(list: () => Promise<number[]>, clock: Clock): Promise<void> {
  const killRemaining = async (isLast: boolean): Promise<boolean> => {
    const pids = await list();
    for (const pid of pids) signalProcess(pid, 'KILL');
    if (isLast && pids.length > 0) throw new Error(`failed to kill processes ${pids.join(', ')}`);
    return pids.length === 0;
  };
  await poll(killRemaining, { clock, intervalMs: removalPauseMs, timeoutMs: killLimitMs });
}

/** Removes the cgroup directory. Does nothing if the cgroup is not empty or does not exist. */
export async function removeIfEmpty(directory: string): Promise<void> {
  await rmdir(directory).catch(() => undefined);
}

/**
 * Removes a cgroup and its descendants. Retries, because rmdir fails briefly after a cgroup's last process
 * exits.
 */
export async function removeTree(directory: string, clock: Clock): Promise<void> {
  for (const group of await groupTree(directory)) {
    const remove = (isLast: boolean): Promise<boolean> =>
      rmdir(group).then(
        () => true,
        (error: NodeJS.ErrnoException) => {
          if (isLast && error.code !== 'ENOENT') throw error;
          return error.code === 'ENOENT';
        },
      );
    await poll(remove, { clock, intervalMs: removalPauseMs, timeoutMs: removalLimitMs });
  }
}
