/**
 * The actions behind the dashboard's buttons: the permission that each needs, and the operation that it
 * calls.
 */

import { type KindNames, kindsWith, names } from '../../api/kinds/names.ts';
import { Ingress, WorkflowTemplate } from '../../api/kinds/resources.ts';
import type { Traits } from '../../api/kinds/traits.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { loginUrl } from '../../operations/apps/login-url.ts';
import { undoChange, undoMessage } from '../../operations/history/undo.ts';
import {
  abortRelease,
  promoteWorkload,
  promotionMessage,
  restartWorkload,
} from '../../operations/jobs/rollout.ts';
import { scaleObject } from '../../operations/jobs/scale.ts';
import { triggerRun } from '../../operations/jobs/trigger.ts';
import { cordonMessage, setUnschedulable } from '../../operations/nodes/cordon.ts';
import { type DrainEvent, drainNode } from '../../operations/nodes/drain.ts';
import { drainEventMessages, drainedMessage } from '../../operations/nodes/drain-messages.ts';
import type { ClusterAccess } from '../../operations/objects/cluster-access.ts';
import { deleteObject } from '../../operations/objects/delete.ts';
import type { Located } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import {
  decideApproval,
  retryWorkflow,
  stopWorkflow,
  type WorkflowKey,
} from '../../operations/workflows/actions.ts';
import { submitWorkflow } from '../../operations/workflows/submit.ts';
import type { ActionRequest } from '../protocol/http.ts';
import { qualified } from '../protocol/kinds.ts';
import { create, rollBack, sync } from './application-actions.ts';
import type { DeployerSetup } from './create-from-git.ts';
import type { KindCatalog } from './kind-catalog.ts';
import { invalid } from './request-fields.ts';

/** Callbacks that receive an action's progress and warning lines, for display in the browser. */
export interface ActionObserver {
  onProgress: (line: string) => void;
  onWarning: (line: string) => void;
}

export interface ActionContext extends ClusterAccess, ActionObserver, DeployerSetup {
  kinds: KindCatalog;
  clock: Clock;
  /** Aborts when the dashboard server shuts down, but not when the user's browser disconnects. */
  signal: AbortSignal;
}

interface Action {
  /** The permission that the action needs on its target, or on the kind that it `creates`. */
  verb: string;
  creates?: KindNames;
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

type Actions = Readonly<Record<string, Action>>;

const ofEveryKind: Actions = {
  edit: { verb: 'update' },
  undo: {
    verb: 'update',
    run: async ({ client }, object, { revision }) =>
      undoMessage(object, await undoChange(client, object, { toRevision: revision })),
  },
  delete: { verb: 'delete', run: remove },
};
const restartable: Actions = { restart: { verb: 'patch', run: restart } };
const scalable: Actions = { ...restartable, scale: { verb: 'patch', subresource: 'scale', run: scale } };
const releasable: Actions = {
  ...scalable,
  promote: {
    verb: 'patch',
    run: async ({ client }, object) => promotionMessage(object, await promoteWorkload(client, object)),
  },
  abort: { verb: 'patch', run: abort },
};

/**
 * The available actions, keyed by object type (`job`, or `*` for all) and then by action name (`restart`). The
 * button labels are in `web/actions/action-texts.ts`.
 */
export const actions: Readonly<Record<string, Actions>> = {
  '*': ofEveryKind,
  ...Object.fromEntries(
    kindsWith(({ workload, schedule }) => workload?.rollout || schedule).map((kind) => [
      qualified(kind.singular, kind.group),
      actionsFor(kind.traits),
    ]),
  ),
  job: releasable,
  'deployment.apps': releasable,
  application: {
    create: { verb: 'create', creates: names.Application, run: create },
    sync: { verb: 'patch', run: sync },
    rollback: { verb: 'patch', run: rollBack },
  },
  'ingress.networking.k8s.io': {
    open: {
      verb: 'get',
      run: async ({ client }, { key }) => loginUrl(client, await client.get(Ingress, key)),
    },
  },
  workflow: {
    retry: { verb: 'create', subresource: 'retry', run: retry },
    stop: { verb: 'create', subresource: 'stop', run: stop },
    approve: approval('Approved'),
    reject: approval('Rejected'),
  },
  workflowtemplate: { submit: { verb: 'create', creates: names.Workflow, run: submit } },
  task: { shell: { verb: 'create', subresource: 'exec' } },
  node: {
    cordon: {
      verb: 'patch',
      run: async ({ client }, { key }) => cordonMessage(await setUnschedulable(client, key.name, true)),
    },
    uncordon: {
      verb: 'patch',
      run: async ({ client }, { key }) => cordonMessage(await setUnschedulable(client, key.name, false)),
    },
    drain: { verb: 'patch', run: drain },
  },
};

/** Returns the actions of a schedule, or of a workload that has rollouts. */
function actionsFor(traits: Traits): Actions {
  if (traits.schedule) return scheduleActions(names[traits.schedule.starts]);
  return traits.workload?.type === 'PerNode' ? restartable : scalable;
}

function scheduleActions(creates: KindNames): Actions {
  const suspension = (suspend: boolean): Action => ({
    verb: 'patch',
    async run({ client }, { resource, key }, { target }) {
      await client.patch(
        resource,
        key,
        { type: 'merge', body: { spec: { suspend } } },
        { fieldManager: 'gantry' },
      );
      return `${target} ${suspend ? 'suspended' : 'resumed'}`;
    },
  });
  const run: Action['run'] = async ({ client, clock }, cron) => {
    const { metadata } = await triggerRun(client, { ...cron, nowMs: clock.now() });
    return `${shownName(creates, metadata.name)} created`;
  };
  return { trigger: { verb: 'create', creates, run }, suspend: suspension(true), resume: suspension(false) };
}

function approval(decision: 'Approved' | 'Rejected'): Action {
  const run: Action['run'] = async (context, { key }, { step }) =>
    `step ${await decideApproval(context, key as WorkflowKey, { decision, step })} ${decision.toLowerCase()}`;
  return { verb: 'create', subresource: 'approval', run };
}

async function retry(
  { client }: ActionContext,
  { key }: Located,
  { target, step }: ActionRequest,
): Promise<string> {
  await retryWorkflow(client, key as WorkflowKey, step);
  return `${target} retried`;
}

async function stop({ client }: ActionContext, { key }: Located, { target }: ActionRequest): Promise<string> {
  await stopWorkflow(client, key as WorkflowKey);
  return `${target} is stopping`;
}

/** Starts a workflow from a template. The page parses the workflow's name out of the returned message. */
async function submit(
  { client }: ActionContext,
  { key }: Located,
  { parameters = [] }: ActionRequest,
): Promise<string> {
  const { metadata } = await submitWorkflow(client, await client.get(WorkflowTemplate, key), parameters);
  return `workflow/${metadata.name} created`;
}

async function restart(
  { client, clock }: ActionContext,
  job: Located,
  { target }: ActionRequest,
): Promise<string> {
  await restartWorkload(client, job, clock.now());
  return `${target} restarted`;
}

async function abort(
  { client }: ActionContext,
  workload: Located,
  { target }: ActionRequest,
): Promise<string> {
  await abortRelease(client, workload);
  return `${target} is rolling back`;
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
  { client, kinds }: Pick<ActionContext, 'client' | 'kinds'>,
  { target, namespace }: { target: string; namespace: string | undefined },
): Promise<string[]> {
  const [type = '', name = ''] = target.split('/');
  const resource = await kinds.resourceOf(type).catch(undefinedIfNotFound);
  if (!resource) return [];
  // Cache the access reviews, because several actions need the same permission.
  const reviews = new Map<string, Promise<boolean>>();
  const allowed = Object.entries(actionsOf(type)).map(async ([action, { creates, verb, subresource }]) => {
    if (!resource.verbs.includes(verb)) return [];
    const kind = creates ?? resource;
    const attributes = {
      verb,
      group: kind.group,
      resource: kind.plural,
      ...(creates ? {} : { name }),
      ...(subresource === undefined ? {} : { subresource }),
      ...(namespace === undefined ? {} : { namespace }),
    };
    const key = JSON.stringify(attributes);
    if (!reviews.has(key)) reviews.set(key, isAllowed(client, attributes));
    return (await reviews.get(key)) ? [action] : [];
  });
  return (await Promise.all(allowed)).flat();
}

async function isAllowed(client: ActionContext['client'], resourceAttributes: object): Promise<boolean> {
  const review = (await client.raw('/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', {
    method: 'POST',
    body: {
      apiVersion: 'authorization.k8s.io/v1',
      kind: 'SelfSubjectAccessReview',
      spec: { resourceAttributes },
    },
  })) as { status: { allowed: boolean } };
  return review.status.allowed;
}

/**
 * Performs the requested action and returns a success message. Throws ApiError if the action is unknown or
 * fails.
 */
export async function runAction(context: ActionContext, request: ActionRequest): Promise<string> {
  const { action, target, namespace = context.namespace } = request;
  const [type = '', name = ''] = target.split('/');
  const { run } = actionsOf(type)[action] ?? {};
  if (!run)
    throw new ApiError(
      'BadRequest',
      `there is no action ${JSON.stringify(action)} for ${JSON.stringify(target)}`,
    );
  try {
    return await run(context, await context.kinds.locate({ type, namespace, name }), request);
  } catch (error) {
    throw error instanceof UsageError ? new ApiError('BadRequest', error.message, {}, error) : error;
  }
}

function actionsOf(type: string): Actions {
  return { ...(Object.hasOwn(actions, type) ? actions[type] : {}), ...ofEveryKind };
}
