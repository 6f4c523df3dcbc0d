/**
 * The core of `gantry apply`, which creates missing objects and updates existing ones. By default, an update
 * uses a three-way merge patch. Server-side apply is used instead if the user requests it or the object
 * requires it.
 */
import { type Job, type Resource, Workflow, WorkflowTemplate } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type AnyObject, type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client, Write, WriteParameters } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { isUnchanged, wouldBeUnchanged } from '../objects/unchanged.ts';
import type { DesiredObject } from './manifest-objects.ts';
import {
  deletePreviousRun,
  isRefusedAsImmutable,
  looksChanged,
  needsRetry,
  previewNewRun,
  previousRun,
  type RerunWait,
  validateNewRun,
} from './rerun.ts';
import { omitAutoscaledReplicas, type ReleaseScope, withAutoscaledReplicas } from './scaled-replicas.ts';
import { withOwnableKeys, withRemovedKeys } from './secret-keys.ts';
import {
  applyWrite,
  clientSideManager,
  needsServer,
  type ServerSide,
  serverSideFallback,
  takeOver,
} from './server-side-apply.ts';
import { storedDefinition, templatesUsedBy } from './template-names.ts';
import {
  lastAppliedAnnotation,
  lastAppliedOf,
  threeWayMergePatch,
  withLastApplied,
} from './three-way-merge.ts';

/**
 * The field manager name for client-side apply. It is the name that kubectl uses, so that the API server
 * treats both tools as one manager.
 */
export const applyManager = clientSideManager;
const maxTries = 5;

export interface Applied {
  /** `replaced` means that a Batch job was deleted and created again (rerun.ts). */
  verb: 'created' | 'configured' | 'unchanged' | 'replaced';
  /** The live object before the apply. */
  before?: AnyObject;
  object: AnyObject;
  warning?: string;
  /** What the API server lacked to validate the object in a dry run. `warning` explains it. */
  unvalidatedFor?: 'kind' | 'namespace' | 'template';
}

/** The planned action for one object. If `write` is unset, the object needs no change. */
interface Step extends Applied {
  write?: Extract<Write, { verb: 'create' | 'patch' }>;
  /**
   * Set when the object moves from client-side to server-side apply. It names the field manager that takes
   * ownership of the fields that client-side apply had set.
   */
  successor?: string;
}

export interface ApplySettings {
  parameters: WriteParameters;
  /** Client-side dry run: report the actions without sending any write. */
  clientDryRun: boolean;
  /** If set, use server-side apply for all objects, not only for those that require it. */
  serverSide?: ServerSide;
  /** If unset, replacing a job that is still running fails. */
  rerunWait?: RerunWait;
  /** The release of an application to which the objects belong. */
  release?: ReleaseScope | undefined;
}

/**
 * Applies the objects atomically. Retries if another client created, changed or deleted one of them
 * concurrently.
 */
export async function applyTogether(
  client: Client,
  group: readonly DesiredObject[],
  settings: ApplySettings,
): Promise<Applied[]> {
  for (let attempt = 1; ; attempt++) {
    try {
      const steps: Step[] = [];
      for (const wanted of group) steps.push(await decideStep(client, wanted, settings));
      await requireStoredTemplates(client, steps);
      return await executeOrRerun(client, { group, steps }, settings);
    } catch (error) {
      if (attempt === maxTries || !hasReason(error, 'Conflict', 'AlreadyExists')) throw error;
    }
  }
}

/** The API server knows best which changes need a new run, so the update is tried first. */
async function executeOrRerun(
  client: Client,
  { group, steps }: { group: readonly DesiredObject[]; steps: Step[] },
  settings: ApplySettings,
): Promise<Applied[]> {
  const { clientDryRun, parameters } = settings;
  const reruns = group.flatMap((wanted, at): Rerun[] => {
    const old = previousRun(wanted, steps[at]?.before);
    return old ? [{ wanted, old }] : [];
  });
  let due = reruns.find(({ wanted, old }) => needsRetry(old) || (clientDryRun && looksChanged(wanted, old)));
  if (!due) {
    try {
      return clientDryRun ? steps : await executeSteps(client, steps, parameters);
    } catch (error) {
      due = reruns.find(({ old }) => isRefusedAsImmutable(error, old));
      if (!due) throw error;
    }
  }
  if (group.length > 1)
    throw new UsageError(
      `job/${due.old.metadata.name} must be deleted and created again, which one transaction cannot do; omit --atomic`,
    );
  return [{ verb: 'replaced', before: due.old as AnyObject, object: await rerun(client, due, settings) }];
}

interface Rerun {
  wanted: DesiredObject;
  old: Job;
}

async function rerun(client: Client, { wanted, old }: Rerun, settings: ApplySettings): Promise<AnyObject> {
  const { clientDryRun, parameters, rerunWait } = settings;
  if (clientDryRun) return wanted.object;
  await validateNewRun(client, wanted, parameters);
  if (parameters.dryRun) return previewNewRun(client, wanted, parameters);
  await deletePreviousRun(client, old, rerunWait);
  const step = await decideStep(client, wanted, settings);
  if (step.before) throw new ApiError('AlreadyExists', 'another client has replaced the job');
  return (await executeSteps(client, [step], parameters))[0]!.object;
}

/**
 * Refuses a transaction that writes a WorkflowTemplate and creates a Workflow from it. The API server checks
 * each object separately, so the Workflow would run the old template.
 */
async function requireStoredTemplates(client: Client, steps: readonly Step[]): Promise<void> {
  const isWritten = ({ write }: Step, { kind, group }: Resource<KubeObject>): boolean =>
    write?.resource.kind === kind && write.resource.group === group;
  const templates = steps.filter((step) => isWritten(step, WorkflowTemplate));
  if (templates.length === 0) return;
  const keys = new Set(templates.map(({ object }) => keyOf(object)));
  for (const { object } of steps.filter((step) => isWritten(step, Workflow) && !step.before)) {
    const { namespace, name } = object.metadata;
    const reached = await templatesUsedBy(object.spec ?? {}, (one) =>
      storedDefinition(client, { namespace, name: one }),
    );
    const used = [...reached.keys()].find((one) => keys.has(`${namespace}/${one}`));
    if (used !== undefined)
      throw new UsageError(
        `Workflow "${name}" cannot be created in the same transaction that writes its WorkflowTemplate "${used}"; apply the template first, or omit --atomic`,
      );
  }
}

async function decideStep(
  client: Client,
  wanted: DesiredObject,
  { serverSide: asked, release }: ApplySettings,
): Promise<Step> {
  const { resource, object } = wanted;
  if (!object.metadata.name)
    throw new UsageError('apply requires metadata.name; use `gantry create` for objects with generateName');
  const modified = withLastApplied(object);
  const live = await client.get(resource, object.metadata).catch(undefinedIfNotFound);
  if (asked || needsServer(modified, live)) {
    const how = asked ?? serverSideFallback;
    const scaled = release?.isRollback
      ? await withAutoscaledReplicas(client, wanted, release.objects)
      : wanted;
    const write = applyWrite({ ...wanted, object: withOwnableKeys(scaled.object, live, how) }, how);
    if (live === undefined) return { verb: 'created', object, write };
    return { verb: 'configured', before: live, object: live, write, successor: how.fieldManager };
  }
  if (live === undefined)
    return { verb: 'created', object: modified, write: { verb: 'create', resource, draft: modified } };
  const merge = withRemovedKeys(threeWayMergePatch(lastAppliedOf(live), modified, live), object, live);
  const { body, ...spared } = await omitAutoscaledReplicas(client, wanted, { live, body: merge, release });
  if (Object.keys(body).length === 0) return { verb: 'unchanged', before: live, object: live, ...spared };
  const known = live.metadata.annotations?.[lastAppliedAnnotation] !== undefined;
  return {
    verb: 'configured',
    before: live,
    object: live,
    write: { verb: 'patch', resource, key: object.metadata, patch: { type: 'merge', body } },
    ...(known
      ? spared
      : {
          warning:
            "was not created with 'gantry apply', so fields that are missing from the manifest are kept; from now on, removing a field from the manifest deletes it from the object",
        }),
  };
}

async function executeSteps(
  client: Client,
  steps: readonly Step[],
  parameters: WriteParameters,
): Promise<Applied[]> {
  if (!parameters.dryRun) {
    for (const { write, before, successor } of steps)
      if (write && before && successor)
        await takeOver(client, write.resource, { live: before, fieldManager: successor });
  }
  const writes = steps.flatMap(({ write }) => write ?? []);
  const answers = (await send(client, writes, parameters)).values();
  return steps.map((step) => {
    if (!step.write) return step;
    const object = answers.next().value as AnyObject;
    const { before, write } = step;
    const isNoOp = parameters.dryRun ? wouldBeUnchanged : isUnchanged;
    const isSame = before && write.verb === 'patch' && isNoOp(before, object, write.patch);
    return { ...step, object, verb: isSame ? 'unchanged' : step.verb };
  });
}

async function send(
  client: Client,
  writes: readonly NonNullable<Step['write']>[],
  parameters: WriteParameters,
): Promise<KubeObject[]> {
  const [write] = writes;
  if (!write) return [];
  if (writes.length > 1) return client.transact(writes, parameters);
  if (write.verb === 'create') return [await client.create(write.resource, write.draft, parameters)];
  return [await client.patch(write.resource, write.key, write.patch, parameters)];
}
