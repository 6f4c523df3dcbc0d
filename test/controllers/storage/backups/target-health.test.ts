// @module-tag ci
import { expect, onTestFinished, test } from 'vitest';
import { BackupWorld } from './world.ts';

test('the health of a backup target follows its backups', async () => {
  const world = await BackupWorld.start();
  onTestFinished(() => world.stop());
  const described = async () => (await world.gantry('describe backuptarget/default')).out;
  const afterBackup = async (name: string): Promise<string> => {
    await world.createBackup(name);
    await world.resultOf(name);
    await world.pass(2000);
    return described();
  };
  expect(await afterBackup('first')).not.toContain('Health:');
  world.line.cluster.clock.jump(3 * 86_400_000);
  expect(await described()).toMatch(/Unknown since .*\nCause: +NotChecked/);
  world.faults.set('backup', 'TargetUnreachable: the disk is not mounted');
  expect(await afterBackup('second')).toMatch(
    /Degraded since .*\nCause: +TargetUnreachable: backup \S+second/,
  );
  world.faults.set('backup', 'RepositoryCorrupt: the stored data is damaged');
  await world.startControllers();
  expect(await afterBackup('third')).toMatch(/Cause: +TargetUnreachable/);
  world.faults.clear();
  expect(await afterBackup('fourth')).not.toContain('Health:');
});
