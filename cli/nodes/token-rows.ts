/** The definitions of the `gantry token …` commands, as entries for the CLI's table of commands. */
import type { CommandRow } from '../command.ts';

export const tokenRows: readonly CommandRow[] = [
  {
    name: 'token create',
    summary: 'create and print a token for joining machines to the cluster',
    flags: [
      {
        flags: '--server',
        description: "allow machines to join as servers; a server can sign the cluster's certificates",
      },
      {
        flags: '--ttl <duration>',
        description: 'how long the token is valid; 0 means that it never expires',
        default: '24h',
      },
      { flags: '--description <text>', description: 'description of what the token is used for' },
    ],
    examples: '  gantry token create --ttl 1h --description "rack 7"',
    load: async () => (await import('./token.ts')).createToken,
  },
  {
    name: 'token list',
    summary: 'list join tokens, without their secrets',
    load: async () => (await import('./token.ts')).listTokens,
  },
  {
    name: 'token delete',
    arguments: '[id...]',
    summary: 'delete join tokens; machines that already joined are not affected',
    load: async () => (await import('./token.ts')).deleteTokens,
  },
];
