/** Cuts the power of the primary of the template postgresql under load, and measures how long no write commits. */
import { parseArgs } from 'node:util';
import { databaseCluster, pgbench } from '../../test/e2e/catalog/database-cluster.ts';
import { interruptible } from '../kit/interruptible.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

/** Runs the benchmark. Flag: `--rounds 3`. Exits with 1 if an acknowledged row is lost. */
export async function run(args: string[]): Promise<Table[]> {
  const rounds = Number(
    parseArgs({ args, options: { rounds: { type: 'string', default: '3' } } }).values.rounds,
  );
  if (!(Number.isInteger(rounds) && rounds > 0)) throw new UsageError('--rounds must be a positive integer');
  const cluster = await databaseCluster('postgresql');
  const inClient = (script: string): Promise<string> => cluster.gantry('exec job/client -- sh -c', script);
  const rows: Table['rows'] = [];
  const measure = async (): Promise<void> => {
    await cluster.start();
    await cluster.gantry(
      'app create db --template postgresql --set size=2Gi --set archiveSize=2Gi --no-wait',
    );
    await cluster.untilReady('db-archive', 1);
    await cluster.startWriter();
    await inClient(`${pgbench} --initialize --scale=2`);
    for (let round = 1; round <= rounds; round++) {
      await cluster.untilReady('db', 3);
      await inClient(`timeout 60 ${pgbench} --client=4 --rate=100 --time=60 >/tmp/load 2>&1 &`);
      const first = (await cluster.checkWrites()).commits.length - 1;
      const node = await cluster.primaryNode();
      await node.cutPower();
      const { commits, lost } = await cluster.checkWrites();
      const gapsMs = commits.slice(first + 1).map(({ ms }, index) => ms - commits[first + index]!.ms);
      const load = Number(await cluster.sql('select count(*) from pgbench_history'));
      rows.push([round, load, Math.max(...gapsMs) / 1000, commits.length, lost.length]);
      if (lost.length > 0) process.exitCode = 1;
      await cluster.boot(node);
    }
  };
  await interruptible(measure()).finally(cluster.remove);
  const columns = ['round', 'pgbench transactions', 'no commit, s', 'acknowledged rows', 'lost rows'];
  return [{ title: "Loss of the node of PostgreSQL's primary", columns, rows }];
}
