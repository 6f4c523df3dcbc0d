// @module-tag ci
/** Backs up the claim of a StatefulSet with real restic, and restores it after the loss of its node and its cluster. */
import { execFileSync } from 'node:child_process';
import { createHmac, randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lastBackupAnnotation } from '../../../api/kinds/backups/backup-names.ts';
import { Node, PersistentVolumeClaim, VolumeBackup } from '../../../api/kinds/resources.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { powerOffNode } from '../power-off.ts';
import { claim, DatabaseCluster } from './database-cluster.ts';

const fill = `head -c 20000000 /dev/urandom > table; ln table link; ln -s /etc/shadow outside
  mkdir private; chmod 700 private; chmod 751 .; chown 70:71 private
  ln -s "$(printf 'not\\377utf8')" private/raw; chown -h 70:71 private/raw`;
const inventory = `stat -c '%n %a %u:%g %F' . private outside private/raw; readlink private/raw | od -c
  stat -c '%y' private private/raw; stat -c '%h %Y' link; readlink outside; sha256sum table`;

describe('a volume backup', needs(program('restic')), () => {
  const cluster = new DatabaseCluster('backups');
  let original: string;
  let password: string;
  beforeAll(async () => {
    await cluster.start('--nodes', '2');
    const [{ stdout }] = await Promise.all([
      cluster.succeed('volume', 'backup-target', cluster.target),
      cluster.startDatabase(),
    ]);
    expect(stdout).toMatch(/Store it outside the cluster[\s\S]*is ready \(checked from \S+ and \S+\)/);
    password = /^ {2}(\w+)$/m.exec(stdout)?.[1] ?? '';
    original = await cluster.inVolume(`${fill}; ${inventory}`);
  });
  afterAll(() => cluster.remove());

  it("runs the hooks of the claim's schedule, and is verified", async () => {
    const hook = (name: string): string[] => ['sh', '-c', `echo ${name} >> /data/hooks`];
    await cluster.apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'VolumeBackupSchedule',
      metadata: { name: 'db' },
      spec: { schedule: '@daily', suspend: true, hooks: { before: hook('before'), after: hook('after') } },
    });
    const { stdout } = await cluster.succeed('volume', 'backup', claim);
    expect(stdout).toMatch(/completed: \d+Mi of files, 20Mi added, 100% of the stored data verified/);
    expect(await cluster.inVolume('cat hooks; echo later > table')).toBe('before\nafter');
    const [backup] = (await cluster.client.list(VolumeBackup)).items;
    const { metadata } = await cluster.client.get(PersistentVolumeClaim, {
      namespace: 'default',
      name: claim,
    });
    expect(metadata.annotations?.[lastBackupAnnotation]).toBe(backup?.status.startTime);
  });

  it('is restored in place after its node is destroyed, with owners, modes and links', async () => {
    const node = await cluster.untilDatabaseRuns();
    await powerOffNode(cluster, node);
    await cluster.client.delete(Node, { name: node });
    await cluster.succeed('volume', 'restore', claim);
    expect(await cluster.untilDatabaseRuns()).not.toBe(node);
    expect(await cluster.inVolume(`${inventory}; cat hooks`)).toBe(`${original}\nbefore`);
  });

  /** Writes a backup of the claim `old/files` with only the tag that the first release wrote. */
  function writeFirstFormat(): void {
    const directory = `old.${randomUUID()}`;
    mkdirSync(join(cluster.outside, 'volume'));
    writeFileSync(join(cluster.outside, 'volume/state'), 'first format');
    const env = {
      PATH: process.env['PATH'],
      RESTIC_REPOSITORY: join(cluster.target, directory, 'files'),
      RESTIC_PASSWORD: createHmac('sha256', password).update(directory).digest('hex'),
    };
    for (const args of [['init'], ['backup', '--host', 'gantry', '--tag', randomUUID(), 'volume']])
      execFileSync('restic', ['--no-cache', ...args], { cwd: cluster.outside, env });
  }

  it('is imported by a new cluster that has only the target and its password', async () => {
    writeFirstFormat();
    const file = join(cluster.outside, 'password');
    writeFileSync(file, password);
    await cluster.succeed('down', '--delete-volumes', '--name', cluster.name);
    await cluster.start('--nodes', '1');
    const open = ['volume', 'backup-target', cluster.target, '--password-file', file];
    expect((await cluster.succeed(...open, '--import', '-A')).stdout).toContain(
      '2 imported, 0 already known',
    );
    await Promise.all([
      cluster.succeed('volume', 'restore', claim),
      cluster.succeed('volume', 'restore', '-n', 'old', 'files'),
    ]);
    const { metadata, spec } = await cluster.client.get(PersistentVolumeClaim, {
      namespace: 'default',
      name: claim,
    });
    expect([metadata.labels?.['app'], spec.resources.requests]).toEqual(['db', { storage: '512Mi' }]);
    await cluster.startDatabase();
    expect(await cluster.inVolume(inventory)).toBe(original);
    await cluster.succeed('cp', '-n', 'old', 'pvc/files:/state', join(cluster.outside, 'state'));
    expect(readFileSync(join(cluster.outside, 'state'), 'utf8')).toBe('first format');
  });
});
