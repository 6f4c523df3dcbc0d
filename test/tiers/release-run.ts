/**
 * Runs the release tier shard by shard. A file that has passed with the checkout's present content does not run again,
 * so the same command resumes after a failure or an interruption.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { durationsFile, ResultLog } from './results.ts';
import type { Shard } from './shards.ts';

const vitest = resolve(import.meta.dirname, '../../node_modules/vitest/vitest.mjs');

export interface ReleaseRun {
  root: string;
  shards: Shard[];
  /** The numbers of the shards to run, from 1. */
  selected: number[];
  print: (line: string) => void;
  output: 'inherit' | 'ignore';
}

/** Runs the selected shards, and then prints the state of all. Returns whether the selected ones have passed. */
export async function runShards({ root, shards, selected, print, output }: ReleaseRun): Promise<boolean> {
  const checkout = await hashCheckout(root);
  const resultsOfCheckout = () =>
    new Map([...new ResultLog(root).latest('release')].filter(([, result]) => result.checkout === checkout));
  const remaining = (number: number): string[] => {
    const results = resultsOfCheckout();
    return shards[number - 1]!.paths.filter((path) => results.get(path)?.failures.length !== 0);
  };

  for (const number of selected) {
    const paths = remaining(number);
    if (paths.length === 0) continue;
    print(`=== shard ${number} of ${shards.length}`);
    // There is no filter by tags, because a release test may continue from the tests before it in its file.
    const env = { CI: 'true', GANTRY_TEST_CHECKOUT: checkout };
    const args = [vitest, 'run', '--mode', 'release', ...paths];
    await execa(process.execPath, args, { cwd: root, env, stdio: output, reject: false });
  }

  const results = resultsOfCheckout();
  for (const [index, { paths, seconds }] of shards.entries()) {
    const left = remaining(index + 1);
    const passed = `${paths.length - left.length} of ${paths.length} files passed`;
    print(`shard ${index + 1} (about ${Math.ceil(seconds / 60)} min): ${passed}`);
    for (const path of left) print(`  ${results.get(path)?.failures[0] ?? `not run: ${path}`}`);
  }
  return selected.every((number) => remaining(number).length === 0);
}

/** Hashes the files that git does not ignore, apart from the recorded durations. */
async function hashCheckout(root: string): Promise<string> {
  const { stdout } = await execa('git', ['ls-files', '-coz', '--exclude-standard'], { cwd: root });
  const hash = createHash('sha256');
  for (const path of stdout.split('\0').filter(Boolean).sort()) {
    const file = join(root, path);
    if (file !== durationsFile && existsSync(file)) hash.update(`${path}\0`).update(readFileSync(file));
  }
  return hash.digest('hex').slice(0, 16);
}
