/** Runs the same windowed count in the template flink, and in the same Flink as plain processes. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { catalogDirectory } from '../../lib/catalog-directory.ts';
import { catalogUser, until } from '../../test/e2e/catalog/catalog-user.ts';
import { flinkDirectories } from '../../test/e2e/catalog/images.ts';
import { OfflineCluster } from '../../test/e2e/programs/offline-cluster.ts';
import { interruptible } from '../kit/interruptible.ts';
import { cpuSeconds } from '../kit/process-usage.ts';
import { percentile, type Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

interface Flink {
  name: string;
  workerPid: number;
  submit: (sql: string) => Promise<string>;
  get: (url: string) => Promise<string>;
}

const rest = 'http://127.0.0.1:8081';
const wantedPerSecond = 8e6;
const countEvents = (events: number): string => `SET 'parallelism.default' = '2';
CREATE TABLE clicks (page INT, arrival AS PROCTIME()) WITH ('connector' = 'datagen', 'number-of-rows' = '${events}',
  'rows-per-second' = '1000000000', 'fields.page.min' = '1', 'fields.page.max' = '1000');
CREATE TABLE counts (page INT, clicks BIGINT) WITH ('connector' = 'blackhole');
INSERT INTO counts SELECT page, COUNT(*) FROM TABLE(TUMBLE(TABLE clicks, DESCRIPTOR(arrival), INTERVAL '5' SECONDS))
GROUP BY window_start, window_end, page`;

/** Runs the benchmark. Flags: `--events 20000000`, and `--rounds 3`, which follow a round to warm up. */
export async function run(args: string[]): Promise<Table> {
  const { values } = parseArgs({
    args,
    options: { events: { type: 'string', default: '20000000' }, rounds: { type: 'string', default: '3' } },
  });
  const [events, rounds] = [Number(values.events), Number(values.rounds)];
  if (![events, rounds].every((value) => Number.isInteger(value) && value > 0))
    throw new UsageError('--events and --rounds must be positive integers');
  const cluster = new OfflineCluster('streams');
  const ended = new AbortController();
  const compare = async (): Promise<Table['rows']> => {
    const sides = [await inGantry(cluster), await asProcesses(cluster, ended.signal)];
    const results: { flink: Flink; perSecond: number; cores: number }[] = [];
    for (let round = 0; round <= rounds; round++)
      for (const flink of sides) {
        const result = await measure(flink, events);
        console.error(`round ${round}, ${flink.name}: ${Math.round(result.perSecond)} events per second`);
        if (round > 0) results.push({ flink, ...result });
      }
    return sides.map((side) => {
      const own = results.filter(({ flink }) => flink === side);
      const rates = own.map(({ perSecond }) => perSecond);
      return [
        side.name,
        percentile(rates, 0.5),
        Math.min(...rates),
        Math.max(...rates),
        percentile(
          own.map(({ cores }) => cores),
          0.5,
        ),
      ];
    });
  };
  try {
    return {
      title: 'Windowed counts in Flink',
      columns: ['where', 'events/s, median', 'lowest', 'highest', 'cores for 8 million/s, extrapolated'],
      rows: await interruptible(compare()),
    };
  } finally {
    ended.abort();
    await cluster.remove();
  }
}

async function measure(
  { workerPid, submit, get }: Flink,
  events: number,
): Promise<{ perSecond: number; cores: number }> {
  const before = cpuSeconds(workerPid);
  const id = (await submit(countEvents(events))).split(' ').at(-1);
  const read = async () => JSON.parse(await get(`${rest}/jobs/${id}`));
  await until(async () => assert.equal((await read()).state, 'FINISHED'));
  const { duration, metrics } = (await read()).vertices.at(-1);
  assert.equal(metrics['read-records'], events);
  return {
    perSecond: (events * 1000) / duration,
    cores: ((cpuSeconds(workerPid) - before) * wantedPerSecond) / events,
  };
}

async function inGantry(cluster: OfflineCluster): Promise<Flink> {
  const { withInput, create, loadImages } = catalogUser(cluster);
  await cluster.create(['--nodes', '1']);
  await loadImages('flink');
  await create('stream', 'flink', 'memory=2Gi', 'cpu=500m', 'checkpointSeconds=5');
  const pidOf = (task: string) => cluster.field('.status.containerStatuses[0].pid', `task/${task}`);
  const managerNetwork = `--net=/proc/${await pidOf('stream-0-0')}/ns/net`;
  return {
    name: 'in Gantry',
    workerPid: Number(await pidOf('stream-workers-0-0')),
    submit: (sql) => withInput(sql, 'exec -i job/stream -- sh /scripts/sql.sh'),
    get: (url) => cluster.run(['nsenter', managerNetwork, 'curl', '-fsS', url]),
  };
}

/** Uses the template's settings, except for the election of a leader. */
async function asProcesses(cluster: OfflineCluster, cancelSignal: AbortSignal): Promise<Flink> {
  const home = join(cluster.home, 'flink');
  for (const [name, path] of Object.entries(flinkDirectories()))
    cpSync(path, join(home, name), { recursive: true });
  const settings = (await cluster.field('.data.config\\.yaml', 'configmap/stream-settings'))
    .replace(/^high-availability.*\n/gm, '')
    .replaceAll('/data', home);
  writeFileSync(join(home, 'conf/config.yaml'), `\n${settings}\n`, { flag: 'a' });
  const env = {
    FLINK_HOME: home,
    FLINK_CONF_DIR: join(home, 'conf'),
    FLINK_LOG_DIR: home,
    FLINK_PID_DIR: home,
    JDK_JAVA_OPTIONS: `-Djava.io.tmpdir=${home}`,
  };
  const start = (name: string): number => {
    const child = cluster.start([join(home, `bin/${name}.sh`), 'start-foreground'], {
      env,
      cancelSignal,
      timeout: 0,
    });
    child.catch(() => {});
    return child.pid!;
  };
  start('jobmanager');
  const workerPid = start('taskmanager');
  await until(async () => assert.equal(JSON.parse(await cluster.curl(`${rest}/overview`)).taskmanagers, 1));
  const scripts = join(catalogDirectory, 'flink');
  const script = readFileSync(join(scripts, 'sql.sh'), 'utf8').replace('/scripts', '"$0"');
  return {
    name: 'plain processes',
    workerPid,
    submit: (input) => cluster.run(['sh', '-c', script, scripts], { env, input }),
    get: (url) => cluster.curl(url),
  };
}
