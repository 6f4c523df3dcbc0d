/** Defines the commands that move local volumes. Each is a row in the CLI's command table. */
import type { CommandRow } from '../command.ts';

export const moveRows: readonly CommandRow[] = [
  {
    name: 'volume move',
    arguments: '<claim>',
    summary: 'move a local volume and its tasks to another node; the tasks run during most of the copy',
    flags: [{ flags: '--to <node>', description: 'target node (default: the scheduler chooses one)' }],
    examples: '  gantry volume move data-db-0\n  gantry volume move data-db-0 --to n3',
    load: async () => (await import('./move.ts')).move,
  },
  {
    name: 'volume convert',
    arguments: '<claim>',
    summary:
      'replace a directory volume with one that has a hard size limit, on the same node; its tasks restart',
    examples: '  gantry volume convert data-db-0',
    load: async () => (await import('./move.ts')).convert,
  },
];
