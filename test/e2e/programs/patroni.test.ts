// @module-tag release
/** Runs PostgreSQL under Patroni, which elects its primary through the API and routes a Service to it. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { withPatroni } from './installed.ts';
import { IsolatedCluster } from './isolated-cluster.ts';

const manifest = join(import.meta.dirname, 'patroni.yaml');

describe('Patroni', needs(program('patroni'), program('pg_lsclusters')), () => {
  const cluster = new IsolatedCluster('patroni', () => ['--nodes', '2']);
  const leader = () => cluster.field('.metadata.annotations.leader', 'endpoints/db');

  /** Returns a function that sends a query through the Service. */
  async function connect(service: string): Promise<(query: string) => Promise<string>> {
    const PGHOST = await cluster.field('.spec.clusterIP', 'service', service);
    const env = { PGHOST, PGUSER: 'postgres', PGPASSWORD: 'secret', PGCONNECT_TIMEOUT: '2' };
    return (query) => cluster.run(['timeout', '10', 'psql', '-XAtc', query], { env });
  }

  async function untilBothReplicasStream(): Promise<void> {
    const sql = await connect('db');
    const states = "select sync_state from pg_stat_replication where state = 'streaming' order by 1";
    await eventually('both replicas stream', async () => (await sql(states)) === 'async\nsync', 150_000);
  }

  it('starts a primary and two replicas', async () => {
    const [version] = readdirSync('/usr/lib/postgresql');
    const postgresql = `/usr/lib/postgresql/${version}`;
    const { paths, exclude } = withPatroni();
    await cluster.loadImage('patroni:test', {
      paths: [...paths, postgresql, `/usr/share/postgresql/${version}`, '/usr/share/zoneinfo/UTC'],
      exclude: [...exclude, 'llvmjit*', 'bitcode'],
      files: { 'etc/passwd': 'postgres:x:999:999::/tmp:/bin/sh\n' },
      config: { Env: [`PATH=${postgresql}/bin:/usr/bin:/bin`], User: 'postgres' },
    });
    await cluster.kubectl('apply', '-f', manifest);
    await untilBothReplicasStream();
    expect(await leader()).toBe('db-0');
  });

  it('promotes a replica when the Pod of the primary is deleted, and loses no acknowledged row in a restore', async () => {
    const sql = await connect('db');
    await sql('create table ledger (id int primary key)');
    const acknowledged: number[] = [];
    let isWriting = true;
    const write = async (): Promise<void> => {
      for (let id = 0; isWriting; id++) {
        await sql(`insert into ledger values (${id})`).then(
          () => acknowledged.push(id),
          () => {},
        );
        await sleep(systemClock, 100);
      }
    };
    const untilRowsCommit = (count = acknowledged.length + 10) =>
      eventually('rows commit', () => acknowledged.length >= count);
    const file = join(cluster.home, 'patroni.backup');
    await cluster.field('.metadata.annotations.sync_standby', 'endpoints/db-sync');
    await cluster.gantry('backup', file);
    const writer = write();
    try {
      await untilRowsCommit();
      await cluster.kubectl('delete', 'pod/db-0');
      await eventually('another member leads', async () => (await leader()) !== 'db-0');
      await untilRowsCommit();
      await untilBothReplicasStream();
      expect(await cluster.gantry('restore', file, '--yes')).toMatch(
        /keep +Endpoints +default\/db-sync +Patroni/,
      );
      await untilRowsCommit();
      expect(await leader()).not.toBe('db-0');
    } finally {
      isWriting = false;
      await writer;
    }
    const count = `select pg_is_in_recovery(), count(*) from ledger where id in (${acknowledged.join()})`;
    expect(await sql(count)).toBe(`f|${acknowledged.length}`);
    const onReplica = await connect('db-replicas');
    await eventuallyPasses(async () => expect(await onReplica(count)).toBe(`t|${acknowledged.length}`));
  });

  it('starts an empty database after its manifest is deleted and applied again', async () => {
    // A member that still runs would write its state again.
    await cluster.kubectl('delete', 'statefulset/db', '--cascade=foreground');
    await cluster.kubectl('delete', '-f', manifest, '--ignore-not-found');
    await cluster.kubectl('apply', '-f', manifest);
    await untilBothReplicasStream();
    expect(await (await connect('db'))("select to_regclass('ledger') is null")).toBe('t');
  });
});
