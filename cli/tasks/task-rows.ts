/** The entries in the CLI's command table for logs, exec, attach, cp and port-forward. */
import type { CommandRow } from '../command.ts';
import { memberCluster, selector } from '../command-flags.ts';

export const taskRows: readonly CommandRow[] = [
  {
    name: 'logs',
    arguments: '[task-or-job...]',
    summary: 'print the logs of a task, or of all tasks of a job, a workflow or a service',
    flags: [
      { flags: '-f, --follow', description: 'stream the logs, continuing across container restarts' },
      { flags: '--tail <lines>', description: 'number of most recent lines to print' },
      { flags: '--since <duration>', description: 'print only lines newer than this, such as 5m' },
      {
        flags: '--since-time <time>',
        description: 'print only lines after this time, such as 2030-01-31T12:00:00Z',
      },
      { flags: '--grep <text>', description: 'print only lines that contain this text' },
      { flags: '--limit-bytes <count>', description: 'print at most this many bytes of each log' },
      { flags: '--timestamps', description: 'include a timestamp on each line' },
      { flags: '-c, --container <name>', description: 'container whose log to print' },
      { flags: '--all-containers', description: 'print the logs of all containers of the task' },
      {
        flags: '-p, --previous',
        description: "print the log of the container's previous run, before its last restart",
      },
      selector,
      memberCluster,
      { flags: '--step <name>', description: 'for a workflow, print only the logs of this step' },
      {
        flags: '--prefix',
        description: 'prefix each line with the task name, even if there is only one task',
      },
      { flags: '--no-prefix', description: 'do not prefix lines with the task name' },
    ],
    examples:
      '  gantry logs web-0-0 -f\n  gantry logs job/web --tail 20\n  gantry logs cronjob/report    # the latest run\n  gantry logs workflow/train-x7 --step fit',
    load: async () => (await import('./logs.ts')).logs,
  },
  {
    name: 'exec',
    arguments: '<task> [command...]',
    summary: 'run a command in a container of a running task',
    flags: [
      { flags: '-c, --container <name>', description: 'container to run in' },
      { flags: '-i, --stdin', description: 'pass standard input to the command' },
      { flags: '-t, --tty', description: 'allocate a terminal for the command' },
    ],
    examples: '  gantry exec web-0-0 -- ls -l /\n  gantry exec -it job/web -- sh',
    load: async () => (await import('./exec.ts')).exec,
  },
  {
    name: 'attach',
    arguments: '<task>',
    summary: 'attach to the input and output of a running container; it keeps running after you detach',
    flags: [
      { flags: '-c, --container <name>', description: 'container to attach to' },
      {
        flags: '-i, --stdin',
        description: 'pass standard input to the container, if its spec has stdin: true',
      },
      { flags: '-t, --tty', description: "use the container's terminal, if its spec has tty: true" },
    ],
    examples: '  gantry attach web-0-0\n  gantry attach -it job/shell',
    load: async () => (await import('./attach.ts')).attach,
  },
  {
    name: 'cp',
    arguments: '<from> <to>',
    summary: 'copy files and directories to or from a claim (pvc/NAME:PATH), or a task that has tar',
    flags: [{ flags: '-c, --container <name>', description: 'container to copy to or from' }],
    examples:
      '  gantry cp web-0-0:/etc/hosts .\n  gantry cp site web-0-0:/www\n  gantry cp pvc/results:/out .',
    load: async () => (await import('./cp.ts')).copy,
  },
  {
    name: 'port-forward',
    arguments: '<task> <ports...>',
    summary: 'forward local ports to a task or a service',
    flags: [{ flags: '--address <ip>', description: 'address to listen on', default: '127.0.0.1' }],
    examples:
      '  gantry port-forward web-0-0 8080:80\n  gantry port-forward job/web :80\n  gantry port-forward svc/web 8080:80',
    load: async () => (await import('./port-forward.ts')).portForward,
  },
];
