/** Declares the subcommands of `gantry top`, with their arguments, flags and help text. */
import type { CommandRow } from '../command.ts';
import { allClusters, allNamespaces, type CommandFlag, memberCluster, selector } from '../command-flags.ts';

const flags: readonly CommandFlag[] = [
  selector,
  { flags: '--sort-by <resource>', description: 'sort by cpu or memory, highest first' },
  { flags: '--no-headers', description: 'do not print headers' },
];
const past: readonly CommandFlag[] = [
  {
    flags: '--from <time>',
    description:
      'show minimum, mean and maximum usage since this time, such as 6h or 02:00 (at most one day ago)',
  },
  { flags: '--to <time>', description: 'end of the time range (default: now)' },
];

export const topRows: readonly CommandRow[] = [
  {
    name: 'top nodes',
    arguments: '[name]',
    summary: 'show the resource usage of nodes, also as a percentage of allocatable',
    aliases: ['node', 'no'],
    flags: [...flags, ...past, memberCluster, allClusters],
    load: async () => (await import('./top.ts')).topNodes,
  },
  {
    name: 'top tasks',
    arguments: '[name]',
    summary: 'show the resource usage of tasks compared with their requests and limits',
    aliases: ['task', 'gt', 'pods', 'pod', 'po'],
    flags: [
      ...flags,
      ...past,
      allNamespaces,
      { flags: '--containers', description: 'print one line per container' },
      memberCluster,
      allClusters,
    ],
    load: async () => (await import('./top.ts')).topTasks,
  },
  {
    name: 'top jobs',
    isDefault: true,
    arguments: '[name]',
    summary: 'show the resource usage of jobs over the last hour, or since --from',
    aliases: ['job', 'gj'],
    flags: [...flags.slice(1), ...past, allNamespaces],
    load: async () => (await import('./top-history.ts')).topJobs,
  },
  {
    name: 'top traffic',
    arguments: '[name]',
    summary: 'show the request rate, errors and latency of Ingresses, routes and Services',
    flags: [
      ...flags.slice(2),
      { flags: '--from <time>', description: 'start of the time range, such as 6h or 02:00 (default: 5m)' },
      ...past.slice(1),
      allNamespaces,
    ],
    load: async () => (await import('./top-traffic.ts')).topTraffic,
  },
];
