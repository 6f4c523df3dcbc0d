/** Upgrades the template postgresql from version 15 to 17 under load, and measures how long no write commits. */
import { parseArgs } from 'node:util';
import { databaseCluster, pgbench } from '../../test/e2e/catalog/database-cluster.ts';
import { interruptible } from '../kit/interruptible.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

/** Runs the benchmark. Flag: `--scale 10`, pgbench's unit of about 15 MB. Exits with 1 if an acknowledged row is lost. */
export async function run(args: string[]): Promise<Table[]> {
  const scale = Number(
    parseArgs({ args, options: { scale: { type: 'string', default: '10' } } }).values.scale,
  );
  if (!(Number.isInteger(scale) && scale > 0)) throw new UsageError('--scale must be a positive integer');
  const cluster = await databaseCluster('postgresql');
  const inClient = (script: string): Promise<string> => cluster.gantry('exec job/client -- sh -c', script);
  const rows: Table['rows'] = [];
  const measure = async (): Promise<void> => {
    await cluster.start();
    const size = `${2048 + scale * 64}Mi`;
    await cluster.withInput(
      '',
      `app create db --template postgresql --set version=15 --set size=${size} --set archiveSize=${size}`,
    );
    await cluster.startWriter();
    await cluster.checkWrites();
    await inClient(`${pgbench} --initialize --scale=${scale} --quiet`);
    const megabytes = Number(await cluster.sql("select pg_database_size('app') / 1000000"));
    // pgbench exits when it loses its connections.
    await inClient(
      `(while sleep 0.5; do ${pgbench} -n --client=4 --rate=100 --time=600; done) >/dev/null 2>&1 &`,
    );
    const first = (await cluster.checkWrites()).commits.length - 1;
    const startMs = Date.now();
    await cluster.withInput('', 'app sync db --set version=17');
    const seconds = (Date.now() - startMs) / 1000;
    const { commits, lost } = await cluster.checkWrites();
    const gapsMs = commits.slice(first + 1).map(({ ms }, index) => ms - commits[first + index]!.ms);
    const version = await cluster.sql('show server_version');
    const load = Number(await cluster.sql('select count(*) from pgbench_history'));
    rows.push([version, megabytes, load, seconds, Math.max(...gapsMs) / 1000, commits.length, lost.length]);
    if (lost.length > 0) process.exitCode = 1;
  };
  await interruptible(measure()).finally(cluster.remove);
  const columns = [
    'new version',
    'data, MB',
    'pgbench transactions',
    'command, s',
    'no commit, s',
    'acknowledged rows',
    'lost rows',
  ];
  return [{ title: 'Upgrade of PostgreSQL from version 15', columns, rows }];
}
