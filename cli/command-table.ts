/** All commands: name, arguments, flags, and the module that does the work. */
import { administrationRows } from './administration-rows.ts';
import type { CommandRow } from './command.ts';
import {
  all,
  allNamespaces,
  dryRun,
  fieldSelector,
  filename,
  ignoreNotFound,
  output,
  recursive,
  selector,
  validate,
} from './command-flags.ts';
import { jobRows } from './jobs/job-rows.ts';
import { localClusterRows, machineRows } from './local-cluster-rows.ts';
import { imageRows } from './nodes/image-rows.ts';
import { nodeRows } from './nodes/node-rows.ts';
import { tokenRows } from './nodes/token-rows.ts';
import { schedulingRows } from './scheduling-rows.ts';
import { taskRows } from './tasks/task-rows.ts';
import { topRows } from './tasks/top-rows.ts';

const readRows: readonly CommandRow[] = [
  {
    name: 'dashboard',
    summary: 'show the cluster in a browser, until Ctrl-C',
    flags: [{ flags: '--port <port>', description: 'port of this machine; 0: any free one', default: '0' }],
    load: async () => (await import('./commands/dashboard.ts')).dashboard,
  },
  {
    name: 'get',
    arguments: '[type-or-name...]',
    summary: 'list objects, or show some of them by name',
    flags: [
      {
        flags: '-o, --output <form>',
        description: 'wide, yaml, json, name, jsonpath=TEMPLATE or custom-columns=HEADER:PATH,…',
      },
      { flags: '-w, --watch', description: 'keep watching, and show every change' },
      { flags: '--watch-only', description: 'watch without listing the current objects first' },
      {
        flags: '--output-watch-events',
        description: 'with -w, add a column with the type of event: ADDED, MODIFIED or DELETED',
      },
      selector,
      fieldSelector,
      allNamespaces,
      { flags: '--show-labels', description: 'add a column with all labels' },
      { flags: '-L, --label-columns <keys>', description: 'add a column for each of these labels' },
      { flags: '--sort-by <path>', description: 'sort by a field, such as .metadata.creationTimestamp' },
      { flags: '--no-headers', description: 'print no header line' },
      {
        flags: '--chunk-size <count>',
        description: 'objects to fetch per request; 0 fetches all at once',
        default: '500',
      },
      {
        flags: '--at <moment>',
        description: 'as it was then: 5m ago, yesterday, "monday 18:04", or at a past revision',
      },
      { flags: '--show-managed-fields', description: 'include managedFields in yaml and json output' },
      ignoreNotFound,
    ],
    examples: `  gantry get jobs,tasks,nodes -o wide
  gantry get task web-0-0 -o jsonpath='{.status.phase}'
  gantry get tasks -l gantry.dev/job=web -w
  gantry get jobs --at 5m`,
    load: async () => (await import('./commands/get.ts')).get,
  },
  {
    name: 'describe',
    arguments: '[type-or-name...]',
    summary: 'show the details of objects and their events',
    flags: [selector, allNamespaces, { flags: '--no-show-events', description: 'leave out the events' }],
    load: async () => (await import('./commands/describe.ts')).describe,
  },
  {
    name: 'tree',
    arguments: '[type-or-name...]',
    summary: 'show an object and everything it owns, with what is wrong where',
    examples: '  gantry tree job/web',
    load: async () => (await import('./commands/tree.ts')).tree,
  },
  {
    name: 'history',
    arguments: '[type-or-name...]',
    summary: 'show what was changed of an object, when and by whom',
    examples: '  gantry history job/web',
    load: async () => (await import('./history/history.ts')).history,
  },
  {
    name: 'timeline',
    arguments: '[type-or-name...]',
    summary: 'show what happened between two moments: who changed what, what was moved, failed or ended',
    flags: [
      { flags: '--from <moment>', description: 'such as 30m, 02:00 or "yesterday 18:00"', default: '1h' },
      { flags: '--to <moment>', description: 'until then (default: now)' },
      { flags: '--warnings', description: 'only what went wrong' },
      { flags: '--limit <count>', description: 'no more than the last so many lines', default: '500' },
      allNamespaces,
    ],
    examples:
      '  gantry timeline --from 02:00 --to 02:30\n  gantry timeline job/web --from yesterday\n  gantry timeline node/n2 --warnings',
    load: async () => (await import('./history/timeline.ts')).timeline,
  },
  {
    name: 'usage',
    summary: 'show what queues, jobs or namespaces reserved and used over time',
    flags: [
      { flags: '--by <what>', description: 'queue, job, namespace or day', default: 'job' },
      { flags: '--from <moment>', description: 'such as 7d, monday or 2026-12-01', default: '1d' },
      { flags: '--to <moment>', description: 'until then (default: now)' },
      { flags: '--month', description: 'since the first of this month' },
      { flags: '-o, --output <format>', description: 'csv' },
      allNamespaces,
    ],
    examples: '  gantry usage --by queue --month -A\n  gantry usage --by day --from 7d -o csv',
    load: async () => (await import('./history/usage.ts')).usage,
  },
  {
    name: 'diff',
    arguments: '[type-or-name...]',
    summary: 'show what applying manifests would change, or what has changed since a past moment',
    flags: [
      filename,
      recursive,
      {
        flags: '--from <moment>',
        description: 'compare with then: 5m ago, yesterday, monday, or a past revision',
      },
      { flags: '--to <moment>', description: 'until then (default: now)' },
      allNamespaces,
    ],
    examples: '  gantry diff -f web.yaml\n  gantry diff --from monday\n  gantry diff jobs,services --from 5m',
    load: async () => (await import('./commands/diff.ts')).diff,
  },
  ...topRows,
  {
    name: 'wait',
    arguments: '[type-or-name...]',
    summary: 'wait for a condition of objects',
    flags: [
      {
        flags: '--for <what>',
        description:
          "condition=NAME[=VALUE], jsonpath='{PATH}'=VALUE, create or delete; if repeated, the first to hold ends the wait",
        repeatable: true,
      },
      { flags: '--timeout <duration>', description: 'how long to wait', default: '30s' },
      selector,
      all,
    ],
    examples: `  gantry wait job/etl --for=condition=Complete --timeout=5m
  gantry wait task/web-0-0 --for=jsonpath='{.status.phase}'=Running`,
    load: async () => (await import('./commands/wait.ts')).wait,
  },
];

const metadataFlags = [{ flags: '--overwrite', description: 'replace existing values' }, selector, all];

const writeRows: readonly CommandRow[] = [
  {
    name: 'apply',
    summary: 'create or update objects so that they match manifests',
    flags: [
      filename,
      recursive,
      { flags: '--atomic', description: 'all objects or none, in one transaction of up to 100 writes' },
      {
        flags: '--server-side',
        description: 'have the server merge them, and refuse what would change fields that others have set',
      },
      { flags: '--force-conflicts', description: 'with --server-side, take such fields over' },
      { flags: '--field-manager <name>', description: 'who sets the fields, to the server' },
      { flags: '--wait', description: 'follow the jobs until they are up to date, or over' },
      { flags: '--timeout <duration>', description: 'how long to wait (default: for ever)' },
      dryRun,
      validate,
      output,
    ],
    examples: '  gantry apply -f web.yaml --wait\n  cat web.yaml | gantry apply -f -',
    load: async () => (await import('./commands/apply.ts')).apply,
  },
  {
    name: 'create',
    summary: 'create objects from manifests',
    flags: [filename, recursive, dryRun, validate, output],
    load: async () => (await import('./commands/create.ts')).create,
  },
  {
    name: 'delete',
    arguments: '[type-or-name...]',
    summary: 'delete objects, and wait until they and their tasks are gone',
    flags: [
      filename,
      recursive,
      selector,
      fieldSelector,
      all,
      allNamespaces,
      { flags: '--no-wait', description: 'return at once, without waiting until the objects are gone' },
      { flags: '--timeout <duration>', description: 'how long to wait' },
      { flags: '--grace-period <seconds>', description: 'time a task has to stop before it is killed' },
      { flags: '--now', description: 'the same as --grace-period 1' },
      {
        flags: '--force',
        description: 'kill tasks after a second; their nodes still say when they have ended',
      },
      {
        flags: '--cascade <how>',
        description:
          'what happens to dependent objects (default: background; foreground for jobs that are waited for)',
        choices: ['background', 'foreground', 'orphan'],
      },
      ignoreNotFound,
      dryRun,
      { flags: '-o, --output <form>', description: 'name' },
    ],
    examples: '  gantry delete job web\n  gantry delete -f web.yaml\n  gantry delete jobs -l app=web',
    load: async () => (await import('./commands/delete.ts')).deleteObjects,
  },
  {
    name: 'undo',
    arguments: '[type-or-name...]',
    summary: 'take back the last change of objects, or their deletion',
    flags: [
      { flags: '--to <version>', description: 'make them as they were then, such as v3; see gantry history' },
      { flags: '--to-revision <revision>', description: 'the same' },
    ],
    examples: '  gantry undo job/web\n  gantry undo job/web --to v3',
    load: async () => (await import('./history/history.ts')).undo,
  },
  ...jobRows,
  {
    name: 'patch',
    arguments: '[type-or-name...]',
    summary: 'change fields of objects',
    flags: [
      { flags: '-p, --patch <text>', description: 'the patch, as JSON or YAML' },
      { flags: '--patch-file <file>', description: 'file with the patch' },
      {
        flags: '--type <type>',
        description:
          'merge (replaces lists), strategic or json (default: merge, but objects in lists by name)',
        choices: ['merge', 'strategic', 'json'],
      },
      { flags: '--subresource <name>', description: 'status or scale' },
      dryRun,
      output,
    ],
    load: async () => (await import('./commands/patch.ts')).patch,
  },
  {
    name: 'label',
    arguments: '[type-name-and-changes...]',
    summary: 'set labels (KEY=VALUE) or remove them (KEY-)',
    flags: metadataFlags,
    load: async () => (await import('./commands/label.ts')).label,
  },
  {
    name: 'annotate',
    arguments: '[type-name-and-changes...]',
    summary: 'set annotations (KEY=VALUE) or remove them (KEY-)',
    flags: metadataFlags,
    load: async () => (await import('./commands/label.ts')).annotate,
  },
];

const serverRows: readonly CommandRow[] = [
  {
    name: 'explain',
    arguments: '<type-and-field>',
    summary: 'show the documentation of a resource type or one of its fields',
    flags: [{ flags: '--recursive', description: 'list all fields below, without descriptions' }],
    examples: '  gantry explain job.spec.update\n  gantry explain job --recursive',
    load: async () => (await import('./commands/explain.ts')).explain,
  },
  {
    name: 'api-resources',
    summary: 'list the resource types of the server',
    flags: [
      { flags: '-o, --output <form>', description: 'wide or name' },
      { flags: '--api-group <group>', description: 'only types of this API group' },
      {
        flags: '--namespaced [bool]',
        description: 'only types that are namespaced (true) or cluster-wide (false)',
      },
      { flags: '--no-headers', description: 'print no header line' },
    ],
    load: async () => (await import('./commands/api-resources.ts')).apiResources,
  },
  {
    name: 'api-versions',
    summary: 'list the API versions of the server',
    load: async () => (await import('./commands/api-resources.ts')).apiVersions,
  },
  {
    name: 'config current-context',
    summary: 'print the current kubeconfig context',
    load: async () => (await import('./commands/config.ts')).currentContext,
  },
  {
    name: 'config get-contexts',
    summary: 'list the kubeconfig contexts',
    load: async () => (await import('./commands/config.ts')).getContexts,
  },
  {
    name: 'config use-context',
    arguments: '<name>',
    summary: 'set the current kubeconfig context',
    load: async () => (await import('./commands/config.ts')).useContext,
  },
];

const mesosRow: CommandRow = {
  name: 'mesos',
  summary: 'serve schedulers that were written for Mesos, until Ctrl-C',
  flags: [
    {
      flags: '--listen <ip:port>',
      description: 'where schedulers reach it; anywhere but on this machine, with the next three flags only',
      default: '127.0.0.1:5050',
    },
    { flags: '--tls-cert <file>', description: 'serve HTTPS with this certificate' },
    { flags: '--tls-key <file>', description: 'the key of the certificate' },
    {
      flags: '--credentials <file>',
      description: "principals and secrets that schedulers log in with, in Mesos' format",
    },
    {
      flags: '--trust-loopback',
      description: 'without credentials, also serve tasks and other users on this machine',
    },
    { flags: '--acls <file>', description: "which principals may use which roles, in Mesos' format" },
    {
      flags: '--operators <principals>',
      description: 'principals that may see all frameworks and change agents (comma-separated)',
    },
    {
      flags: '--advertise <host>',
      description: 'by which schedulers and other masters know it (default: the address it listens on)',
    },
    {
      flags: '--region <name>',
      description: 'where it is: nodes elsewhere are offered only to frameworks that are REGION_AWARE',
    },
  ],
  examples:
    '  gantry mesos\n  gantry mesos --listen 0.0.0.0:5050 --advertise master1.example.org \\\n    --tls-cert master.crt --tls-key master.key --credentials schedulers.txt',
  load: async () => (await import('./commands/mesos.ts')).mesos,
};

const programRows: readonly CommandRow[] = [
  {
    name: 'completion',
    arguments: '<shell>',
    summary: 'print a script that completes gantry commands in bash, zsh or fish',
    examples: `  source <(gantry completion bash)        in ~/.bashrc; likewise for zsh
  gantry completion fish | source         in ~/.config/fish/config.fish`,
    load: async () => (await import('./commands/completion.ts')).completion,
  },
  {
    name: 'version',
    summary: 'print the versions of the client and the server',
    flags: [
      { flags: '--client', description: 'print only the version of the client' },
      { flags: '-o, --output <form>', description: 'json or yaml' },
    ],
    load: async () => (await import('./commands/version.ts')).version,
  },
];

/** By the sections of `gantry --help`. */
const sections: Record<string, readonly CommandRow[]> = {
  'Local cluster': localClusterRows,
  'Cluster on several machines': machineRows,
  'Look at objects': readRows,
  'Change objects': writeRows,
  'Work with running tasks': taskRows,
  'Nodes and images': [...nodeRows, ...tokenRows, ...imageRows],
  Scheduling: schedulingRows,
  'Backups and access': administrationRows,
  'API and settings': [...serverRows, mesosRow, ...programRows],
};

export const commandTable: readonly CommandRow[] = Object.entries(sections).flatMap(([section, rows]) =>
  rows.map((row) => ({ ...row, section })),
);
