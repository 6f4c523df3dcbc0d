/** The commands that jobs have to themselves. */
import type { CommandRow } from '../command.ts';
import { all, type CommandFlag, dryRun, selector } from '../command-flags.ts';

const container: CommandFlag = {
  flags: '-c, --container <name>',
  description: 'only this container (default: all)',
};

export const jobRows: readonly CommandRow[] = [
  {
    name: 'scale',
    arguments: '[type-or-name...]',
    summary: 'set the number of replicas of a job',
    flags: [
      { flags: '--replicas <count>', description: 'new number of replicas' },
      { flags: '--current-replicas <count>', description: 'scale only if this is the current number' },
    ],
    examples: '  gantry scale job web --replicas 5',
    load: async () => (await import('./scale.ts')).scale,
  },
  {
    name: 'expose',
    arguments: '[type-or-name...]',
    summary: 'make a job, workload or service reachable from outside by HTTP, under the name of a host',
    flags: [
      { flags: '--host <name>', description: 'such as shop.example; *.example for all names below it' },
      { flags: '--path <path>', description: 'only what is below this path', default: '/' },
      {
        flags: '--port <port>',
        description: 'where its tasks listen: a name or a number (default: their first port)',
      },
      {
        flags: '--tls <secret>',
        description: 'Secret with the certificate of the host; auto: one that comes and is renewed by itself',
      },
    ],
    examples:
      '  gantry expose job/web --host shop.example\n  gantry expose deploy/api --host shop.example --path /api --tls auto',
    load: async () => (await import('./expose.ts')).expose,
  },
  {
    name: 'trigger',
    arguments: '[type-or-name...]',
    summary: 'start a job of a cron job now',
    examples: '  gantry trigger cronjob/report',
    load: async () => (await import('./trigger.ts')).trigger,
  },
  {
    name: 'rollout status',
    arguments: '[type-or-name...]',
    summary: 'follow jobs or workloads until they are up to date, or over; says what holds them up',
    flags: [{ flags: '--timeout <duration>', description: 'how long to wait (default: for ever)' }],
    examples: '  gantry rollout status job/web --timeout 5m\n  gantry rollout status deploy/web',
    load: async () => (await import('./rollout.ts')).rolloutStatus,
  },
  {
    name: 'rollout restart',
    arguments: '[type-or-name...]',
    summary: 'replace the tasks of jobs or workloads by new ones, as an update would',
    examples: '  gantry rollout restart job/web',
    load: async () => (await import('./rollout.ts')).rolloutRestart,
  },
  {
    name: 'rollout history',
    arguments: '[type-or-name...]',
    summary: 'list the versions of a Deployment, StatefulSet or DaemonSet, or the changes of a job',
    flags: [{ flags: '--revision <number>', description: 'show the template of this version' }],
    examples: '  gantry rollout history deploy/web --revision 3',
    load: async () => (await import('./rollout-history.ts')).rolloutHistory,
  },
  {
    name: 'rollout undo',
    arguments: '[type-or-name...]',
    summary: 'go back to the version before, or to another one',
    flags: [{ flags: '--to-revision <number>', description: 'which version; see gantry rollout history' }],
    examples: '  gantry rollout undo deploy/web\n  gantry rollout undo deploy/web --to-revision 3',
    load: async () => (await import('./rollout-history.ts')).rolloutUndo,
  },
  {
    name: 'rollout pause',
    arguments: '[type-or-name...]',
    summary: 'let changes of Deployments wait',
    examples: '  gantry rollout pause deploy/web',
    load: async () => (await import('./rollout.ts')).rolloutPause,
  },
  {
    name: 'rollout resume',
    arguments: '[type-or-name...]',
    summary: 'let the changes of paused Deployments begin',
    examples: '  gantry rollout resume deploy/web',
    load: async () => (await import('./rollout.ts')).rolloutResume,
  },
  {
    name: 'rollout promote',
    arguments: '[type-or-name...]',
    summary: 'let updates go on that have only changed their canaries so far',
    examples: '  gantry rollout promote job/web',
    load: async () => (await import('./rollout.ts')).rolloutPromote,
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
    summary: 'set variables of containers (NAME=VALUE) or remove them (NAME-)',
    flags: [container, selector, all, dryRun],
    examples: '  gantry set env job/web LOG_LEVEL=debug TRACE-',
    load: async () => (await import('./set.ts')).setEnv,
  },
  {
    name: 'set resources',
    arguments: '[type-or-name...]',
    summary: 'set what containers request, and what they may use at most',
    flags: [
      { flags: '--requests <amounts>', description: 'such as cpu=100m,memory=64Mi' },
      { flags: '--limits <amounts>', description: 'such as memory=128Mi' },
      container,
      selector,
      all,
      dryRun,
    ],
    examples: '  gantry set resources job/web --requests cpu=200m --limits memory=256Mi',
    load: async () => (await import('./set.ts')).setResources,
  },
];
