/** The texts of the actions in `server/actions.ts`, by type and name: the button's label, the effect, and the equivalent command. */

export const actionTexts: Readonly<
  Record<string, Readonly<Record<string, { button: string; text: string; command: string }>>>
> = {
  job: {
    restart: {
      button: 'Restart',
      text: 'Replaces its tasks by new ones, as an update does.',
      command: 'rollout restart',
    },
    scale: { button: 'Scale', text: 'Changes how many tasks it keeps running.', command: 'scale' },
    promote: {
      button: 'Promote',
      text: 'Lets the update go on that its first tasks have tried out.',
      command: 'rollout promote',
    },
    undo: { button: 'Undo', text: 'Takes its last change back.', command: 'undo' },
    delete: {
      button: 'Delete',
      text: 'Ends its tasks and deletes it. Undo brings it back within 30 days.',
      command: 'delete',
    },
  },
  task: {
    delete: {
      button: 'Delete',
      text: 'Ends the task. If it belongs to a job, the job makes another.',
      command: 'delete',
    },
  },
  node: {
    cordon: { button: 'Cordon', text: 'No new tasks come to it; those that run stay.', command: 'cordon' },
    uncordon: { button: 'Uncordon', text: 'New tasks may come to it again.', command: 'uncordon' },
    drain: {
      button: 'Drain',
      text: 'No new tasks come to it, and those on it move to other nodes, as far as disruption budgets allow.',
      command: 'drain',
    },
  },
};
