// @module-tag release
/** The operating contract of the template mariadb, and the troubles that its members report. */
import { describe, expect } from 'vitest';
import { eventually, eventuallyPasses } from '../../../kit/eventually.ts';
import { needs, program, root } from '../../../kit/prerequisites.ts';
import { imageNameOf, images } from '../images.ts';
import type { TemplateAdapter } from './adapter.ts';
import { operatingContract } from './contract.ts';

const sql = (query: string): string =>
  `MYSQL_PWD=$(cat $SECRETS/$APP-password) timeout 20 mariadb --connect-timeout=3 -h $APP -u app app -Ne "${query}"`;
const findSleeper = `set wsrep_sync_wait = 0;
  select query_id from information_schema.processlist where info like 'do sleep%'`;
const claims = [0, 1, 2].map((index) => `mariadb-db-${index}`);

const adapter: TemplateAdapter<void> = {
  template: 'mariadb',
  nodes: 3,
  images: () => ({ [imageNameOf('mariadb')]: images.mariadb() }),
  values: ['size=1Gi', 'memory=512Mi'],
  restartingValue: 'memory=600Mi',
  client: {
    secrets: ['password'],
    prepare: sql(`create table if not exists ledger (id int primary key);
      create table if not exists ballast (id serial primary key, data longblob)`),
    write: sql('insert into ledger values ($1)'),
    list: sql('select id from ledger'),
    destroy: sql('delete from ledger'),
    refusal: /Access denied/,
  },
  volumes: [
    {
      parameter: 'size',
      grownTo: '1500Mi',
      claims: /mariadb-db-\d/,
      exhaust: ({ client }) =>
        eventuallyPasses(() =>
          expect(
            client.run(sql("insert into ballast (data) values (repeat('x', 4000000))")),
          ).rejects.toThrow(),
        ),
    },
  ],
  survivesNodeLoss: true,
  // The program comes from Debian, whose mirrors can differ in the patch version.
  version: async ({ client }) => /^\d+\.\d+\./.exec(await client.run(sql('select version()')))![0],
  async backUp(rig) {
    await Promise.all(claims.map((claim) => rig.act(`volume backup ${claim}`)));
  },
  async restore(rig) {
    await rig.act('scale job/db --replicas 0');
    await Promise.all(claims.map((claim) => rig.act(`volume restore ${claim}`)));
    await rig.act('app sync db');
    return 'db';
  },
};

describe(
  'the operating contract of mariadb',
  needs(root, program('mariadbd'), program('mariadb-backup')),
  () => {
    operatingContract(adapter, (step) => {
      step('reports a member whose lock stalls replication', async (rig) => {
        const onMember = (query: string): Promise<string> => rig.gantry('exec db-1 -- mariadb -Ne', query);
        const locking = onMember('flush tables with read lock; do sleep(600)').catch(() => {});
        const id = await eventually(
          'the lock is held',
          async () => (await onMember(findSleeper)) || undefined,
        );
        // The client itself may be waiting on the locked member.
        await rig.gantry('exec db-0 -- mariadb app -e', 'insert into ballast () values ();'.repeat(3));
        await rig.untilProblem(/commits have been waiting on db-1/);
        await onMember(`kill query id ${id}`);
        await locking;
      });

      step('keeps a commit that only one member can apply', async (rig) => {
        const create = 'set wsrep_on = off; create table unshared (id int primary key); set wsrep_on = on';
        await rig.gantry('exec db-0 -- mariadb app -e', `${create}; insert into unshared values (7)`);
        await rig.untilProblem();
        await rig.untilRecovered();
        for (const member of ['db-0', 'db-1', 'db-2'])
          expect(await rig.gantry(`exec ${member} -- mariadb app -Ne`, 'select id from unshared')).toBe('7');
      });

      step("keeps serving after the administrator's password is changed", async (rig) => {
        await rig.gantry(
          'exec db-0 -- mariadb -e',
          "alter user mysql@localhost identified by 'chosen-phrase'",
        );
        for (const member of ['db-0', 'db-1', 'db-2'])
          await eventuallyPasses(() => rig.gantry(`exec ${member} -- mariadb -e`, 'do 1'));
        const account = await rig.gantry(
          'exec db-1 -- mariadb -Ne',
          "show create user; select password('chosen-phrase')",
        );
        expect(account.split('\n')[0]).toContain(account.split('\n')[1]);
      });

      step('reports connections that are nearly used up', async (rig) => {
        const limit = (count: number | 'default'): Promise<string> =>
          rig.gantry('exec db-0 -- mariadb -e', `set global max_connections = ${count}`);
        await limit(10);
        await rig.gantry(
          'exec db-0 -- sh -c',
          'for _ in 1 2 3 4 5 6 7 8 9; do mariadb -e "do sleep(60)" >/dev/null 2>&1 & done',
        );
        await rig.untilProblem(/connections of db-0 are in use/);
        await limit('default');
      });
    });
  },
);
