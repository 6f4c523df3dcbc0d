/**
 * `npm run bench -- <name> [args…] [--json]` runs one benchmark and prints its table. With
 * GANTRY_PROFILES=<directory>, each cluster process writes a CPU profile to that directory.
 */
import { cpus, loadavg } from 'node:os';
import { releaseTree } from '../test/e2e/built-command.ts';
import { restartIsolated } from '../test/kit/isolated-network.ts';
import { benchmarks } from './catalogue.ts';
import { formatTable, type Table } from './kit/table.ts';
import { isUsageError } from './kit/usage-error.ts';

const [name = '', ...rest] = process.argv.slice(2);
const asJson = rest.includes('--json');
const file = benchmarks.get(name);
if (file === undefined) {
  const names = [...benchmarks.keys()].sort();
  console.error(`usage: npm run bench -- <name> [args…] [--json]\nbenchmarks: ${names.join(', ')}`);
  process.exit(2);
}

await restartIsolated();
const { run } = (await import(file)) as {
  run: (args: string[]) => Promise<Table | Table[]>;
};
const result = await run(rest.filter((arg) => arg !== '--json')).catch((error: unknown) => {
  if (!isUsageError(error)) throw error;
  console.error(error.message);
  return process.exit(2);
});
const tables = [result].flat();
const engines = `Node ${process.version}${releaseTree() ? ", servers on the release's Node.js and engines" : ''}`;
const machine = `${cpus().length} cores (${cpus()[0]?.model ?? 'unknown'}), ${engines}, load ${loadavg()[0]?.toFixed(1)}`;
if (asJson) console.log(JSON.stringify({ machine, tables }, null, 2));
else
  for (const table of tables)
    console.log(`\n${formatTable({ ...table, notes: [...(table.notes ?? []), machine] })}`);
process.exit();
