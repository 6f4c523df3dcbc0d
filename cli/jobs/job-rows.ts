/**
 * Defines the CLI commands for jobs and workloads: scale, expose, trigger, rollout and set. Each is a row in
 * the CLI's command table.
 */
import type { CommandRow } from '../command.ts';
import { all, type CommandFlag, dryRun, selector } from '../command-flags.ts';
import { watch } from '../workflows/workflow-rows.ts';

const container: CommandFlag = {
  flags: '-c, --container <name>',
  description: 'name of the container to update (default: all containers)',
};

const parameter: CommandFlag = {
  flags: '-p, --parameter <name=value>',
  description: "value of a workflow template's parameter, with lists and objects as JSON; may be repeated",
  repeatable: true,
};

export const jobRows: readonly CommandRow[] = [
  {
    name: 'scale',
    arguments: '[type-or-name...]',
    summary: 'set the number of replicas of a job',
    flags: [
      { flags: '--replicas <count>', description: 'new number of replicas' },
      {
        flags: '--current-replicas <count>',
        description: 'scale only if the current number of replicas equals this value',
      },
    ],
    examples: '  gantry scale job web --replicas 5',
    load: async () => (await import('./scale.ts')).scale,
  },
  {
    name: 'expose',
    arguments: '[type-or-name...]',
    summary: 'expose a job, workload or service over HTTP at a host name, using an Ingress',
    flags: [
      {
        flags: '--host <name>',
        description: 'host name, such as shop.example, or a wildcard such as *.example',
      },
      { flags: '--path <path>', description: 'URL path prefix to route', default: '/' },
      {
        flags: '--port <port>',
        description: 'name or number of the port that the tasks listen on (default: their first port)',
      },
      {
        flags: '--tls <secret>',
        description:
          'Secret with the TLS certificate for the host, or "auto" to issue and renew one automatically',
      },
    ],
    examples:
      '  gantry expose job/web --host shop.example\n  gantry expose deploy/api --host shop.example --path /api --tls auto',
    load: async () => (await import('./expose.ts')).expose,
  },
  {
    name: 'trigger',
    arguments: '[type-or-name...]',
    summary: 'start a run of a cron job, cron workflow or workflow template immediately',
    flags: [
      parameter,
      watch,
      { flags: '--wait', description: 'wait until the run finishes, and exit with code 1 if it fails' },
      {
        flags: '--timeout <duration>',
        description: 'maximum time to wait; the run continues (default: no limit)',
      },
    ],
    examples: `  gantry trigger cronjob/report --wait
  gantry trigger cronworkflow/daily
  gantry trigger workflowtemplate/train -p day=2026-12-01 -p 'rates=[0.1, 0.01]' --watch`,
    load: async () => (await import('./trigger.ts')).trigger,
  },
  {
    name: 'submit',
    arguments: '[template...]',
    summary: "same as 'gantry trigger workflowtemplate/NAME'",
    flags: [parameter, watch],
    load: async () => (await import('./trigger.ts')).submit,
  },
  {
    name: 'rollout status',
    arguments: '[type-or-name...]',
    summary: 'watch the rollout of jobs or workloads until it completes, and show what blocks it',
    flags: [{ flags: '--timeout <duration>', description: 'maximum time to wait (default: no limit)' }],
    examples: '  gantry rollout status job/web --timeout 5m\n  gantry rollout status deploy/web',
    load: async () => (await import('./rollout.ts')).rolloutStatus,
  },
  {
    name: 'rollout restart',
    arguments: '[type-or-name...]',
    summary: 'restart jobs or workloads by replacing their tasks in a rolling update',
    examples: '  gantry rollout restart job/web',
    load: async () => (await import('./rollout.ts')).rolloutRestart,
  },
  {
    name: 'rollout history',
    arguments: '[type-or-name...]',
    summary:
      "list the revisions of a Kubernetes workload, as kubectl does; for a job, same as 'gantry history'",
    flags: [{ flags: '--revision <number>', description: 'show the template of this revision' }],
    examples: '  gantry rollout history deploy/web --revision 3',
    load: async () => (await import('./rollout-history.ts')).rolloutHistory,
  },
  {
    name: 'rollout undo',
    arguments: '[type-or-name...]',
    summary:
      "roll a Kubernetes workload back to a revision, as kubectl does; for a job, same as 'gantry undo'",
    flags: [
      {
        flags: '--to-revision <number>',
        description: 'revision to roll back to; see gantry rollout history',
      },
      {
        flags: '--dry-run',
        description: 'show what would change, also for volumes and backups, and change nothing',
      },
    ],
    examples: '  gantry rollout undo deploy/web\n  gantry rollout undo deploy/web --to-revision 3',
    load: async () => (await import('./rollout-history.ts')).rolloutUndo,
  },
  {
    name: 'rollout pause',
    arguments: '[type-or-name...]',
    summary: 'pause the rollout of Deployments',
    examples: '  gantry rollout pause deploy/web',
    load: async () => (await import('./rollout.ts')).rolloutPause,
  },
  {
    name: 'rollout resume',
    arguments: '[type-or-name...]',
    summary: 'resume the rollout of paused Deployments',
    examples: '  gantry rollout resume deploy/web',
    load: async () => (await import('./rollout.ts')).rolloutResume,
  },
  {
    name: 'rollout promote',
    arguments: '[type-or-name...]',
    summary: 'end the current pause of a staged release, or promote the canaries of a PerNode job',
    flags: [{ flags: '--full', description: 'skip all remaining steps and gates of a staged release' }],
    examples: '  gantry rollout promote job/web',
    load: async () => (await import('./rollout.ts')).rolloutPromote,
  },
  {
    name: 'rollout abort',
    arguments: '[type-or-name...]',
    summary: 'stop a staged release and restore the stable version',
    examples: '  gantry rollout abort job/web',
    load: async () => (await import('./rollout.ts')).rolloutAbort,
  },
  {
    name: 'set image',
    arguments: '[type-name-and-images...]',
    summary: 'set the images of containers: CONTAINER=IMAGE, or *=IMAGE for all',
    flags: [selector, all, dryRun],
    examples: '  gantry set image job/web main=registry.example/web:2',
    load: async () => (await import('./set.ts')).setImage,
  },
  {
    name: 'set env',
    arguments: '[type-name-and-variables...]',
    summary: 'set (NAME=VALUE) or remove (NAME-) environment variables of containers',
    flags: [container, selector, all, dryRun],
    examples: '  gantry set env job/web LOG_LEVEL=debug TRACE-',
    load: async () => (await import('./set.ts')).setEnv,
  },
  {
    name: 'set resources',
    arguments: '[type-or-name...]',
    summary: 'set the resource requests and limits of containers',
    flags: [
      { flags: '--requests <amounts>', description: 'resource requests, such as cpu=100m,memory=64Mi' },
      { flags: '--limits <amounts>', description: 'resource limits, such as memory=128Mi' },
      container,
      selector,
      all,
      dryRun,
    ],
    examples: '  gantry set resources job/web --requests cpu=200m --limits memory=256Mi',
    load: async () => (await import('./set.ts')).setResources,
  },
];
