// @module-tag ci
/** Scheduled backups, their retention and their alerts. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  PersistentVolumeClaim,
  type VolumeBackup,
  VolumeBackupSchedule,
} from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { FaultyClient } from '../../../../client/testing/faulty-client.ts';
import { expiredBackups } from '../../../../controllers/storage/backups/schedule/retention.ts';
import { BackupWorld, namespace } from './world.ts';

describe('a schedule', () => {
  const periodMs = 120_000;
  const metadata = { namespace, name: 'often' };
  const notify = [{ webhook: { url: 'https://chat.example/hook' } }];
  let world: BackupWorld;
  beforeEach(async () => {
    world = await BackupWorld.start();
  });
  afterEach(() => world.stop());

  const create = (spec: object = {}) =>
    world.client.create(VolumeBackupSchedule, { metadata, spec: { schedule: '@every 2m', notify, ...spec } });
  const status = async () => (await world.client.get(VolumeBackupSchedule, metadata)).status;
  const alerts = async () =>
    ((await status()).notifications ?? []).map(({ on, reason }) => `${on} ${reason}`);
  const phases = async () => (await world.backups()).map((backup) => backup.status.phase).sort();
  async function delivered(count: number): Promise<string[]> {
    await world.until(() => world.messages.length >= count);
    return world.messages.map(({ text }) => text);
  }
  async function passPeriods(count: number): Promise<void> {
    for (let period = 0; period < count; period++) await world.pass(periodMs);
  }

  it('that would keep no backup is refused', async () => {
    await expect(create({ retention: { last: 0 } })).rejects.toThrow(/spec.retention.last.*at least 1/);
  });

  it('is unhealthy before its first backup if its target does not exist', async () => {
    await create({ targetName: 'elsewhere' });
    await world.pass(1000);
    expect(conditionOf((await status()).conditions, 'Healthy')).toMatchObject({
      status: 'False',
      reason: 'TargetNotFound',
    });
  });

  it('expires only its own backups, never because of failures, and alerts until one succeeds', async () => {
    await world.createBackup('manual');
    await create({ retention: { last: 2 } });
    await passPeriods(3);
    expect(await phases()).toEqual(Array(3).fill('Completed'));
    world.faults.set('backup', 'TargetFull: the backup target is full');
    await passPeriods(5);
    expect(await phases()).toEqual([...Array(3).fill('Completed'), ...Array(3).fill('Failed')]);
    expect(conditionOf((await status()).conditions, 'Healthy')).toMatchObject({ reason: 'TargetFull' });
    world.faults.clear();
    await passPeriods(1);
    expect(await alerts()).toEqual(['Failed TargetFull', 'Late BackupOverdue', 'Recovered WellAgain']);
    expect(await delivered(3)).toEqual([
      expect.stringMatching(/shop\/often failed: .*the backup target is full/),
      expect.stringContaining('shop/often late'),
      expect.stringContaining('shop/often recovered'),
    ]);
  });

  it('that is being deleted neither creates nor expires backups', async () => {
    await create({ retention: { last: 2 } });
    await passPeriods(2);
    const patch = (body: Record<string, unknown>) =>
      world.client.patch(VolumeBackupSchedule, metadata, { type: 'merge', body });
    await patch({ metadata: { finalizers: ['example.com/keep'] } });
    await world.client.delete(VolumeBackupSchedule, metadata);
    await patch({ spec: { retention: { last: 1 } } });
    await passPeriods(1);
    expect([await phases(), world.steps]).toEqual([
      ['Completed', 'Completed'],
      ['backup', 'backup'],
    ]);
  });

  const sizes = async () => (await world.backups()).map(({ status }) => status.sizeBytes! >> 20).sort();

  it('keeps the backups of a deleted claim, and a restore does not choose the new, empty claim', async () => {
    await create({ retention: { last: 2 } });
    await passPeriods(1);
    const [good] = await world.backups();
    await world.client.delete(PersistentVolumeClaim, { namespace, name: 'data' });
    await world.pass();
    await world.addClaim('data');
    world.sizes.files = 2 << 20;
    await passPeriods(4);
    expect(await sizes()).toEqual([2, 2, 3]);
    expect(conditionOf((await status()).conditions, 'Healthy')?.message).toContain('data was created again');
    const refused = await world.gantry('volume restore data');
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining('deleted and created again') });
    expect(refused.err).toContain(good?.metadata.name);
    expect((await world.gantry(`volume restore data --backup ${good?.metadata.name}`)).code).toBe(0);
    await passPeriods(1);
    expect((await world.gantry('volume restore data')).code).toBe(0);
  });

  it('keeps the last backup from before a volume was emptied', async () => {
    await create({ retention: { last: 1 } });
    await passPeriods(2);
    world.sizes.files = 0;
    await passPeriods(1);
    expect(await world.gantry('volume restore data')).toMatchObject({
      code: 1,
      err: expect.stringContaining('has lost most of its data'),
    });
    world.sizes.files = 1 << 20;
    await passPeriods(3);
    expect(await sizes()).toEqual([0, 1, 3]);
  });

  it('keeps the last backup of the volume that a restore has replaced', async () => {
    await create({ retention: { last: 1 } });
    await passPeriods(1);
    await world.gantry('volume restore data');
    world.sizes.files = 2 << 20;
    await passPeriods(3);
    expect(await sizes()).toEqual([2, 3]);
  });

  it('alerts about a backup that hangs, and starts no second one', async () => {
    world.faults.set('backup', 'hang');
    await create();
    await passPeriods(3);
    expect([await phases(), await alerts()]).toEqual([['Running'], ['Late BackupOverdue']]);
    expect(await delivered(1)).toEqual([expect.stringMatching(/late: .*claim data .* has not completed/)]);
  });

  it('alerts if it selects no claim', async () => {
    await create({ claimSelector: { matchLabels: { app: 'typo' } } });
    await passPeriods(2);
    expect([await phases(), await alerts()]).toEqual([[], ['Late BackupOverdue']]);
    expect(conditionOf((await status()).conditions, 'Healthy')).toMatchObject({ reason: 'NoClaims' });
  });

  it('backs up each claim once, although the controllers crash between two claims', async () => {
    await world.addClaim('logs');
    await world.startControllers(
      (client) =>
        new FaultyClient(client).inject({ verb: 'create', kind: 'VolumeBackup', fault: 'crashAfter' }).client,
    );
    await create();
    await world.line.cluster.clock.advance(periodMs);
    await world.until(async () => (await world.backups()).length === 1);
    await world.startControllers();
    await world.pass();
    expect(await phases()).toEqual(['Completed', 'Completed']);
  });

  it.each([
    [{ schedule: 'daily' }, 'spec.schedule'],
    [{ timeZone: 'Mars' }, 'spec.timeZone'],
    [{ retention: { last: -1 } }, 'spec.retention.last'],
    [{ hooks: {} }, 'spec.hooks'],
    [{ hooks: { before: [''] } }, 'spec.hooks.before'],
    [{ targetName: '../other' }, 'spec.targetName'],
  ])('with %j is refused', async (spec, field) => {
    await expect(create(spec)).rejects.toThrow(field);
  });
});

describe('retention', () => {
  // Twice a day, at 23:00 and 11:00 UTC, back from Wednesday, 6 March 2030.
  const backups = Array.from({ length: 140 }, (_, index) => {
    const startTime = timestamp(Date.UTC(2030, 2, 6, 23 - 12 * index));
    return { metadata: { name: startTime.slice(5, 13) }, status: { phase: 'Completed', startTime } };
  }) as VolumeBackup[];

  it.each([
    [{ last: 2 }, 'UTC', ['03-06T23', '03-06T11']],
    [{ last: 1, daily: 3 }, 'UTC', ['03-06T23', '03-05T23', '03-04T23']],
    [{ last: 1, daily: 3 }, 'Asia/Tokyo', ['03-06T23', '03-06T11', '03-05T11']],
    [{ last: 1, weekly: 3 }, 'UTC', ['03-06T23', '03-03T23', '02-24T23']],
    [{ last: 1, monthly: 3 }, 'UTC', ['03-06T23', '02-28T23', '01-31T23']],
  ])('of %j in %s keeps %j', (retention, timeZone, kept) => {
    const expired = expiredBackups({ spec: { retention, timeZone } } as VolumeBackupSchedule, backups);
    expect(backups.filter((one) => !expired.includes(one)).map(({ metadata }) => metadata.name)).toEqual(
      kept,
    );
  });
});
