/** Rows of the command table: taking nodes out of use and back. */
import type { CommandRow } from '../command.ts';
import { type CommandFlag, profile } from '../command-flags.ts';

/** Also those of `gantry plan rebalance`. */
export const moveFlags: readonly CommandFlag[] = [
  { flags: '--moves <count>', description: 'rebalance: at most so many (default 10)' },
  {
    flags: '--for <aims>',
    description:
      'rebalance: what for: room (for tasks that wait), spread (of services over nodes and zones), pack (fewer nodes in use), even (nodes equally full); default room,spread',
  },
  {
    flags: '--allow-gaps',
    description: 'rebalance: also services that may not surge, within disruption budgets',
  },
];

const drainFlags: readonly CommandFlag[] = [
  {
    flags: '--deadline <duration>',
    description:
      "time for the whole drain, divided among the priority bands; tasks that are left after their band's share are deleted",
  },
  { flags: '--timeout <duration>', description: 'give up after this time; the nodes stay cordoned' },
  { flags: '--force', description: 'also evict tasks that no controller would replace' },
];

export const nodeRows: readonly CommandRow[] = [
  {
    name: 'cordon',
    arguments: '[node...]',
    summary: 'keep new tasks off nodes',
    load: async () => (await import('./cordon.ts')).cordon,
  },
  {
    name: 'uncordon',
    arguments: '[node...]',
    summary: 'allow new tasks on nodes again',
    load: async () => (await import('./cordon.ts')).uncordon,
  },
  {
    name: 'drain',
    arguments: '[node...]',
    summary: 'cordon nodes and evict their tasks, lowest priority band first, within disruption budgets',
    flags: drainFlags,
    examples: '  gantry drain n2 --timeout 10m\n  gantry drain n2 --deadline 2m',
    load: async () => (await import('./drain.ts')).drain,
  },
  {
    name: 'remove',
    arguments: '[node...]',
    summary: 'drain nodes and take them out of the cluster; they come back only with a new token',
    flags: drainFlags,
    examples: '  gantry remove node/n3\n  gantry remove n3 --deadline 2m',
    load: async () => (await import('./remove.ts')).remove,
  },
  {
    name: 'rebalance',
    arguments: '[nothing...]',
    summary: 'move tasks of services to better places, one at a time, each with its stand-in first',
    flags: [
      ...moveFlags,
      { flags: '--dry-run', description: 'only show the moves, as gantry plan rebalance does' },
      { flags: '--timeout <duration>', description: 'give up a move after this time (default 15m)' },
      { flags: '-o, --output <form>', description: 'json, with --dry-run' },
      profile,
    ],
    examples: '  gantry rebalance --dry-run\n  gantry rebalance --moves 20 --for pack',
    load: async () => (await import('../plan/rebalance.ts')).rebalance,
  },
];
