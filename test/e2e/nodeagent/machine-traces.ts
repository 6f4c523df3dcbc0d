/** Finds the mounts, cgroups and processes that containers leave on the machine, in order to detect leaks. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Returns every mount, cgroup and command line that contains `marker`. */
export function tracesOf(marker: string): string[] {
  const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n');
  return [...mounts, ...groups('/sys/fs/cgroup', 3), ...commandLines()].filter((line) =>
    line.includes(marker),
  );
}

function groups(directory: string, depth: number): string[] {
  if (depth === 0) return [];
  const children = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return children.flatMap(({ name }) => [join(directory, name), ...groups(join(directory, name), depth - 1)]);
}

function commandLines(): string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .map((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
      } catch {
        return '';
      }
    });
}
