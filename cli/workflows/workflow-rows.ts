/** The entries in the CLI's command table for workflows. */
import type { CommandRow } from '../command.ts';
import type { CommandFlag } from '../command-flags.ts';

export const watch: CommandFlag = {
  flags: '-w, --watch',
  description: 'show the steps until the workflow finishes; exit with 0 if it completes and 1 if it fails',
};

const decisionFlags: readonly CommandFlag[] = [
  { flags: '--step <name>', description: 'approval step to decide (default: the only one that is waiting)' },
  { flags: '--comment <text>', description: 'comment to record with the decision' },
];

export const workflowRows: readonly CommandRow[] = [
  {
    name: 'retry',
    arguments: '[workflow...]',
    summary: 'resume a finished workflow: run its failed steps again, and keep the successful ones',
    flags: [
      { flags: '--from <step>', description: 'also run this step again, and all steps that depend on it' },
      watch,
    ],
    examples: '  gantry retry workflow/train-x7\n  gantry retry workflow/train-x7 --from features',
    load: async () => (await import('./commands.ts')).retry,
  },
  {
    name: 'approve',
    arguments: '[workflow...]',
    summary: 'approve a step of a workflow, so that the workflow continues',
    flags: decisionFlags,
    examples: '  gantry approve workflow/train-x7 --comment "accuracy is fine"',
    load: async () => (await import('./commands.ts')).approve,
  },
  {
    name: 'reject',
    arguments: '[workflow...]',
    summary: 'reject a step of a workflow that waits for approval, so that the step fails',
    flags: decisionFlags,
    examples: '  gantry reject workflow/train-x7 --step review',
    load: async () => (await import('./commands.ts')).reject,
  },
  {
    name: 'stop',
    arguments: '[workflow...]',
    summary: 'stop a workflow: terminate its running steps, skip the others, and run its exit handlers',
    examples: '  gantry stop workflow/train-x7',
    load: async () => (await import('./commands.ts')).stop,
  },
  {
    name: 'backfill',
    arguments: '[cron-workflow...]',
    summary: 'run a cron workflow for past scheduled times, in the background',
    flags: [
      {
        flags: '--from <time>',
        description: "first date, in the schedule's time zone, or a time such as 2026-11-01T06:00:00Z",
      },
      { flags: '--to <time>', description: 'last date or time, inclusive' },
      {
        flags: '--parallel <count>',
        description: 'maximum number of workflows to run at once',
        default: '1',
      },
      { flags: '--rerun', description: 'also run the times that have already had a run' },
      { flags: '--dry-run', description: 'list the scheduled times, and start nothing' },
    ],
    examples: '  gantry backfill cronworkflow/daily --from 2026-11-01 --to 2026-11-30 --parallel 4',
    load: async () => (await import('./backfill.ts')).backfill,
  },
];
