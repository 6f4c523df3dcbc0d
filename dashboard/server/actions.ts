/** The actions behind the dashboard's buttons: the permission that each needs, and the operation that it calls. */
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

/** Receives lines for the page while an action runs. */
export interface ActionObserver {
  onProgress: (line: string) => void;
  onWarning: (line: string) => void;
}

export interface ActionContext extends ClusterAccess, ActionObserver {
  clock: Clock;
  /** Aborts when the server shuts down, not when the viewer disconnects. */
  signal: AbortSignal;
}

interface Action {
  kind: Pick<KindNames, 'group' | 'plural'>;
  verb: string;
  subresource?: string;
  /** Returns the line that reports success. Absent for an action that has its own page. */
  run?: (context: ActionContext, object: Located, request: ActionRequest) => Promise<string>;
}

/** A drain continues without its viewer, so one that a disruption budget blocks has to end by itself. */
export const drainTimeoutMs = 3_600_000;

/** By type and name. `web/action-texts.ts` has the label of each button. */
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

/** The actions that the API server authorizes the user to take on the target. */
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

/** Returns the line that reports success. Throws ApiError. */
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
