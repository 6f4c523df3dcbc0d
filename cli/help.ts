/** The two overviews of the commands: the everyday ones for `gantry --help`, and all for `gantry help --all`. */
import { Help } from 'commander';
import { addToGroup } from '../lib/group-by.ts';
import type { CommandRow } from './command.ts';
import type { CommandFlag } from './command-flags.ts';

type Entry = readonly [term: string, description: string];

/** Keep each description to one line, so that the overview fits in 40 lines of 80 columns. */
const everydayCommands: Record<string, Record<string, string>> = {
  'Set up a cluster': {
    up: 'start a local cluster',
    down: 'remove a local cluster',
    server: 'create a cluster with this machine as its first server',
    join: 'add this machine to a cluster',
    drain: 'move the tasks off a node',
  },
  'Deploy and run': {
    apply: 'create or update objects from manifests or Compose files',
    app: 'deploy from Git, with previews and rollbacks',
    build: 'build an image, and store it in the cluster',
    run: 'run a command as a batch job',
    trigger: 'start a run of a cron job or workflow template',
    expose: 'publish a job at a host name',
    scale: 'set the number of replicas',
    rollout: 'follow, restart, promote or abort an update',
    undo: 'revert the last change to an object',
    delete: 'delete objects',
  },
  'Inspect and troubleshoot': {
    status: "show the cluster's health",
    get: 'list objects',
    describe: 'show the details and events of an object',
    why: 'find the cause of a problem, and suggest a fix',
    logs: 'print the output of tasks',
    exec: 'run a command in a running task',
    dashboard: 'serve the web dashboard',
  },
};

const heading = `Usage: gantry COMMAND [flags]

Gantry runs services and batch jobs on a cluster of machines.
`;

export function everydayHelp(): string {
  const sections = Object.entries(everydayCommands).map(([title, commands]) =>
    formatSection(title, Object.entries(commands), 9),
  );
  const next = `Start a local cluster with a first job:  gantry up -f manifests/quickstart.yaml
More about a command:                    gantry COMMAND --help
All commands and global flags:           gantry help --all
`;
  return [heading, ...sections, next].join('\n');
}

export function fullHelp(rows: readonly CommandRow[], flags: readonly CommandFlag[]): string {
  const sections = new Map<string, Entry[]>();
  for (const { section = '', name, summary } of rows) addToGroup(sections, section, [name, summary]);
  sections.set(
    'Global flags',
    flags.map(({ flags, description }) => [flags, description]),
  );
  const width = Math.max(...[...sections.values()].flat().map(([term]) => term.length));
  return [heading, ...[...sections].map(([title, entries]) => formatSection(title, entries, width))].join(
    '\n',
  );
}

function formatSection(title: string, entries: readonly Entry[], termWidth: number): string {
  const help = new Help();
  const lines = entries.map(([term, description]) => help.formatItem(term, termWidth, description, help));
  return `${title}:\n${lines.join('\n')}\n`;
}
