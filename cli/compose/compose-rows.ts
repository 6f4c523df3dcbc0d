/** The flags that select what a Compose file means, and the command table's row for `gantry convert`. */
import type { CommandRow } from '../command.ts';
import { type CommandFlag, filename } from '../command-flags.ts';

export const projectFlags: readonly CommandFlag[] = [
  {
    flags: '--project-name <name>',
    description:
      'name of the application that the files form (default for a Compose file: its name key, or its directory)',
  },
  {
    flags: '--env-file <file>',
    description: 'read the variables of Compose files from this file instead of .env; may be repeated',
    repeatable: true,
  },
];

export const composeFlags: readonly CommandFlag[] = [
  ...projectFlags,
  {
    flags: '--profile <name>',
    description: 'also use the Compose services of this profile; may be repeated',
    repeatable: true,
  },
];

export const convertRow: CommandRow = {
  name: 'convert',
  arguments: '[file...]',
  summary: 'print the manifests for a Compose file, by default the one in the current directory',
  flags: [filename, ...composeFlags],
  examples: '  gantry convert compose.yaml > app.yaml\n  gantry convert compose.yaml compose.prod.yaml',
  load: async () => (await import('./convert.ts')).convert,
};
