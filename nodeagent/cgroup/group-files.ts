/**
 * Reading, writing and removing control group files: what both versions share. Reading and writing is synchronous: it
 * is the kernel's memory, not a disk, and waiting in line for a thread costs several times as much.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { readdir, readFile, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, sleep } from '../../lib/clock.ts';

/** File name to value, in the order they must be written; some kernels do not have every file. */
export type GroupSettings = [file: string, value: string, when?: 'if there'][];

const removalTries = 50;
const removalPauseMs = 20;
/** The kernel takes its time for a process with much memory; one that waits for a broken disk it never ends. */
const killLimitMs = 10_000;

/** One number in a file; 0 when there is no such file. */
export function readNumber(path: string): number {
  return Number(readIfThere(path).trim()) || 0;
}

/** Some of the `name value` lines of a file such as memory.stat, which has dozens; absent ones are left out. */
export function readFields<N extends string>(path: string, names: readonly N[]): Partial<Record<N, number>> {
  const text = `\n${readIfThere(path)}`;
  const fields: Partial<Record<N, number>> = {};
  for (const name of names) {
    const at = text.indexOf(`\n${name} `);
    if (at >= 0) fields[name] = Number.parseInt(text.slice(at + name.length + 2, at + name.length + 24), 10);
  }
  return fields;
}

export function readIfThere(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** The kernel (≥ 5.15) lets any other group go before an idle one, at once; such a group takes no weight, so it is woken for that. */
export function withIdle(weight: GroupSettings, isIdle = false): GroupSettings {
  if (!isIdle) return weight;
  return [['cpu.idle', '0', 'if there'], ...weight, ['cpu.idle', '1', 'if there']];
}

/** Throws the kernel's own error (EBUSY: more is in use) at the first value it does not take. */
export function writeSettings(settings: GroupSettings, directoryOf: (file: string) => string): void {
  for (const [file, value, when] of settings) {
    const path = join(directoryOf(file), file);
    if (when === undefined || existsSync(path)) writeFileSync(path, value);
  }
}

/**
 * Whether the kernel keeps account of swap. In the second version only groups have that file, not the root of all;
 * where none limits memory yet, nothing speaks against it.
 */
export function limitsSwap(root = '/sys/fs/cgroup'): boolean {
  const memory = join(root, 'memory');
  if (existsSync(join(memory, 'memory.limit_in_bytes')))
    return existsSync(join(memory, 'memory.memsw.limit_in_bytes'));
  const group = groupsBelow(root).find((name) => existsSync(join(root, name, 'memory.max')));
  return group === undefined || existsSync(join(root, group, 'memory.swap.max'));
}

/** The directory and all below it, deepest first: the order in which groups can be removed. */
export async function groupTree(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(() => undefined);
  if (!entries) return [];
  const children = entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(directory, name));
  return [...(await Promise.all(children.map(groupTree))).flat(), directory];
}

export async function processesIn(directory: string): Promise<number[]> {
  const lists = await Promise.all(
    (await groupTree(directory)).map((group) =>
      readFile(join(group, 'cgroup.procs'), 'utf8').catch(() => ''),
    ),
  );
  return lists.flatMap((text) => text.split('\n').filter(Boolean).map(Number));
}

/** Where the processes are: in the group itself, or in one that an engine made below it; undefined when there are none. */
export function inhabitedGroup(directory: string): string | undefined {
  if (readIfThere(join(directory, 'cgroup.procs')) !== '') return directory;
  for (const name of groupsBelow(directory)) {
    const found = inhabitedGroup(join(directory, name));
    if (found !== undefined) return found;
  }
  return undefined;
}

function groupsBelow(directory: string): string[] {
  try {
    const entries = readdirSync(directory, { withFileTypes: true });
    return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
  } catch {
    return [];
  }
}

/** Kills until nobody is left: a group may fork faster than one round sees. Throws when somebody is, in the end. */
export async function killProcesses(directory: string, clock: Clock): Promise<void> {
  const untilMs = clock.monotonicMs() + killLimitMs;
  for (let pids = await processesIn(directory); pids.length > 0; pids = await processesIn(directory)) {
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // Gone since the list was read.
      }
    }
    if (clock.monotonicMs() >= untilMs) throw new Error(`processes ${pids.join(', ')} cannot be killed`);
    await sleep(clock, removalPauseMs);
  }
}

/** Leaves it where it is when something is in it, or it is not there. */
export async function removeIfEmpty(directory: string): Promise<void> {
  await rmdir(directory).catch(() => undefined);
}

/** rmdir is refused for a moment after the last process of a group died. */
export async function removeTree(directory: string, clock: Clock): Promise<void> {
  for (const group of await groupTree(directory)) {
    for (let left = removalTries; left > 0; left--) {
      const problem = await rmdir(group).then(
        () => undefined,
        (error: NodeJS.ErrnoException) => error,
      );
      if (!problem || problem.code === 'ENOENT') break;
      if (left === 1) throw problem;
      await sleep(clock, removalPauseMs);
    }
  }
}
