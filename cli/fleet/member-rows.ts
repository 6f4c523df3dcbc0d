/** The definitions of the `gantry member …` commands, as entries for the CLI's table of commands. */
import type { CommandRow } from '../command.ts';
import type { CommandFlag } from '../command-flags.ts';

const memberAccess: readonly CommandFlag[] = [
  { flags: '--member-context <name>', description: "kubeconfig context of the member's administrator" },
  { flags: '--member-kubeconfig <file>', description: "kubeconfig file of the member's administrator" },
];

export const memberRows: readonly CommandRow[] = [
  {
    name: 'member add',
    arguments: '<name>',
    summary:
      'let this cluster send work to another one; repeat it to change settings or renew the credentials',
    flags: [
      ...memberAccess,
      {
        flags: '--namespaces <names>',
        description: 'namespaces that may use the member, separated by commas',
      },
      { flags: '--region <name>', description: 'region of the member' },
      { flags: '--cost <number>', description: 'price of the member, relative to the others (default 1)' },
      {
        flags: '--member-server <url>',
        description: 'URL at which the hub reaches the member, if it differs from yours',
      },
      { flags: '--ttl <duration>', description: "lifetime of the hub's token", default: '365d' },
    ],
    examples: '  gantry member add paris --member-context paris-admin --namespaces default,ml --region eu',
    load: async () => (await import('./member.ts')).add,
  },
  {
    name: 'member remove',
    arguments: '<name>',
    summary: "remove a member cluster; with its administrator's context, also revoke the hub's access",
    flags: [
      ...memberAccess,
      {
        flags: '--force',
        description: 'remove the member even if it has unfinished jobs, which keep running',
      },
    ],
    load: async () => (await import('./member.ts')).remove,
  },
];
