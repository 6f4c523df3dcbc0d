/** `npm run test:release` runs all shards. `-- 2 5` runs only those, and `-- status` runs none. */
import { runShards } from './release-run.ts';
import { readDurations } from './results.ts';
import { planShards } from './shards.ts';
import { root, testFiles } from './test-files.ts';

const paths = testFiles.filter(({ tiers }) => tiers.has('release')).map(({ path }) => path);
const shards = planShards(paths, readDurations().release);
const all = shards.map((_, index) => index + 1);
const args = process.argv.slice(2);

const unknown = args.find((arg) => arg !== 'status' && !all.includes(Number(arg)));
if (unknown !== undefined) {
  process.stderr.write(
    `unknown argument "${unknown}"; give "status", or shard numbers from 1 to ${all.length}\n`,
  );
  process.exit(2);
}

const selected = args.length === 0 ? all : all.filter((number) => args.map(Number).includes(number));
const print = (line: string) => process.stdout.write(`${line}\n`);
process.exitCode = (await runShards({ root, shards, selected, print, output: 'inherit' })) ? 0 : 1;
