/**
 * The actions behind the dashboard's buttons: the permission that each needs, and the operation that it
 * calls.
 */
import { type KindNames, names } from '../../api/kinds/names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { undoChange, undoMessage } from '../../operations/history/undo.ts';
import { promoteJob, promotionMessage, restartWorkload } from '../../operations/jobs/rollout.ts';
import { scaleObject } from '../../operations/jobs/scale.ts';
import { cordonMessage, setUnschedulable } from '../../operations/nodes/cordon.ts';
import { type DrainEvent, drainNode } from '../../operations/nodes/drain.ts';
import { drainEventMessages, drainedMessage } from '../../operations/nodes/drain-messages.ts';
import type { ClusterAccess } from '../../operations/objects/cluster-access.ts';
import { deleteObject } from '../../operations/objects/delete.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import { type ActionRequest, invalid } from './read-action.ts';

/** Callbacks that receive an action's progress and warning lines, for display in the browser. */
export interface ActionObserver {
  onProgress: (line: string) => void;
  onWarning: (line: string) => void;
}

export interface ActionContext extends ClusterAccess, ActionObserver {
  clock: Clock;
  /** Aborts when the dashboard server shuts down, but not when the user's browser disconnects. */
  signal: AbortSignal;
}

interface Action {
  kind: Pick<KindNames, 'group' | 'plural'>;
  verb: string;
  subresource?: string;
  /**
   * Performs the action and returns a success message. Unset for an action that opens a separate page
   * instead.
   */
  run?: (context: ActionContext, object: Located, request: ActionRequest) => Promise<string>;
}

/**
 * The timeout for a drain started from the dashboard. A drain continues after the browser disconnects, so
 * without a timeout a disruption budget could block it forever.
 */
export const drainTimeoutMs = 3_600_000;

/**
 * The available actions, keyed by object type (`job`) and then by action name (`restart`). The button labels
 * are in `web/action-texts.ts`.
 */
export const actions: Readonly<Record<string, Readonly<Record<string, Action>>>> = {
  job: {
    restart: { kind: names.Job, verb: 'patch', run: restart },
    scale: { kind: names.Job, verb: 'patch', subresource: 'scale', run: scale },
    promote: {
      kind: names.Job,
      verb: 'patch',
      run: async ({ client }, { key }) => promotionMessage(await promoteJob(client, key)),
    },
    undo: {
      kind: names.Job,
      verb: 'update',
      run: async ({ client }, job) => undoMessage(job, await undoChange(client, job)),
    },
    delete: { kind: names.Job, verb: 'delete', run: remove },
  },
  task: {
    shell: { kind: names.Task, verb: 'create', subresource: 'exec' },
    delete: { kind: names.Task, verb: 'delete', run: remove },
  },
  node: {
    cordon: {
      kind: names.Node,
      verb: 'patch',
      run: async ({ client }, { key }) => cordonMessage(await setUnschedulable(client, key.name, true)),
    },
    uncordon: {
      kind: names.Node,
      verb: 'patch',
      run: async ({ client }, { key }) => cordonMessage(await setUnschedulable(client, key.name, false)),
    },
    drain: { kind: names.Node, verb: 'patch', run: drain },
  },
};

async function restart(
  { client, clock }: ActionContext,
  job: Located,
  { target }: ActionRequest,
): Promise<string> {
  await restartWorkload(client, job, clock.now());
  return `${target} restarted`;
}

async function scale(
  { client }: ActionContext,
  job: Located,
  { target, replicas }: ActionRequest,
): Promise<string> {
  if (replicas === undefined) throw invalid('replicas', 'must be a non-negative integer');
  await scaleObject(client, job, { replicas });
  return `${target} scaled`;
}

async function remove(
  { client }: ActionContext,
  object: Located,
  { target }: ActionRequest,
): Promise<string> {
  await deleteObject(client, object);
  return `${target} deleted`;
}

async function drain(context: ActionContext, { key }: Located, { force }: ActionRequest): Promise<string> {
  const onEvent = (event: DrainEvent): void => {
    const { lines, isWarning } = drainEventMessages(event);
    for (const line of lines) (isWarning ? context.onWarning : context.onProgress)(line);
  };
  const request = { node: key.name, force, timeoutMs: drainTimeoutMs };
  return drainedMessage(await drainNode({ ...context, onEvent }, request));
}

/** Returns the names of the actions that the user has permission to perform on the target object. */
export async function allowedActions(
  client: Client,
  { target, namespace }: { target: string; namespace: string | undefined },
): Promise<string[]> {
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

/**
 * Performs the requested action and returns a success message. Throws ApiError if the action is unknown or
 * fails.
 */
export async function runAction(context: ActionContext, request: ActionRequest): Promise<string> {
  const { action, target, namespace = context.namespace } = request;
  const [type = ''] = target.split('/');
  const { run } = actionsOf(type)[action] ?? {};
  if (!run)
    throw new ApiError(
      'BadRequest',
      `there is no action ${JSON.stringify(action)} for ${JSON.stringify(target)}`,
    );
  const [object] = await namedObjects([target], { ...context, namespace });
  return run(context, object!, request);
}

function actionsOf(type: string): Readonly<Record<string, Action>> {
  return Object.hasOwn(actions, type) ? actions[type]! : {};
}
