/**
 * The texts for each action in `server/actions.ts`, keyed by object type and then by action name: the
 * button's label, a description of the effect, and the equivalent CLI command.
 */

export const actionTexts: Readonly<
  Record<string, Readonly<Record<string, { button: string; text: string; command: string }>>>
> = {
  job: {
    restart: {
      button: 'Restart',
      text: 'Replaces all tasks of the job in a rolling update.',
      command: 'rollout restart',
    },
    scale: { button: 'Scale', text: 'Changes the number of replicas.', command: 'scale' },
    promote: {
      button: 'Promote',
      text: 'Promotes the canary, so that the update continues with the remaining tasks.',
      command: 'rollout promote',
    },
    undo: { button: 'Undo', text: 'Reverts the last change to the job.', command: 'undo' },
    delete: {
      button: 'Delete',
      text: 'Stops the tasks and deletes the job. You can undo this within 30 days.',
      command: 'delete',
    },
  },
  task: {
    delete: {
      button: 'Delete',
      text: 'Stops and deletes the task. If it belongs to a job, the job replaces it.',
      command: 'delete',
    },
  },
  node: {
    cordon: {
      button: 'Cordon',
      text: 'Marks the node as unschedulable. Running tasks are not affected.',
      command: 'cordon',
    },
    uncordon: { button: 'Uncordon', text: 'Marks the node as schedulable again.', command: 'uncordon' },
    drain: {
      button: 'Drain',
      text: 'Cordons the node and evicts its tasks, respecting disruption budgets.',
      command: 'drain',
    },
  },
};
