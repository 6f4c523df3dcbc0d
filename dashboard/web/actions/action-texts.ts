/** The texts for each action in `server/actions.ts`: its button, its effect and the equivalent command. */
import { shellWord } from '../../../lib/shell-quote.ts';
import { type ActionRequest, credentialsSecretName, type GitRequest } from '../../protocol/http.ts';

export const actionTexts = {
  restart: { button: 'Restart', text: 'Replaces all tasks in a rolling update.', command: 'rollout restart' },
  scale: { button: 'Scale', text: 'Changes the number of replicas.', command: 'scale' },
  promote: {
    button: 'Promote',
    text: 'Lets the update continue. A staged release ends its current pause, but must still pass its gates.',
    command: 'rollout promote',
  },
  abort: {
    button: 'Abort',
    text: 'Stops the release and restores the stable version.',
    command: 'rollout abort',
  },
  undo: { button: 'Undo', text: 'Restores an earlier version of the object.', command: 'undo' },
  delete: { button: 'Delete', text: 'Deletes the object and the objects that it owns.', command: 'delete' },
  cordon: {
    button: 'Cordon',
    text: 'Marks the node as unschedulable. Running tasks are not affected.',
    command: 'cordon',
  },
  uncordon: { button: 'Uncordon', text: 'Marks the node as schedulable again.', command: 'uncordon' },
  drain: {
    button: 'Drain',
    text: 'Cordons the node and evicts its tasks, respecting disruption budgets. The drain continues for up to an hour, even if you close the page or uncordon the node.',
    command: 'drain',
  },
  trigger: { button: 'Run now', text: 'Starts a run now, regardless of the schedule.', command: 'trigger' },
  suspend: {
    button: 'Suspend',
    text: 'Starts no further runs. Active runs continue.',
    command: `patch --type merge -p '{"spec":{"suspend":true}}'`,
  },
  resume: {
    button: 'Resume',
    text: 'Starts runs on schedule again.',
    command: `patch --type merge -p '{"spec":{"suspend":false}}'`,
  },
  retry: {
    button: 'Retry',
    text: 'Runs the failed steps and any chosen step again, followed by the steps that depend on them.',
    command: 'retry',
  },
  stop: {
    button: 'Stop',
    text: 'Terminates the running steps, skips the others, and runs the exit handlers.',
    command: 'stop',
  },
  approve: { button: 'Approve', text: 'Lets the workflow continue.', command: 'approve' },
  reject: { button: 'Reject', text: 'Fails the step.', command: 'reject' },
  submit: { button: 'Start', text: 'Starts a workflow from this template.', command: 'trigger' },
  create: {
    button: 'Create',
    text: 'The objects must be new, and belong to one namespace.',
    command: 'app create',
  },
  sync: {
    button: 'Sync',
    text: 'Releases the newest commit now, even if it failed or was rolled back before. The release also reverts drift.',
    command: 'app sync',
  },
  rollback: {
    button: 'Roll back',
    text: 'Restores the objects of the release, and deletes those that were added since. It runs no migration, and changes no volume. An application that follows Git stays at the release until the next commit or sync.',
    command: 'app rollback',
  },
} as const;

export type ActionName = keyof typeof actionTexts;

/** What else is lost when an object of these types is deleted. The user must type its name to confirm. */
export const deletionRisks: ReadonlyMap<string, string> = new Map([
  ['namespace', 'This deletes everything in the namespace, including its volume claims.'],
  [
    'application',
    "The application's services and other objects are deleted too, except those that need more than the role edit. Its volumes stay, but its previews are deleted with their volumes.",
  ],
  ['persistentvolumeclaim', "The volume's data is deleted too, unless its reclaim policy is Retain."],
  ['persistentvolume', "The volume's data may be deleted too."],
  ['volumebackup', 'The backed-up data may be deleted too.'],
  ['volumesnapshot.snapshot.storage.k8s.io', "The snapshot's data may be deleted too."],
  ['customresourcedefinition.apiextensions.k8s.io', 'This deletes every object of the custom kind.'],
  ['node', "The node's tasks count as terminated, and its local volumes become unavailable."],
  ['nodepool', "The pool's machines are released."],
]);

export function commandOf({
  action,
  target,
  namespace,
  replicas,
  force,
  revision,
  release,
  step,
  template,
  git,
  parameters = [],
}: ActionRequest & { action: ActionName }): string {
  const { command } = actionTexts[action];
  const name = command.startsWith('app ') ? target.replace('application/', '') : target;
  const words = [
    name,
    ...(git ? gitFlags(git, name) : []),
    ...(release === undefined ? [] : [String(release)]),
    ...(replicas === undefined ? [] : ['--replicas', String(replicas)]),
    ...(force ? ['--force'] : []),
    ...(revision ? ['--to', revision] : []),
    ...(step ? [action === 'retry' ? '--from' : '--step', step] : []),
    ...(template ? ['--template', template] : []),
    ...parameters.flatMap((parameter) => [template ? '--set' : '-p', parameter]),
    ...(namespace ? ['-n', namespace] : []),
  ];
  return `gantry ${command} ${words.map(shellWord).join(' ')}`;
}

/** Names the Secret in place of the credentials, which a command line must not show. */
function gitFlags(git: GitRequest, application: string): string[] {
  const flags = {
    '--git': git.url || 'URL',
    '--ref': git.ref,
    '--path': git.paths,
    '--set': git.values,
    '--secret': (git.password ?? git.sshKey) ? credentialsSecretName(application) : git.secretName,
    '--previews': git.previews,
    '--preview-set': git.previewValues,
  };
  return Object.entries(flags).flatMap(([flag, values = []]) =>
    [values].flat().flatMap((value) => [flag, value]),
  );
}
