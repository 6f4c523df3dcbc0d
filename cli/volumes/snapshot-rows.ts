/** Defines the commands that take snapshots of volumes and clone them. Each is a row in the CLI's command table. */
import type { CommandRow } from '../command.ts';

export const snapshotRows: readonly CommandRow[] = [
  {
    name: 'volume snapshot',
    arguments: '<claim>',
    summary: "take a point-in-time copy of a claim's volume, while its tasks keep running",
    flags: [
      {
        flags: '--as <name>',
        description: "name of the VolumeSnapshot (default: the claim's name and the time)",
      },
      {
        flags: '--snapshot-class <name>',
        description: "VolumeSnapshotClass (default: that of the volume's driver)",
      },
    ],
    examples: '  gantry volume snapshot data-db-0 --as before-upgrade\n  gantry get volumesnapshots',
    load: async () => (await import('./snapshot.ts')).snapshot,
  },
  {
    name: 'volume clone',
    arguments: '<source>',
    summary: 'create a claim with the data of another claim, or of a snapshot (snapshot/NAME)',
    flags: [
      { flags: '--as <name>', description: 'name of the new claim (required)' },
      {
        flags: '--storage-class <name>',
        description: "StorageClass of the new claim (default: the source's)",
      },
    ],
    examples:
      '  gantry volume clone data-db-0 --as staging\n  gantry volume clone snapshot/before-upgrade --as old-data',
    load: async () => (await import('./snapshot.ts')).clone,
  },
];
