// @module-tag release
/** How the archive of the template postgresql handles full volumes, lost slots, damage, age and upgrades. */
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs, root } from '../../kit/prerequisites.ts';
import { writeRoot } from '../programs/image.ts';
import { type ArchiveSandbox, archiveSandbox } from './archive-sandbox.ts';
import { images, patroni, postgresql, postgresql15 } from './images.ts';

const daysAgo = (days: number): number => Math.round(Date.now() / 1000 - days * 86_400);
const timeOf = (base: string): string =>
  new Date(Number(base.split('/').at(-1)) * 1000).toISOString().replace('.000', '');

describe("PostgreSQL's archive", {
  concurrent: true,
  ...needs(root, patroni, postgresql, postgresql15),
}, () => {
  let image: string;
  beforeAll(async () => {
    image = await mkdtemp(join(tmpdir(), 'gantry-archive-'));
    await chmod(image, 0o755);
    await writeRoot(image, images.postgresql());
  });
  afterAll(() => rm(image, { recursive: true }));

  /** The test begins with a row, and an archive whose first base backup is proven. */
  function scenario(name: string, body: (box: ArchiveSandbox) => Promise<unknown>, version = 17): void {
    it(name, async () => {
      const box = await archiveSandbox(image, version);
      try {
        await box.startPrimary();
        await box.insert();
        await box.startArchiver();
        await box.untilSound();
        // The proof records its result before it deletes its copy, which changes the free space.
        await eventuallyPasses(() => box.sh('test ! -e unfinished'));
        await body(box);
      } catch (error) {
        console.error(await box.logs());
        throw error;
      } finally {
        await box.remove();
      }
    });
  }

  const untilProbe = (box: ArchiveSandbox, text: RegExp): Promise<void> =>
    eventuallyPasses(async () =>
      expect(await box.probe().catch(({ message }) => `UNREADY ${message}`)).toMatch(text),
    );
  const leaveFree = (box: ArchiveSandbox, kilobytes: number): Promise<string> =>
    box.sh(`fallocate -l $(($(stat -fc '%a * %S' .) - ${kilobytes} * 1024)) padding`);
  const damage = (box: ArchiveSandbox, file: string): Promise<string> =>
    box.sh(`dd if=/dev/urandom of=${file} bs=1k seek=9 count=4 conv=notrunc`);
  /** Moves the newest base backup into the past, and returns its new path. */
  async function ageNewest(box: ArchiveSandbox, days: number): Promise<string> {
    const base = (await box.bases()).at(-1)!;
    const aged = base.replace(/\d+$/, String(daysAgo(days)));
    await box.sh(`mv ${base} ${aged}`);
    return aged;
  }

  scenario(
    'restores a point in time and the end from a compressed log, and shows the period',
    async (box) => {
      const before = await box.insert();
      const time = await box.sql('select now()');
      await box.fillSegments(3);
      const all = await box.insert();
      await eventuallyPasses(async () =>
        expect(await box.sh('ls current/wal')).toMatch(/^(\w+\.gz\n)+\w+\.partial$/),
      );
      expect(await box.restore({ to: time })).toBe(before);
      expect(await box.restore()).toBe(all);

      const first = timeOf((await box.bases())[0]!);
      expect((await box.status()).split('\n')).toEqual([
        `Restorable: ${first} onwards, with version=17`,
        expect.stringMatching(`^Last proof: .*Z, restored the base backup of ${first} .* checked \\d+ MB$`),
      ]);
      await expect(box.restore({ to: '2001-01-01T00:00:00Z' })).rejects.toThrow(
        `reaches back only to ${first}`,
      );
      await expect(box.restore({ to: '2999-01-01T00:00:00Z' })).rejects.toThrow(
        'last completed transaction was at',
      );
      await expect(box.restore({ size: '10m' })).rejects.toThrow('add a larger --set size');
    },
  );

  scenario('stays ready while the primary sends a warning to each new connection', async (box) => {
    await box.sql("update pg_database set datcollversion = '1.0' where datname = 'postgres'");
    expect(await box.sh('psql -U postgres -c "" 2>&1')).toContain('WARNING');
    expect(await box.probe()).toBe('');
  });

  scenario('can be restored while it is full, and continues once it has grown', async (box) => {
    await box.killArchiver();
    await box.sh('sh /scripts/archive-compress.sh');
    await leaveFree(box, 1536);
    await box.startArchiver();
    const archived = await box.insert();
    await box.fillSegments(3);
    await untilProbe(
      box,
      /^UNREADY the archive is full.* 'gantry app sync db -n shop --set archiveSize=2Gi'/,
    );
    expect(Number(await box.restore())).toBeGreaterThanOrEqual(Number(archived));

    await box.resizeArchive('800m');
    const all = await box.insert();
    await box.untilSound();
    expect(await box.restore()).toBe(all);
    expect(await box.bases()).toHaveLength(1);
  });

  scenario('restores and continues a short partial segment that has commits', async (box) => {
    await box.fillSegments(1);
    const rows = await box.insert();
    await box.untilSound();
    await box.killArchiver();
    await box.sh('truncate --size=1500k current/wal/*.partial');
    expect(await box.restore()).toBe(rows);
    const all = await box.insert();
    await box.startArchiver();
    await box.untilSound();
    expect(await box.restore()).toBe(all);
  });

  for (const version of [15, 17])
    scenario(
      `reports the gap after losing its slot, and survives the next outage, with PostgreSQL ${version}`,
      async (box) => {
        const outage = async (segments: number): Promise<void> => {
          await box.killArchiver();
          await box.fillSegments(segments);
          await box.sql('checkpoint', 'select pg_switch_wal()', 'checkpoint');
          await box.startArchiver();
          await box.untilSound(/^DEGRADED ArchiveGap: .* configmap\/db-backups/);
        };
        await outage(9);
        await outage(3);
        expect(await box.status()).toMatch(/^Restorable: \S+ to .*\nRestorable: \S+ onwards.*\nLast proof/);
        expect(await box.restore({ major: version })).toBe('13');
        await box.sh("touch --date='61 minutes ago' current/gap");
        expect(await box.probe()).toBe('');
      },
      version,
    );

  scenario('starts a new series if it has log that the primary lacks', async (box) => {
    await box.killArchiver();
    await box.sh('cp current/wal/*.partial current/wal/0000000100000000000000F0');
    const all = await box.insert();
    await box.startArchiver();
    await box.untilSound(/ArchiveGap/);
    expect(await box.bases()).toHaveLength(2);
    expect(await box.restore()).toBe(all);
  });

  scenario(
    'goes on after a major upgrade, and names the version of an earlier time',
    async (box) => {
      const before = await box.insert();
      const time = await box.sql('select now()');
      await box.insert();
      await box.upgrade();
      const all = await box.insert();
      await eventuallyPasses(async () => expect(await box.bases()).toHaveLength(2));
      await box.untilSound();
      expect(await box.status()).toMatch(/ to \S+, with version=15\n.* onwards, with version=17\n/);
      expect(await box.restore()).toBe(all);
      await expect(box.restore({ to: time })).rejects.toThrow('add --set version=15');
      expect(await box.restore({ to: time, major: 15 })).toBe(before);
    },
    15,
  );

  scenario('refuses to pass off a broken log as the end, and replaces the backup', async (box) => {
    await box.fillSegments(3);
    const all = await box.insert();
    await box.untilSound();
    await box.killArchiver();
    await box.sh('rm current/wal/$(ls current/wal | grep ^0 | tail -n 2 | head -n 1 | cut -c1-24)*');
    await expect(box.restore()).rejects.toThrow('the log is damaged or incomplete after');

    await ageNewest(box, 1.1);
    await box.sh("touch --date='26 hours ago' current/base/*/proven");
    await box.startArchiver();
    await box.untilSound(/^DEGRADED ArchiveGap/);
    const second = timeOf((await box.bases())[1]!);
    expect(await box.status()).toMatch(
      RegExp(`^Restorable: ${second} onwards.*\n.*\nFailed proof: .* incomplete`),
    );
    expect(await box.restore()).toBe(all);
  });

  scenario('fails the proof of corrupt data, and keeps the last good backup beyond its days', async (box) => {
    // No checksum reveals an index whose order differs from its definition.
    await box.sql(
      'create table words as select md5(n::text) from generate_series(1, 999) n; create index sorted on words (md5)',
      "update pg_index set indoption = '1' where indexrelid = 'sorted'::regclass",
    );
    const good = await ageNewest(box, 20);
    await untilProbe(box, /^DEGRADED ProofFailed: .*the restored data is corrupt/);
    await eventuallyPasses(() => box.sh('test $(ls current/base/*/failed | wc -l) = 2'));
    await box.killArchiver();
    const [, second] = await box.bases();
    await box.sh(`mv ${second} current/base/${daysAgo(10)}; sh /scripts/archive-maintain.sh`);
    expect(await box.bases()).toEqual([good, expect.any(String), expect.any(String)]);
  });

  scenario('expires on a full volume, but only in favour of a backup that can be read', async (box) => {
    const paths: string[] = [];
    for (const days of [20, 10, 5]) {
      await box.fillSegments(1);
      await box.killArchiver();
      if (paths.length > 0)
        await box.sh('rm -rf unfinished; sh /scripts/archive-backup.sh $(readlink current)');
      paths.push(await ageNewest(box, days));
      await box.sh('sh /scripts/archive-stream.sh >/dev/null 2>&1 &');
    }
    await damage(box, `${paths[2]}/base.tar.gz`);
    const all = await box.insert();
    const firstSegment = await box.sh('ls current/wal | head -n 1 | cut -c1-24');
    await eventuallyPasses(async () => expect(await box.restore()).toBe(all));
    expect(await box.probe()).toContain('DEGRADED BackupOverdue');

    await leaveFree(box, 512);
    await box.sh('sh /scripts/archive-maintain.sh');
    expect(await box.bases()).toEqual(paths.slice(1));
    expect(await box.sh('ls current/wal')).not.toContain(firstSegment);
    expect(await box.probe()).toMatch(/^DEGRADED ArchiveFull: .* --set archiveSize=/);
    expect(await box.restore()).toBe(all);
  });

  scenario('reports a proof that has no room or is overdue, and an archiver that is behind', async (box) => {
    await leaveFree(box, 110 * 1024);
    await box.sh('rm current/base/*/proven');
    await untilProbe(box, /^DEGRADED ArchiveFull: the archive has no room for the next proof/);
    await box.resizeArchive('800m');
    await box.untilSound();

    await box.killArchiver();
    await box.sh(`cp -r current/base/* current/base/${daysAgo(2.5)}; rm current/base/*/proven
      sh /scripts/archive-stream.sh >/dev/null 2>&1 &`);
    await untilProbe(box, /^DEGRADED ProofOverdue/);
    await box.sql("alter system set max_slot_wal_keep_size = '1GB'", 'select pg_reload_conf()');
    await box.sh('kill -STOP $(pidof pg_receivewal)');
    await box.fillSegments(9);
    expect(await box.probe()).toMatch(/^DEGRADED ArchiveBehind/);
  });
});
