/**
 * On every command, `--wait` says whether to wait and `--timeout` says for how long. This module translates the
 * other accepted forms into those two, so that no command has to know them.
 */
import { durationMs } from '../lib/duration.ts';
import type { CommandRow } from './command.ts';

/**
 * Rewrites the words of a command that has `--timeout`. `--wait 5m` and `--wait=5m` become `--wait --timeout 5m`.
 * A switch that only restates the command's default, such as `--wait` for `gantry up`, is dropped.
 */
export function withPlainWaitFlags(words: readonly string[], row: CommandRow): string[] {
  const has = (name: string): boolean => row.flags?.some(({ flags }) => flags.startsWith(name)) ?? false;
  if (!has('--timeout ')) return [...words];
  const wait = has('--wait') ? ['--wait'] : [];
  // If the command takes a list of names, a bare number such as 2024 is a name, not a duration.
  const isDuration = (word = ''): boolean =>
    durationMs(word) !== undefined && !(row.arguments?.includes('...') && /^\d+$/.test(word));
  const rest = [...words];
  const plain: string[] = [];
  while (rest.length > 0 && rest[0] !== '--') {
    const word = rest.shift()!;
    const value = word === '--wait' && isDuration(rest[0]) ? rest.shift() : /^--wait=(.*)$/.exec(word)?.[1];
    // `--wait 0` means do not wait, but `--timeout 0` means no limit, so use the shortest timeout instead.
    if (value !== undefined) plain.push(...wait, `--timeout=${durationMs(value) === 0 ? '1ms' : value}`);
    else if (word === '--wait') plain.push(...wait);
    else if (word !== '--no-wait' || wait.length === 0) plain.push(word);
  }
  return [...plain, ...rest];
}
