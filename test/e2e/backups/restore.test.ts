/** Backs up the claim of a StatefulSet with real restic, destroys its node, and restores it on another node. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lastBackupAnnotation } from '../../../api/kinds/backups/backup-names.ts';
import { Node, PersistentVolumeClaim, VolumeBackup } from '../../../api/kinds/resources.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { powerOffNode } from '../power-off.ts';
import { claim, DatabaseCluster } from './database-cluster.ts';

const fill = `head -c 20000000 /dev/urandom > table; ln table link; ln -s /etc/shadow outside
  mkdir private; chmod 700 private; chmod 751 .; chown 70:71 private`;
const inventory = `stat -c '%n %a %u:%g %F' . private outside; stat -c '%h %Y' link; readlink outside; sha256sum table`;

describe('a volume backup', needs(program('restic')), () => {
  const cluster = new DatabaseCluster('backups');
  let original: string;
  beforeAll(async () => {
    await cluster.start('--nodes', '2');
    const [{ stdout }] = await Promise.all([
      cluster.succeed('volume', 'backup-target', cluster.target),
      cluster.startDatabase(),
    ]);
    expect(stdout).toMatch(/Store it outside the cluster[\s\S]*is ready \(checked from \S+ and \S+\)/);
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
});
