// @module-tag release
/** One database of the template postgresql grows, restarts, upgrades and repairs itself, while a client writes rows. */
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import { type DatabaseCluster, databaseCluster } from './database-cluster.ts';
import { patroni, postgresql, postgresql15 } from './images.ts';

const members = ['db-0', 'db-1', 'db-2'];
const patienceMs = 180_000;

describe('the members of postgresql', {
  ...needs(patroni, postgresql, postgresql15),
  timeout: 600_000,
}, () => {
  let cluster: DatabaseCluster;
  beforeAll(async () => {
    cluster = await databaseCluster('postgresql');
    await cluster.start();
  }, 600_000);
  beforeEach(({ onTestFailed }) => onTestFailed(cluster.printProblems));
  afterAll(() => cluster.remove());

  const gantry = (words: string, ...more: string[]) => cluster.withInput('', words, ...more);
  const sync = (...values: string[]) =>
    gantry('app sync db --timeout 9m', ...values.map((value) => `--set=${value}`));
  const shell = (member: string, script: string) => gantry(`exec ${member} -- sh -ec`, script);
  const sqlOn = (member: string, query: string, database = 'app') =>
    gantry(`exec ${member} -- psql -h /scratch -U postgres -XAtq ${database} -c`, query);
  const primary = () => gantry('get pods -l postgresql=db,role=master -o jsonpath={.items[*].metadata.name}');
  const sql = async (query: string, database?: string) => sqlOn(await primary(), query, database);
  const replicas = async () => {
    const leader = await primary();
    return members.filter((member) => member !== leader);
  };
  const starts = () =>
    gantry('get pods -l postgresql=db -o jsonpath={.items[*].status.containerStatuses[0].containerID}');
  const expectNoLoss = async () => expect((await cluster.checkWrites()).lost).toEqual([]);
  const untilListed = (text: string) =>
    eventuallyPasses(async () => expect(await gantry('app list')).toContain(text), patienceMs);
  const untilStreaming = () =>
    eventuallyPasses(async () => {
      const query =
        "select count(*) from pg_stat_replication where application_name ~ '^db-' and state = 'streaming'";
      expect(await sql(query)).toBe('2');
    }, patienceMs);
  const backup = () => join(cluster.server.directory, 'before-upgrade.backup');

  /** Kills a member's container as soon as the shell condition holds in it. */
  const killWhen = (member: string, condition: string) =>
    shell(
      member,
      `pid=$(grep -l 'member[.]py' /proc/[0-9]*/cmdline | cut -d/ -f3)
      (until ${condition}; do sleep 0.02; done; kill -9 $pid) >/dev/null 2>&1 &`,
    );
  const restarts = async (member: string) =>
    Number(await gantry(`get pod/${member} -o jsonpath={.status.containerStatuses[0].restartCount}`));

  it('are one at first, and become three without a restart', async () => {
    await gantry('app create db --template postgresql --set members=1 --set version=15 --set size=1Gi');
    await cluster.startWriter();
    await expectNoLoss();
    expect(await sql('show synchronous_standby_names')).toBe('');
    expect(await gantry('why')).toContain('No problems');
    const first = await starts();
    await sync('members=3');
    expect(await starts()).toContain(first);
    expect(await sql('show synchronous_standby_names')).toMatch(/db-[12]/);
    expect(await shell('db-1', 'patronictl show-config')).toContain('synchronous_mode_strict: true');
  });

  it('switch over once in a rolling restart, although the primary is not the last by its index', async () => {
    await shell('db-0', 'patronictl switchover --force');
    await eventuallyPasses(async () => expect(await primary()).toMatch(/^db-[12]$/));
    await untilStreaming();
    await cluster.untilReady('db', 3);
    const timeline = async () => Number(await sql('select left(pg_walfile_name(pg_current_wal_lsn()), 8)'));
    const [before, containers] = [await timeline(), (await starts()).split(' ')];
    await sync('memory=320Mi');
    await expectNoLoss();
    for (const container of containers) expect(await starts()).not.toContain(container);
    expect(await timeline()).toBe(before + 1);
  });

  it('keep serving the old version if an upgrade cannot work, and say why', async () => {
    const [replica] = await replicas();
    await shell(
      replica!,
      'busybox fallocate -l $(($(stat -f -c "%a * %S" /data) - 100000000)) /data/padding',
    );
    await expect(sync('version=17')).rejects.toThrow(`claim postgresql-${replica} needs`);
    await shell(replica!, 'rm /data/padding');

    await shell('db-0', 'patronictl edit-config --force --pg shared_buffers=48MB');
    await eventuallyPasses(async () =>
      expect(await sql('select name from pg_settings where pending_restart')).toBe('shared_buffers'),
    );
    await expect(sync()).rejects.toThrow('a change of shared_buffers waits for a restart');
    await shell('db-0', 'patronictl restart db-patroni --pending --force');
    await untilStreaming();
    expect(await sql('show shared_buffers')).toBe('48MB');

    await sql('create table names (name regproc)');
    await expect(sync()).rejects.toThrow('public.names.name');
    await untilListed('version 15 still serves');

    // Only the real run of pg_upgrade finds this view.
    await sql('drop table names; create view checkpoints as select checkpoints_timed from pg_stat_bgwriter');
    await expect(sync()).rejects.toThrow('column pg_stat_bgwriter.checkpoints_timed does not exist');
    await expectNoLoss();
    await sql('drop view checkpoints');
    await sync('version=15');
    await untilListed('Healthy');
    expect(await sql('show server_version')).toMatch(/^15\./);
  });

  it('finish an upgrade, although they are killed during pg_upgrade, after its commit and while they copy', async () => {
    await gantry('backup', backup());
    await sql(
      'create table orders with (autovacuum_enabled = off) as select generate_series(1, 500000) as id',
    );
    const first = await primary();
    const upgrade = sync('version=17');
    await shell(
      first,
      'until [ -e /data/upgrade/pg_upgrade_output.d/*/dump/pg_upgrade_dump_globals.sql ]; do sleep 0.05; done',
    );
    const node = await cluster.nodeOf(first);
    await node.cutPower();
    await expectNoLoss();
    expect(await cluster.sql('show server_version')).toMatch(/^15\./);

    const [second, third] = await (async () => {
      const others = members.filter((member) => member !== first);
      return (await sqlOn(others[0]!, 'select pg_is_in_recovery()')) === 'f' ? others : others.toReversed();
    })();
    await killWhen(second!, '[ -e /data/upgraded.json ]');
    await killWhen(third!, '[ -d /data/postgresql-15 ] && [ -e /data/postgresql/backup_label ]');
    await cluster.boot(node);
    expect(await upgrade).toContain('The data of version 15 stays');
    await expectNoLoss();
    expect([await restarts(second!), await restarts(third!)]).toEqual([1, 1]);
    for (const member of members) expect(await sqlOn(member, 'show server_version')).toMatch(/^17\./);
    expect(await sql("select count(*) from pg_stats where tablename = 'orders'")).toBe('1');
  });

  it('report that the image sorts text differently, until the indexes are rebuilt', async () => {
    await sql("update pg_database set datcollversion = '1.0' where datname = 'app'");
    await untilListed('may sort text differently');
    for (const database of ['app', 'postgres', 'template1'])
      for (const statement of ['reindex database', `alter database ${database} refresh collation version`])
        await sql(statement, database);
    await untilListed('Healthy');
  });

  it('never return to the old version, and keep its data until the user deletes it', async () => {
    await expect(sync('version=15')).rejects.toThrow('cannot be lowered from 17');
    await expect(gantry('app rollback db')).rejects.toThrow('cannot be lowered from 17');
    await gantry('restore --yes', backup());
    await expectNoLoss();
    expect(await shell('db-0', 'patronictl list')).toContain('old_data: version 15');
    await sync('deleteOldVersion=15');
    for (const member of members)
      await eventuallyPasses(async () =>
        expect(await shell(member, 'ls /data')).not.toContain('postgresql-15'),
      );
    expect(await cluster.sql('show server_version')).toMatch(/^17\./);
  });

  it('copy the data again if they have fallen too far behind, or have a new volume', async () => {
    const behind = await sql(
      "select application_name from pg_stat_replication where application_name ~ '^db-' and sync_state = 'async'",
    );
    const receiver = await sqlOn(behind, 'select pid from pg_stat_wal_receiver');
    await shell(behind, `kill -STOP ${receiver}`);
    const slot = `pg_replication_slots where slot_name = '${behind.replace('-', '_')}'`;
    await sql(`select pg_terminate_backend(active_pid) from ${slot}`);
    await sql("select pg_logical_emit_message(false, '', ''), pg_switch_wal() from generate_series(1, 20)");
    await sql('checkpoint');
    await shell(behind, `kill -CONT ${receiver}`);
    await untilStreaming();
    expect(await gantry(`logs ${behind}`)).toContain('the replica copies the data again');
    expect(await sql(`select wal_status from ${slot}`)).toBe('reserved');

    await gantry(`delete pvc/postgresql-${behind} --wait=false`);
    await gantry(`delete pod/${behind}`);
    await untilStreaming();
    expect(await sqlOn(behind, 'select count(*) from orders')).toBe('500000');
    await expectNoLoss();
  });

  it('take new passwords without a restart, and refuse the old ones', async () => {
    const secrets = async () => {
      const { data } = JSON.parse(await gantry('get secret/db-members -o json'));
      return Object.fromEntries(Object.entries<string>(data).map(([key, value]) => [key, atob(value)]));
    };
    const logins = (passwords: Record<string, string>) =>
      Object.entries({ app: 'password', postgres: 'superuser', standby: 'replication' })
        .map(([user, key]) => `PGPASSWORD=${passwords[key]} psql -h db -U ${user} postgres -c ''`)
        .concat(
          `PATRONI_CTL_USERNAME=patroni PATRONI_CTL_PASSWORD=${passwords['patroni']} patronictl reload db-patroni db-1 --force | grep received`,
        );
    await cluster.untilReady('db', 3);
    const [old, containers] = [await secrets(), await starts()];
    await sql("alter role app password 'chosen-phrase'");
    await untilListed('the role app no longer has the password of its Secret');
    await sync('passwordVersion=2');
    for (const login of logins(await secrets())) await shell('db-0', login);
    for (const login of logins(old)) await expect(shell('db-0', login), login).rejects.toThrow();
    await sql('select pg_terminate_backend(pid, 5000) from pg_stat_replication');
    await untilStreaming();
    expect(await starts()).toBe(containers);
    await untilListed('Healthy');
  });
});
