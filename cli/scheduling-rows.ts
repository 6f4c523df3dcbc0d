/**
 * Defines the arguments, flags and help text of the commands `gantry why`, `gantry plan` and `gantry sim`.
 */
import type { CommandRow } from './command.ts';
import { allClusters, filename, memberCluster, profile, recursive } from './command-flags.ts';
import { projectFlags } from './compose/compose-rows.ts';
import { moveFlags } from './nodes/node-rows.ts';

export const schedulingRows: readonly CommandRow[] = [
  {
    name: 'why',
    arguments: '[type-or-name...]',
    summary: 'find out why an object does not work and what would help, or list all problems',
    flags: [
      { flags: '-o, --output <format>', description: 'output format: json' },
      profile,
      memberCluster,
      allClusters,
    ],
    examples: `  gantry why                               list what is wrong in the cluster; -n limits it to a namespace
  gantry why job/web                       show why it crashes, is pending or is not ready
  gantry why task/web-0-0                  for a healthy task, show how its node scored
  gantry why workflow/etl                  show what it waits for, and when it should finish
  gantry why ingress/shop                  follow a 503 through the Service to the task or volume
  gantry why hpa/shop                      explain the replica count; for an autoscaled job, use job/web
  gantry why reservation/night             show whether its capacity is reserved; use nodepool/big to explain a pool's size
  gantry why connection web db 5432        test whether web can connect to db, and show which network policy decides`,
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
      ...projectFlags,
      { flags: '-o, --output <format>', description: 'output format: json' },
      {
        flags: '-A, --all-namespaces',
        description: "with 'gantry plan resize', include jobs in all namespaces",
      },
      {
        flags: '--node-time <duration>',
        description:
          "with 'gantry plan maintenance', the time that one node takes (default: the mean of the latest round, or 5m)",
      },
      ...moveFlags,
      profile,
    ],
    examples: `  gantry plan -f web.yaml                            where the tasks of a manifest would run
  gantry plan resize                                 which jobs request too much or too little
  gantry plan drain node/n2                          what would happen if a node were drained
  gantry plan lose topology.kubernetes.io/zone=a     what would happen if these nodes were lost
  gantry plan maintenance -f patch.yaml              the order and duration of a NodeMaintenance
  gantry plan rebalance --for pack                   which task moves would free up nodes`,
    load: async () => (await import('./plan/plan.ts')).plan,
  },
  {
    name: 'sim',
    summary: 'simulate the scheduler on the current cluster, or on a trace file of tasks',
    flags: [
      {
        flags: '--nodes <file>',
        description: "CSV or JSON file with the nodes (default: the cluster's nodes)",
      },
      {
        flags: '--trace <file>',
        description:
          "CSV or JSON file with the tasks to simulate; the required columns are arrival, cpu and memory (default: the cluster's tasks)",
      },
      {
        flags: '--no-ends',
        description:
          'ignore task durations, so that simulated tasks never finish; shows how many tasks fit at once',
      },
      {
        flags: '--recording <file>',
        description:
          'replay a recording of scheduler decisions, and show the tasks that the scheduler would now place differently',
      },
      {
        flags: '--compaction [trials]',
        description:
          'also estimate the minimum number of nodes that can hold the tasks; removes nodes in a different random order in each trial (default 11 trials) and reports the 90th percentile',
      },
      {
        flags: '--policies',
        description:
          "simulate a workload under Gantry's cluster autoscaler and under models of other autoscalers (Cluster Autoscaler, Karpenter, Netflix Fenzo), and compare their machine hours and task waiting times",
      },
      {
        flags: '--load <name>',
        description:
          'with --policies or --live, use a synthetic workload instead of a --trace file: services, batch, bursts or mixed',
      },
      {
        flags: '--failures',
        description:
          'simulate machine failures during a --trace or --load run; in an autoscaler comparison (--policies), also simulate newly provisioned machines that never join the cluster',
      },
      {
        flags: '--live',
        description:
          "run the --trace or --load workload on the current cluster, which must have simulated nodes from 'gantry up --sim'",
      },
      {
        flags: '--speed <n>',
        description:
          'with --live, the replay speed, in seconds of the trace per second of real time (default 1)',
      },
      {
        flags: '--hours <n>',
        description:
          'hours of workload to simulate with --policies or --live; a synthetic workload lasts <n> hours (default 6); a --trace file is cut to its last <n> hours',
      },
      {
        flags: '--cores <n>',
        description: 'total CPU cores that the synthetic workload (see --load) uses on average (default 100)',
      },
      { flags: '--seed <n>', description: 'random seed for the synthetic load (default 1)' },
      { flags: '-o, --output <format>', description: 'output format: json, csv or svg (a chart)' },
      profile,
    ],
    examples: `  gantry sim --nodes nodes.csv --trace tasks.csv
  gantry sim --compaction --profile hybrid
  gantry sim --policies --load bursts --seed 2
  gantry sim --live --trace tasks.csv --speed 60

Columns of nodes:  name,cpu,memory, and optionally pods, label:KEY, other resources
Columns of tasks:  arrival,cpu,memory, and optionally name, duration, count, priority, job, other resources
Times are in seconds, and quantities are written as in manifests (500m, 2Gi).`,
    load: async () => (await import('./simulate/sim.ts')).sim,
  },
];
