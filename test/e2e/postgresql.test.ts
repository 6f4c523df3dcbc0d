// @module-tag release
/**
 * A real PostgreSQL under pgbench: its volume fills and is expanded, its node is drained, and its new node is
 * destroyed. A client notes each transaction that the database acknowledges, and none of them may be missing.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Node, Service } from '../../api/kinds/resources.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { unmountBelow } from '../../nodeagent/volumes/task-directory.ts';
import { eventually } from '../kit/eventually.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { claim, DatabaseCluster } from './backups/database-cluster.ts';
import { powerOffNode } from './power-off.ts';

const programs = 'PATH=$PATH:$(echo /usr/lib/postgresql/*/bin | tr " " :)';
const server = `${programs}; export PGDATA=/data/db
echo postgres:x:70:70::/tmp:/bin/sh >>/etc/passwd; as="setpriv --reuid 70 --regid 70 --clear-groups"
[ -d $PGDATA ] || { $as initdb -k; echo 'host all all all trust' >>$PGDATA/pg_hba.conf; }
exec $as postgres -k /tmp -h '*'`;

const labels = { app: 'db' };
const container = {
  name: 'postgres',
  command: ['sh', '-ec', server],
  ports: [{ containerPort: 5432 }],
  lifecycle: { stopSignal: 'SIGINT' },
  readinessProbe: { tcpSocket: { port: 5432 }, periodSeconds: 1 },
  volumeMounts: [{ name: 'data', mountPath: '/data' }],
};
const items = [
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'db' },
    spec: { selector: labels, ports: [{ port: 5432 }] },
  },
  {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'db' },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { os: { name: 'linux' }, containers: [container] } },
      volumeClaimTemplates: [
        {
          metadata: { name: 'data' },
          spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '150Mi' } } },
        },
      ],
    },
  },
];

const copyTimeoutMs = 400_000;

describe('PostgreSQL under load', { ...needs(program('pgbench')), timeout: 2 * copyTimeoutMs }, () => {
  const cluster = new DatabaseCluster('postgresql');
  const env = { PGHOST: '', PGUSER: 'postgres', PGCONNECT_TIMEOUT: '2' };
  const stop = new AbortController();
  const acknowledged: number[] = [];
  let load: Promise<unknown> | undefined;

  const sql = async (query: string): Promise<string> =>
    (await execa('psql', ['-XAtc', query], { env, timeout: 60_000 })).stdout;
  const untilItAnswers = () => eventually('PostgreSQL answers', () => sql('select 1'));

  /** Runs a command that copies the whole database, which takes minutes while other tests use the cores. */
  async function copy(...args: string[]): Promise<void> {
    const { exitCode, stderr } = await cluster.gantry(args, { timeout: copyTimeoutMs });
    expect(exitCode, stderr).toBe(0);
  }

  /** Repeats `work` until the tests end. The database is down at times, so failures are expected. */
  async function repeat(work: (round: number) => Promise<unknown>): Promise<void> {
    for (let round = 0; !stop.signal.aborted; round++) await work(round).catch(() => sleep(systemClock, 200));
  }

  async function untilTransactionsCommit(): Promise<void> {
    const before = acknowledged.length;
    await eventually('transactions commit', () => acknowledged.length >= before + 10);
  }

  async function expectIntact(ids: readonly number[]): Promise<void> {
    expect(ids.length).toBeGreaterThanOrEqual(10);
    await untilItAnswers();
    expect(await sql(`select count(*) from ledger where id in (${ids.join()})`)).toBe(`${ids.length}`);
    const sums = '(select sum(abalance) from pgbench_accounts) = (select sum(delta) from pgbench_history)';
    expect(await sql(`select ${sums}`)).toBe('t');
    const check = 'pg_amcheck -h /tmp -U postgres --install-missing --heapallindexed postgres';
    expect(await cluster.inVolume(`${programs}; ${check}`)).toBe('');
  }

  beforeAll(async () => {
    await cluster.start('--nodes', '2');
    await cluster.succeed('volume', 'backup-target', cluster.target);
    await cluster.apply({ apiVersion: 'v1', kind: 'List', items });
    env.PGHOST = (await cluster.client.get(Service, { namespace: 'default', name: 'db' })).spec.clusterIP!;
    await untilItAnswers();
    await execa('pgbench', ['--initialize', '--quiet'], { env });
    await sql('create table ledger (id int primary key); create table filler (line text)');
    const options = { env, timeout: 10_000, cancelSignal: stop.signal };
    load = Promise.all([
      repeat(() => execa('pgbench', ['--no-vacuum', '--client=2', '--rate=200', '--time=5'], options)),
      repeat(async (id) => {
        await execa('psql', ['-Xc', `insert into ledger values (${id})`], options);
        acknowledged.push(id);
      }),
    ]);
    await untilTransactionsCommit();
  });
  afterAll(async () => {
    stop.abort();
    await load;
    await cluster.remove();
  });

  it('gets ENOSPC from its full volume without being evicted, and continues after an expansion', async () => {
    const uid = () => cluster.succeed('get', 'task', 'db-0', '-o', 'jsonpath={.metadata.uid}');
    const before = await uid();
    const fill = "insert into filler select repeat('x', 1000) from generate_series(1, 150000)";
    await expect(sql(fill)).rejects.toThrow();
    // If the write-ahead log is the first to fail, only the server's log has the cause.
    expect((await cluster.succeed('logs', 'db-0')).stdout).toContain('No space left on device');
    const patch = '{"spec":{"resources":{"requests":{"storage":"1Gi"}}}}';
    expect((await cluster.kubectl('patch', 'pvc', claim, '-p', patch)).stderr).toBe('');
    await cluster.kubectl('wait', `pvc/${claim}`, '--for=jsonpath={.status.capacity.storage}=1Gi');
    await untilTransactionsCommit();
    await sql(fill);
    expect(await uid()).toEqual(before);
    await expectIntact([...acknowledged]);
  });

  it('moves with its volume when its node is drained', async () => {
    const node = await cluster.untilDatabaseRuns();
    await copy('drain', node);
    expect(await cluster.untilDatabaseRuns()).not.toBe(node);
    await untilTransactionsCommit();
    await expectIntact([...acknowledged]);
    await cluster.succeed('uncordon', node);
  });

  it('has every transaction from before its backup, after its node is destroyed', async () => {
    const beforeBackup = [...acknowledged];
    await copy('volume', 'backup', claim);
    await untilTransactionsCommit();
    const node = await cluster.untilDatabaseRuns();
    await powerOffNode(cluster, node);
    const volumes = join(cluster.directory, 'nodes', node, 'persistent');
    await unmountBelow(volumes);
    rmSync(volumes, { recursive: true });
    await cluster.client.delete(Node, { name: node });
    await copy('volume', 'restore', claim);
    expect(await cluster.untilDatabaseRuns()).not.toBe(node);
    await untilTransactionsCommit();
    await expectIntact(beforeBackup);
  });
});
