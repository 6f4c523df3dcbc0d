/** The entry in the CLI's command table for `gantry lock`. */
import type { CommandRow } from '../command.ts';

export const lockRow: CommandRow = {
  name: 'lock',
  requires: 'Linux or macOS',
  arguments: '<name> [command...]',
  takesCommand: { argumentsBefore: 1, example: 'backup -- ./backup.sh' },
  summary: 'run a program on this machine while holding a cluster-wide lock',
  flags: [
    {
      flags: '--timeout <duration>',
      description: 'maximum time to wait for the lock (default: no limit)',
    },
    { flags: '--no-wait', description: 'exit with code 75 if another holder is running' },
    {
      flags: '--ttl <duration>',
      description: 'how long the lock outlasts a holder that crashed',
      default: '15s',
    },
  ],
  examples: '  gantry lock backup -- ./backup.sh\n  gantry lock deploy --timeout 10m -- make deploy',
  load: async () => (await import('./lock.ts')).lock,
};
