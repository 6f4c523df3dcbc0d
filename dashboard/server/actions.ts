/**
 * What the dashboard's buttons do: the commands of this program, with their own checks and words, as the user who opened the
 * dashboard.
 */
import { type KindNames, names } from '../../api/kinds/names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { CommandContext, CommandFunction } from '../../cli/command.ts';
import { deleteObjects } from '../../cli/commands/delete.ts';
import { undo } from '../../cli/history/history.ts';
import { rolloutPromote, rolloutRestart } from '../../cli/jobs/rollout.ts';
import { scale } from '../../cli/jobs/scale.ts';
import { cordon, uncordon } from '../../cli/nodes/cordon.ts';
import { drain } from '../../cli/nodes/drain.ts';
import { exitCodes, failureText } from '../../cli/output/failure.ts';
import type { ActionRequest } from '../../cluster/options.ts';

interface Action {
  kind: Pick<KindNames, 'group' | 'plural'>;
  verb: string;
  subresource?: string;
  /** Absent: it has a page of its own. */
  run?: (
    context: CommandContext,
    target: string,
    choices: Pick<ActionRequest, 'replicas' | 'force'>,
  ) => Promise<number>;
}

const plain =
  (command: CommandFunction): NonNullable<Action['run']> =>
  (context, target) =>
    command(context, [target], {} as never);

const actions: Readonly<Record<string, Readonly<Record<string, Action>>>> = {
  job: {
    restart: { kind: names.Job, verb: 'patch', run: plain(rolloutRestart) },
    scale: {
      kind: names.Job,
      verb: 'patch',
      subresource: 'scale',
      run: (context, target, { replicas }) => scale(context, [target], { replicas: String(replicas) }),
    },
    promote: { kind: names.Job, verb: 'patch', run: plain(rolloutPromote) },
    undo: { kind: names.Job, verb: 'update', run: plain(undo) },
    delete: {
      kind: names.Job,
      verb: 'delete',
      run: (context, target) => deleteObjects(context, [target], { wait: false }),
    },
  },
  task: {
    shell: { kind: names.Task, verb: 'create', subresource: 'exec' },
    delete: {
      kind: names.Task,
      verb: 'delete',
      run: (context, target) => deleteObjects(context, [target], { wait: false }),
    },
  },
  node: {
    cordon: { kind: names.Node, verb: 'patch', run: plain(cordon) },
    uncordon: { kind: names.Node, verb: 'patch', run: plain(uncordon) },
    drain: {
      kind: names.Node,
      verb: 'patch',
      run: (context, target, { force }) => drain(context, [target], force ? { force } : {}),
    },
  },
};

/** Those that the user may do to it, as the API server says. */
export async function allowedActions(
  context: CommandContext,
  { target, namespace }: { target: string; namespace: string | undefined },
): Promise<string[]> {
  const { client } = await context.session();
  const [type = '', name = ''] = target.split('/');
  const allowed = Object.entries(actionsOf(type)).map(async ([action, { kind, verb, subresource }]) => {
    const attributes = {
      verb,
      group: kind.group,
      resource: kind.plural,
      name,
      ...(subresource === undefined ? {} : { subresource }),
      ...(namespace === undefined ? {} : { namespace }),
    };
    const review = (await client.raw('/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', {
      method: 'POST',
      body: {
        apiVersion: 'authorization.k8s.io/v1',
        kind: 'SelfSubjectAccessReview',
        spec: { resourceAttributes: attributes },
      },
    })) as { status: { allowed: boolean } };
    return review.status.allowed ? [action] : [];
  });
  return (await Promise.all(allowed)).flat();
}

/** Resolves with the command's exit code; `tell` gets what it prints. */
export async function runAction(
  context: CommandContext,
  { action, target, namespace, ...choices }: ActionRequest,
  { tell, signal }: { tell: (text: string) => void; signal: AbortSignal },
): Promise<number> {
  const [type = '', name = '', ...rest] = target.split('/');
  const { run } = actionsOf(type)[action] ?? {};
  if (!run || name === '' || rest.length > 0)
    throw new ApiError(
      'BadRequest',
      `there is no action ${JSON.stringify(action)} for ${JSON.stringify(target)}`,
    );
  const session = await context.session();
  const io = { out: tell, err: tell, isTerminal: false, colours: false };
  const own: CommandContext = {
    ...context,
    io,
    signal,
    session: async () => ({ ...session, namespace: namespace ?? session.namespace }),
  };
  try {
    return await run(own, target, choices);
  } catch (error) {
    tell(`error: ${failureText(error)}\n`);
    return exitCodes.failed;
  }
}

function actionsOf(type: string): Readonly<Record<string, Action>> {
  return Object.hasOwn(actions, type) ? actions[type]! : {};
}
