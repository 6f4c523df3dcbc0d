/**
 * The table of all commands: each row has a name, arguments, flags and the module that implements the
 * command.
 */
import { administrationRows } from './administration-rows.ts';
import { appRows } from './apps/app-rows.ts';
import type { CommandRow } from './command.ts';
import {
  all,
  allClusters,
  allNamespaces,
  dryRun,
  fieldSelector,
  filename,
  ignoreNotFound,
  memberCluster,
  output,
  recursive,
  selector,
  validate,
} from './command-flags.ts';
import { composeFlags, convertRow } from './compose/compose-rows.ts';
import { memberRows } from './fleet/member-rows.ts';
import { imageRows } from './images/image-rows.ts';
import { jobRows } from './jobs/job-rows.ts';
import { localClusterRows, machineRows } from './local-cluster-rows.ts';
import { lockRow } from './lock/lock-row.ts';
import { nodeRows } from './nodes/node-rows.ts';
import { tokenRows } from './nodes/token-rows.ts';
import { runRow } from './run/run-row.ts';
import { schedulingRows } from './scheduling-rows.ts';
import { taskRows } from './tasks/task-rows.ts';
import { topRows } from './tasks/top-rows.ts';
import { volumeBackupRows } from './volumes/backup-rows.ts';
import { moveRows } from './volumes/move-rows.ts';
import { snapshotRows } from './volumes/snapshot-rows.ts';
import { storageRows } from './volumes/storage-rows.ts';
import { workflowRows } from './workflows/workflow-rows.ts';

const readRows: readonly CommandRow[] = [
  {
    name: 'dashboard',
    summary: 'serve the web dashboard until interrupted',
    flags: [
      { flags: '--port <port>', description: 'local port to listen on; 0 picks a free port', default: '0' },
    ],
    load: async () => (await import('./commands/dashboard.ts')).dashboard,
  },
  {
    name: 'get',
    arguments: '[type-or-name...]',
    summary: 'display one or many objects',
    flags: [
      {
        flags: '-o, --output <format>',
        description:
          'output format: wide, yaml, json, name, jsonpath=TEMPLATE or custom-columns=HEADER:PATH,…',
      },
      { flags: '-w, --watch', description: 'after listing the objects, watch for changes' },
      { flags: '--watch-only', description: 'watch without listing the current objects first' },
      {
        flags: '--output-watch-events',
        description: 'with -w, add a column with the type of event: ADDED, MODIFIED or DELETED',
      },
      selector,
      fieldSelector,
      allNamespaces,
      memberCluster,
      allClusters,
      { flags: '--show-labels', description: 'add a column with all labels' },
      { flags: '-L, --label-columns <keys>', description: 'add a column for each of these labels' },
      { flags: '--sort-by <path>', description: 'sort by a field, such as .metadata.creationTimestamp' },
      { flags: '--no-headers', description: 'do not print headers' },
      {
        flags: '--chunk-size <count>',
        description: 'objects to fetch per request; 0 fetches all at once',
        default: '500',
      },
      {
        flags: '--at <time>',
        description: 'show the state at a past time (5m, yesterday, "monday 18:04") or revision',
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
    flags: [selector, allNamespaces, { flags: '--no-show-events', description: 'do not show events' }],
    load: async () => (await import('./commands/describe.ts')).describe,
  },
  {
    name: 'tree',
    arguments: '[type-or-name...]',
    summary: 'show an object and its dependents as a tree, and point out their problems',
    examples: '  gantry tree job/web',
    load: async () => (await import('./commands/tree.ts')).tree,
  },
  {
    name: 'history',
    arguments: '[type-or-name...]',
    summary: 'show the change history of an object: what changed, when and by whom',
    examples: '  gantry history job/web',
    load: async () => (await import('./history/history.ts')).history,
  },
  {
    name: 'timeline',
    arguments: '[type-or-name...]',
    summary:
      'show what happened in the cluster in a time range: object changes, and task rescheduling, failures and terminations',
    flags: [
      {
        flags: '--from <time>',
        description: 'start of the time range, such as 30m, 02:00 or "yesterday 18:00"',
        default: '1h',
      },
      { flags: '--to <time>', description: 'end of the time range (default: now)' },
      { flags: '--warnings', description: 'show only warnings' },
      {
        flags: '--limit <count>',
        description: 'maximum number of entries to show, keeping the most recent',
        default: '500',
      },
      allNamespaces,
    ],
    examples:
      '  gantry timeline --from 02:00 --to 02:30\n  gantry timeline job/web --from yesterday\n  gantry timeline node/n2 --warnings',
    load: async () => (await import('./history/timeline.ts')).timeline,
  },
  {
    name: 'usage',
    summary: 'show the resources that jobs, users or queues reserved and used, and how past jobs ended',
    flags: [
      {
        flags: '--by <what>',
        description: 'group by job, task, user, queue, namespace or day',
        default: 'job',
      },
      {
        flags: '--from <time>',
        description: 'start of the time range, such as 7d, monday or 2026-12-01',
        default: '1d',
      },
      { flags: '--to <time>', description: 'end of the time range (default: now)' },
      {
        flags: '--prices <list>',
        description:
          'add the cost of the reserved core-hours, GiB-hours and GPU-hours, as in cpu=0.03,memory=0.004,gpu=2',
      },
      {
        flags: '--details',
        description:
          'add the user, queue, state, elapsed time, exit code and peak memory of each job or task',
      },
      { flags: '--terminations', description: 'count the tasks that terminated, by cause, instead' },
      { flags: '--month', description: 'start the time range on the first day of the current month' },
      { flags: '-o, --output <format>', description: 'output format: csv' },
      allNamespaces,
    ],
    examples:
      '  gantry usage --details --from 7d\n  gantry usage --by queue --month -A\n  gantry usage --by day --from 7d -o csv',
    load: async () => (await import('./history/usage.ts')).usage,
  },
  {
    name: 'diff',
    arguments: '[type-or-name...]',
    summary:
      'show what applying manifests would change in the cluster, or how its objects have changed since a given time',
    flags: [
      filename,
      recursive,
      ...composeFlags,
      {
        flags: '--from <time>',
        description:
          "point to compare from: a past time (5m, yesterday, monday), or a revision listed by 'gantry history'",
      },
      { flags: '--to <time>', description: 'time or revision to compare to (default: now)' },
      allNamespaces,
    ],
    examples: '  gantry diff -f web.yaml\n  gantry diff --from monday\n  gantry diff jobs,services --from 5m',
    load: async () => (await import('./commands/diff.ts')).diff,
  },
  ...topRows,
  {
    name: 'wait',
    arguments: '[type-or-name...]',
    summary: 'wait for a condition on one or many objects',
    flags: [
      {
        flags: '--for <what>',
        description:
          "what to wait for: condition=NAME[=VALUE], jsonpath='{PATH}'=VALUE, create or delete; if repeated, wait until any one is met",
        repeatable: true,
      },
      { flags: '--timeout <duration>', description: 'maximum time to wait', default: '30s' },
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
  runRow,
  lockRow,
  {
    name: 'apply',
    summary: 'create or update objects from manifests or Compose files',
    flags: [
      filename,
      recursive,
      ...composeFlags,
      {
        flags: '--prune',
        description:
          'delete the objects of the application that the files no longer have, except for volumes',
      },
      {
        flags: '--atomic',
        description:
          'apply all objects or none, in one transaction of up to 100 writes; with --wait, roll back if a workload fails',
      },
      {
        flags: '--no-rollback',
        description: 'with --atomic --wait, keep a failed release',
      },
      {
        flags: '--server-side',
        description: 'use server-side apply, which rejects changes to fields owned by other managers',
      },
      { flags: '--force-conflicts', description: 'with --server-side, take ownership of conflicting fields' },
      { flags: '--field-manager <name>', description: 'name of the manager used to track field ownership' },
      { flags: '--wait', description: 'wait until the workloads have rolled out or finished' },
      { flags: '--timeout <duration>', description: 'maximum time to wait (default: no limit)' },
      dryRun,
      validate,
      output,
    ],
    examples:
      '  gantry apply -f web.yaml --wait\n  gantry apply -f compose.yaml --wait\n  cat web.yaml | gantry apply -f -',
    load: async () => (await import('./commands/apply.ts')).apply,
  },
  {
    name: 'create',
    summary: 'create objects from manifests',
    flags: [filename, recursive, ...composeFlags, dryRun, validate, output],
    load: async () => (await import('./commands/create.ts')).create,
  },
  convertRow,
  {
    name: 'delete',
    arguments: '[type-or-name...]',
    summary: 'delete objects and wait until they and their tasks are removed',
    flags: [
      filename,
      recursive,
      ...composeFlags,
      selector,
      fieldSelector,
      all,
      allNamespaces,
      {
        flags: '--no-wait',
        description: 'return immediately, without waiting for the objects to be removed',
      },
      { flags: '--timeout <duration>', description: 'maximum time to wait' },
      {
        flags: '--grace-period <seconds>',
        description: 'seconds that a task has to terminate gracefully before it is killed',
      },
      {
        flags: '--index <indexes>',
        description: 'cancel only these tasks of a job array, such as 3 or 0-9, and keep the job',
      },
      { flags: '--now', description: 'same as --grace-period 1' },
      {
        flags: '--force',
        description:
          'kill tasks after one second; unlike in Kubernetes, a task object is removed only after its node confirms that the task has terminated',
      },
      {
        flags: '--cascade <how>',
        description:
          'deletion policy for dependent objects (default: background, or foreground when waiting for a job to be deleted)',
        choices: ['background', 'foreground', 'orphan'],
      },
      ignoreNotFound,
      dryRun,
      { flags: '-o, --output <format>', description: 'output format: name' },
    ],
    examples: '  gantry delete job web\n  gantry delete -f web.yaml\n  gantry delete jobs -l app=web',
    load: async () => (await import('./commands/delete.ts')).deleteObjects,
  },
  {
    name: 'undo',
    arguments: '[type-or-name...]',
    summary: 'revert the last change to objects of any kind, or restore deleted objects',
    flags: [
      { flags: '--to <version>', description: 'version to revert to, such as v3; see gantry history' },
      { flags: '--to-revision <revision>', description: 'same as --to' },
      {
        flags: '--dry-run',
        description: 'show what would change, also for volumes and backups, and change nothing',
      },
    ],
    examples: '  gantry undo job/web\n  gantry undo job/web --to v3',
    load: async () => (await import('./history/history.ts')).undo,
  },
  ...jobRows,
  {
    name: 'patch',
    arguments: '[type-or-name...]',
    summary: 'update fields of objects with a patch',
    flags: [
      { flags: '-p, --patch <text>', description: 'the patch, as JSON or YAML' },
      { flags: '--patch-file <file>', description: 'file that contains the patch' },
      {
        flags: '--type <type>',
        description:
          'patch type: strategic (merges list items by name), merge (replaces whole lists) or json; defaults to strategic, or to merge for resources that do not support strategic patches',
        choices: ['merge', 'strategic', 'json'],
      },
      { flags: '--subresource <name>', description: 'subresource to patch: status, scale or resize' },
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
    flags: [{ flags: '--recursive', description: 'list all nested fields, without descriptions' }],
    examples: '  gantry explain job.spec.update\n  gantry explain job --recursive',
    load: async () => (await import('./commands/explain.ts')).explain,
  },
  {
    name: 'api-resources',
    summary: 'list the resource types of the server',
    flags: [
      { flags: '-o, --output <format>', description: 'output format: wide or name' },
      { flags: '--api-group <group>', description: 'list only resource types in this API group' },
      {
        flags: '--namespaced [bool]',
        description: 'list only namespaced (true) or cluster-scoped (false) resource types',
      },
      { flags: '--no-headers', description: 'do not print headers' },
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
  summary: 'serve the Mesos API for Mesos frameworks until interrupted',
  flags: [
    {
      flags: '--listen <ip:port>',
      description:
        'address to listen on; a non-loopback address requires --tls-cert, --tls-key and --credentials',
      default: '127.0.0.1:5050',
    },
    { flags: '--tls-cert <file>', description: 'serve HTTPS with this certificate' },
    { flags: '--tls-key <file>', description: 'private key for --tls-cert' },
    {
      flags: '--credentials <file>',
      description: 'file with the principals and secrets that frameworks authenticate with, in Mesos format',
    },
    {
      flags: '--trust-loopback',
      description:
        'accept unauthenticated requests from every user and task on this machine; by default, a master without --credentials serves only root and the OS user who started it',
    },
    {
      flags: '--acls <file>',
      description: 'file with ACLs that specify which principals may use which roles, in Mesos format',
    },
    {
      flags: '--operators <principals>',
      description:
        'Mesos principals (users) that may see all frameworks and make changes to Mesos agents (comma-separated)',
    },
    {
      flags: '--advertise <host>',
      description:
        'host name at which Mesos frameworks and other Mesos masters reach this master (default: the listen address)',
    },
    {
      flags: '--region <name>',
      description:
        'region of this Mesos master; nodes in other regions are offered only to frameworks with the REGION_AWARE capability',
    },
  ],
  examples:
    '  gantry mesos\n  gantry mesos --listen 0.0.0.0:5050 --advertise master1.example.org \\\n    --tls-cert master.crt --tls-key master.key --credentials schedulers.txt',
  load: async () => (await import('./commands/mesos.ts')).mesos,
};

const programRows: readonly CommandRow[] = [
  {
    name: 'help',
    arguments: '[command...]',
    summary: 'list the everyday commands, or show the help of one command',
    flags: [{ flags: '--all', description: 'list all commands and the global flags' }],
    load: async () => (await import('./commands/help.ts')).help(commandTable),
  },
  {
    name: 'completion',
    arguments: '<shell>',
    summary: 'print the shell completion script for bash, zsh or fish',
    examples: `  source <(gantry completion bash)        in ~/.bashrc; likewise for zsh
  gantry completion fish | source         in ~/.config/fish/config.fish`,
    load: async () => (await import('./commands/completion.ts')).completion,
  },
  {
    name: 'version',
    summary: 'print the versions of the client and the server',
    flags: [
      { flags: '--client', description: 'print only the client version' },
      { flags: '-o, --output <format>', description: 'output format: json or yaml' },
    ],
    load: async () => (await import('./commands/version.ts')).version,
  },
];

/** The commands, grouped by their section in `gantry help --all`. */
const sections: Record<string, readonly CommandRow[]> = {
  'Local cluster': localClusterRows,
  'Multi-machine cluster': machineRows,
  'Several clusters': memberRows,
  'Inspect objects': readRows,
  'Change objects': writeRows,
  Applications: appRows,
  'Work with running tasks': taskRows,
  Workflows: workflowRows,
  'Nodes and images': [...nodeRows, ...tokenRows, ...imageRows],
  Volumes: [...snapshotRows, ...volumeBackupRows, ...moveRows, ...storageRows],
  Scheduling: schedulingRows,
  'Backups and access': administrationRows,
  'API and settings': [...serverRows, mesosRow, ...programRows],
};

export const commandTable: readonly CommandRow[] = Object.entries(sections).flatMap(([section, rows]) =>
  rows.map((row) => ({ ...row, section })),
);
