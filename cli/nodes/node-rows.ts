/**
 * Defines the CLI commands for node maintenance: cordon, uncordon, drain, remove and rebalance. Each is a row
 * in the CLI's command table.
 */
import type { CommandRow } from '../command.ts';
import { type CommandFlag, profile } from '../command-flags.ts';

/** Flags shared by `gantry rebalance` and `gantry plan rebalance`. */
export const moveFlags: readonly CommandFlag[] = [
  { flags: '--moves <count>', description: 'maximum number of tasks to move when rebalancing (default 10)' },
  {
    flags: '--for <aims>',
    description:
      'for rebalance, comma-separated objectives: room (free up capacity for pending tasks), spread (spread services over nodes and zones), pack (use fewer nodes), even (equalize node utilization); default room,spread',
  },
  {
    flags: '--allow-gaps',
    description:
      'when rebalancing, allow downtime: also move tasks of long-running jobs that cannot start a replacement first, such as jobs with maxSurge 0; disruption budgets are still respected',
  },
];

const drainFlags: readonly CommandFlag[] = [
  {
    flags: '--deadline <duration>',
    description:
      'total time for the drain; each priority band (range of task priority), lowest first, gets a share of the time, with the largest share for production; tasks still running when their share ends are deleted',
  },
  { flags: '--timeout <duration>', description: 'give up on a node after this time; it stays cordoned' },
  { flags: '--force', description: 'also evict tasks that no controller would replace' },
];

export const nodeRows: readonly CommandRow[] = [
  {
    name: 'cordon',
    arguments: '[node...]',
    summary: 'mark nodes as unschedulable',
    load: async () => (await import('./cordon.ts')).cordon,
  },
  {
    name: 'uncordon',
    arguments: '[node...]',
    summary: 'mark nodes as schedulable',
    load: async () => (await import('./cordon.ts')).uncordon,
  },
  {
    name: 'drain',
    arguments: '[node...]',
    summary:
      'cordon nodes, move their local volumes and evict their tasks, lowest priority band first, respecting disruption budgets',
    flags: [
      ...drainFlags,
      {
        flags: '--keep-volumes',
        description:
          'leave local volumes on the nodes instead of moving them; their tasks wait for the nodes to return',
      },
    ],
    examples:
      '  gantry drain n2 --timeout 10m\n  gantry drain n2 --deadline 2m\n  gantry drain n2 --keep-volumes    # before a reboot',
    load: async () => (await import('./drain.ts')).drain,
  },
  {
    name: 'remove',
    arguments: '[node...]',
    summary: 'drain nodes and remove them from the cluster; rejoining requires a new token',
    flags: [
      ...drainFlags,
      {
        flags: '--keep-volumes',
        description:
          'leave local volumes on the machines instead of moving them; their claims become Lost. Also remove nodes of shared storage that is down',
      },
    ],
    examples: '  gantry remove node/n3\n  gantry remove n3 --deadline 2m',
    load: async () => (await import('./remove.ts')).remove,
  },
  {
    name: 'rebalance',
    summary:
      'move tasks of long-running jobs to other nodes, one at a time, starting each replacement before the old task stops; the default goals are to spread tasks over nodes and zones and to make room for pending tasks',
    flags: [
      ...moveFlags,
      {
        flags: '--dry-run',
        description: "show which tasks would move without moving them; the same as 'gantry plan rebalance'",
      },
      {
        flags: '--timeout <duration>',
        description: 'how long to wait for each task to move before giving up on it (default 15m)',
      },
      { flags: '-o, --output <format>', description: 'output format: json (requires --dry-run)' },
      profile,
    ],
    examples:
      '  gantry rebalance --dry-run\n  gantry rebalance --moves 20 --for pack    # move up to 20 tasks to use fewer nodes',
    load: async () => (await import('../plan/rebalance.ts')).rebalance,
  },
];
