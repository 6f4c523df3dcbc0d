/** Rows of the command table for questions to the scheduler. */
import type { CommandRow } from './command.ts';
import { filename, profile, recursive } from './command-flags.ts';
import { moveFlags } from './nodes/node-rows.ts';

export const schedulingRows: readonly CommandRow[] = [
  {
    name: 'why',
    arguments: '[task...]',
    summary: 'explain why a task is pending, and what would let it run',
    flags: [{ flags: '-o, --output <form>', description: 'json' }, profile],
    examples: `  gantry why task/huge-0-0
  gantry why job/huge                      its first pending task
  gantry why hpa/shop                      why its workload has so many tasks; job/web, of one with a scale
  gantry why reservation/night             whether its room is kept; nodepool/big: why it has so many machines
  gantry why connection web db 5432        whether network policies let web connect to db, and which rule decides`,
    load: async () => (await import('./why/why.ts')).why,
  },
  {
    name: 'plan',
    arguments: '[what...]',
    summary:
      'show where tasks would be placed, without changing anything; exits with 2 if any would stay pending',
    flags: [
      filename,
      recursive,
      { flags: '-o, --output <form>', description: 'json' },
      { flags: '-A, --all-namespaces', description: 'with resize: the jobs of all namespaces' },
      ...moveFlags,
      profile,
    ],
    examples: `  gantry plan -f web.yaml                            the tasks of a manifest
  gantry plan resize                                 which jobs request too much or too little
  gantry plan drain node/n2                          if a node were drained
  gantry plan lose topology.kubernetes.io/zone=a     if nodes were lost
  gantry plan rebalance --for pack                   which moves would gain something, and what`,
    load: async () => (await import('./plan/plan.ts')).plan,
  },
  {
    name: 'sim',
    summary: 'simulate the scheduler on the current cluster, or on a trace',
    flags: [
      { flags: '--nodes <file>', description: 'nodes, as CSV or JSON (default: those of the cluster)' },
      { flags: '--trace <file>', description: 'tasks, as CSV or JSON (default: those of the cluster)' },
      { flags: '--no-ends', description: 'tasks never end: how many fit?' },
      {
        flags: '--recording <file>',
        description: 'decide again what a scheduler recorded, and show which tasks would go elsewhere',
      },
      {
        flags: '--compaction [trials]',
        description: 'also find the smallest number of nodes that would do, in this many trials (default 11)',
      },
      {
        flags: '--policies',
        description: 'compare how machines come and go by the rules of NodePools and of other autoscalers',
      },
      {
        flags: '--load <name>',
        description:
          'for --policies and --live, made up instead of a trace: services, batch, bursts or mixed',
      },
      {
        flags: '--failures',
        description: 'with --trace or --load: machines die, and for --policies some never arrive',
      },
      { flags: '--live', description: "hand the trace to the current cluster, one of 'gantry up --sim'" },
      { flags: '--speed <n>', description: 'for --live: seconds of the trace that pass in one (default 1)' },
      {
        flags: '--hours <n>',
        description: 'for --policies and --live: of made-up load (default 6), or the last of the trace',
      },
      { flags: '--cores <n>', description: 'that made-up load uses in the mean (default 100)' },
      { flags: '--seed <n>', description: 'of made-up load; another one gives another load (default 1)' },
      { flags: '-o, --output <form>', description: 'json, csv or svg (a chart)' },
      profile,
    ],
    examples: `  gantry sim --nodes nodes.csv --trace tasks.csv
  gantry sim --compaction --profile hybrid
  gantry sim --policies --load bursts --seed 2
  gantry sim --live --trace tasks.csv --speed 60

Columns of nodes:  name,cpu,memory, and if you like pods, label:KEY, other resources
Columns of tasks:  arrival,cpu,memory, and if you like name, duration, count, priority, job, other resources
Times are in seconds, amounts as in manifests (500m, 2Gi).`,
    load: async () => (await import('./simulate/sim.ts')).sim,
  },
];
