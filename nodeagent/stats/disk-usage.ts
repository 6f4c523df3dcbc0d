/**
 * Measures the disk space and inodes that directories use. One `du` command measures all of the directories
 * together.
 */
import { tryCommand } from '../command.ts';

export interface DiskUsage {
  usedBytes: number;
  inodes: number;
}

/**
 * Returns the disk usage of each directory that exists. Other file systems that are mounted below a directory
 * are not counted. If several of the directories contain the same file, only the first directory counts it.
 * There is no timeout; abort `signal` to stop early.
 */
export async function diskUsage(
  directories: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, DiskUsage>> {
  if (directories.length === 0) return new Map();
  const [bytes, inodes] = await Promise.all([
    measure(['--block-size=1', ...directories], signal),
    measure(['--inodes', ...directories], signal),
  ]);
  return new Map([...bytes].map(([path, usedBytes]) => [path, { usedBytes, inodes: inodes.get(path) ?? 0 }]));
}

async function measure(args: readonly string[], signal: AbortSignal): Promise<Map<string, number>> {
  const options = { timeoutMs: 0, signal };
  const { stdout } = await tryCommand('du', ['-s', '-x', '--dereference-args', ...args], options);
  return new Map(
    [...stdout.matchAll(/^(\d+)\t(.*)$/gm)].map(([, amount, path = '']) => [path, Number(amount)]),
  );
}
