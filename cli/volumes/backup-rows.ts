/** Defines the names, arguments and flags of the commands that back up and restore volumes. */
import type { CommandRow } from '../command.ts';

export const volumeBackupRows: readonly CommandRow[] = [
  {
    name: 'volume backup',
    arguments: '<claim>',
    summary: 'back up a claim now, with the hooks of its schedule if it has one',
    flags: [
      {
        flags: '--target <name>',
        description: 'BackupTarget to use (default: that of the claim\'s schedule, or "default")',
      },
    ],
    examples: '  gantry volume backup data-db-0\n  gantry get volumebackups',
    load: async () => (await import('./backup.ts')).backUpVolume,
  },
  {
    name: 'volume restore',
    arguments: '[claim]',
    summary: "replace a claim's data with a backup, or restore the backup into a new claim",
    flags: [
      {
        flags: '--at <time>',
        description:
          'use the last backup from this time or earlier (6h, yesterday, "monday 18:04") instead of the newest',
      },
      { flags: '--backup <name>', description: 'use this VolumeBackup instead of the newest' },
      {
        flags: '--as <name>',
        description: 'create a new claim with this name, and leave the original alone',
      },
      { flags: '--node <name>', description: 'node on which the restored volume is created' },
      {
        flags: '--size <size>',
        description: "size of the restored volume (default: the claim's, or more if the files need it)",
      },
      {
        flags: '--storage-class <name>',
        description: 'StorageClass of the new claim, with --as or if the claim was deleted',
      },
      { flags: '--lost', description: 'restore every Lost claim of the namespace instead of one claim' },
      {
        flags: '-A, --all-namespaces',
        description: 'with --lost, restore the Lost claims of all namespaces',
      },
    ],
    examples:
      '  gantry volume restore data-db-0 --at yesterday --as data-old\n  gantry volume restore data-db-0      # stops its tasks, and discards its present data\n  gantry volume restore --lost -A',
    load: async () => (await import('./restore.ts')).restoreVolume,
  },
  {
    name: 'volume backup-target',
    arguments: '[directory-or-url]',
    summary: 'set up the directory or S3 bucket that stores volume backups, or list or import its backups',
    flags: [
      { flags: '--target <name>', description: 'name of the BackupTarget', default: 'default' },
      {
        flags: '--password-file <file>',
        description: 'file with the password that encrypts the backups (default: generate and print one)',
      },
      { flags: '--ca-file <file>', description: 'PEM certificate of the private CA of an S3 service' },
      { flags: '--region <name>', description: 'region of the S3 bucket' },
      { flags: '--instance-role', description: "use the nodes' instance role for S3 instead of access keys" },
      {
        flags: '--proxy <url>',
        description: 'HTTP proxy through which nodes reach S3; an empty value removes it',
      },
      {
        flags: '--list',
        description: "list the namespace's backups in the target, also those that the cluster does not know",
      },
      { flags: '--import', description: 'create a VolumeBackup for each of those backups that has none' },
      { flags: '-A, --all-namespaces', description: 'list or import the backups of all namespaces' },
      {
        flags: '--from <directory>',
        description: 'list or import one NAMESPACE.UID, if several namespaces had that name',
      },
    ],
    examples:
      '  gantry volume backup-target /mnt/backups\n  AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=… gantry volume backup-target https://s3.example.com/backups\n  gantry volume backup-target /mnt/backups --password-file password.txt --import -A',
    load: async () => (await import('./backup-target.ts')).setBackupTarget,
  },
];
