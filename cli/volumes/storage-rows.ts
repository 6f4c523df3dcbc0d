/** The definitions of the `gantry storage …` commands, as entries for the CLI's table of commands. */
import type { CommandRow } from '../command.ts';

export const storageRows: readonly CommandRow[] = [
  {
    name: 'storage enable',
    summary: 'add the StorageClass "shared", whose volumes are replicated over the disks of the nodes',
    flags: [
      {
        flags: '--node-size <quantity>',
        description:
          'how much of its disk each node contributes; a new value applies only to nodes that are added later (default 20Gi)',
      },
      {
        flags: '--timeout <duration>',
        description: 'how long to wait for the storage to be ready',
        default: '5m',
      },
    ],
    examples: '  gantry storage enable --node-size 500Gi',
    load: async () => (await import('./storage.ts')).enable,
  },
  {
    name: 'storage disable',
    summary: 'stop Ceph and remove the StorageClass "shared"; refused while a claim or volume uses it',
    load: async () => (await import('./storage.ts')).disable,
  },
  {
    name: 'storage install',
    requires: 'Linux',
    summary: 'install Ceph on this machine, so that its node can hold and mount shared volumes',
    load: async () => (await import('./storage.ts')).install,
  },
  {
    name: 'storage status',
    summary: 'show the health and capacity of shared storage; exits with 1 unless it is healthy',
    load: async () => (await import('./storage.ts')).status,
  },
];
