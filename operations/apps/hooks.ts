/** Runs the hooks of Argo CD, and those of Helm that Helm does not run itself. */
import { applicationAnnotation } from '../../api/kinds/applications/application-names.ts';
import { memberKey, memberOf } from '../../api/kinds/applications/application-state.ts';
import {
  type HookStage,
  hasDeletePolicy,
  helmStagesOf,
  helmWeightOf,
  hookStagesOf,
  isArgoHook,
  isHelmHook,
  runsInRelease,
  waveOf,
} from '../../api/kinds/applications/sync-annotations.ts';
import { isCustomKind, traitsOf } from '../../api/kinds/names.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type Condition, isConditionTrue } from '../../api/meta/conditions.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { isHook } from '../../controllers/applications/remove-objects.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import type { AppliedObject } from '../apply/decide-rollback.ts';
import type { DesiredObject } from '../apply/manifest-objects.ts';
import { waitForObject } from '../objects/object-wait.ts';
import { shownName } from '../objects/resource-names.ts';
import { followTogether } from '../progress/follow-together.ts';
import { type AppAccess, changeStatus } from './app-access.ts';
import { isRun } from './plan/object-roles.ts';
import { applyInOrder } from './plan/write-objects.ts';

/**
 * Annotation on the hooks of an application, set by the deployer of an Application. The release and stage for which the
 * hook ran, so that a restarted deployer does not run it again.
 */
const ranForAnnotation = 'gantry.dev/hook-of-release';

/** How that annotation names the stages, in the order in which they run. */
const stageMarks = {
  PreSync: 'pre',
  Sync: 'sync',
  PostSync: 'post',
  SyncFail: 'fail',
  PreDelete: 'pre-delete',
  PostDelete: 'post-delete',
} as const satisfies Record<HookStage, string>;

export interface StageRequest {
  stage: HookStage;
  /** Unset for the deletion of the application. */
  release?: number;
  timeoutMs: number;
}

/** Gives each hook with a `generateName` a name that is the same in every release, so that a run replaces the last one. */
export function withHookNames(wanted: readonly DesiredObject[]): DesiredObject[] {
  const counts = new Map<string, number>();
  return wanted.map((one) => {
    const { kind, metadata } = one.object;
    if (metadata.name || !metadata.generateName || !isHook(one.object)) return one;
    const owner = metadata.annotations?.[applicationAnnotation];
    const identity = JSON.stringify([owner, kind, metadata.generateName, hookStagesOf(one.object)]);
    counts.set(identity, (counts.get(identity) ?? 0) + 1);
    const name = `${metadata.generateName.slice(0, 58)}${sha256Hex(`${identity}${counts.get(identity)}`, 5)}`;
    return { ...one, object: { ...one.object, metadata: { ...metadata, name } } };
  });
}

/** Divides objects into their sync waves, lowest first. Each wave keeps the order of `wanted`. */
export function inWaves(wanted: readonly DesiredObject[]): DesiredObject[][] {
  const numbers = [...new Set(wanted.map(({ object }) => waveOf(object)))].sort(
    (left, right) => left - right,
  );
  return numbers.map((number) => wanted.filter(({ object }) => waveOf(object) === number));
}

/** Runs the Helm hooks of a stage one after the other, by weight and then by name. Throws ApiError if one fails. */
export async function runHooks(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  { stage, ...request }: Omit<StageRequest, 'stage'> & { stage: 'pre' | 'post' },
): Promise<void> {
  await runHelmHooks(access, wanted, { ...request, stage: stage === 'pre' ? 'PreSync' : 'PostSync' });
}

async function runHelmHooks(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  request: StageRequest,
): Promise<void> {
  const hooks = wanted
    .filter(({ object }) => helmStagesOf(object).includes(request.stage))
    .toSorted(
      ({ object: left }, { object: right }) =>
        helmWeightOf(left) - helmWeightOf(right) ||
        Number(isRun({ object: left })) - Number(isRun({ object: right })) ||
        Number(left.metadata.name > right.metadata.name) - Number(left.metadata.name < right.metadata.name),
    );
  for (const hook of hooks) {
    const applied = await startHook(access, hook, request);
    if (isRun(hook)) await waitForHooks(access, applied, request.timeoutMs);
  }
}

/**
 * Runs the hooks of a stage other than `Sync`: Helm's, and then Argo CD's wave by wave. Throws ApiError if one fails.
 * A failed hook stays until the next release, so that its logs can be read.
 */
export async function runStage(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  request: StageRequest,
): Promise<void> {
  const hooks = wanted.filter(({ object }) => hookStagesOf(object).includes(request.stage));
  await runHelmHooks(
    access,
    hooks.filter(({ object }) => isHelmHook(object)),
    request,
  );
  for (const wave of inWaves(hooks.filter(({ object }) => isArgoHook(object)))) {
    const applied: AppliedObject[] = [];
    for (const hook of wave) applied.push(...(await startHook(access, hook, request)));
    await waitForHooks(access, applied, request.timeoutMs);
  }
}

/**
 * Runs the hooks for the deletion of an application, and throws ApiError if one fails. Calling it again repeats only
 * those that failed. The PostDelete hooks are deleted once all have succeeded, because nothing else would delete them.
 */
export async function runDeletionHooks(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  stage: 'PreDelete' | 'PostDelete',
  timeoutMs: number,
): Promise<void> {
  await runStage(access, wanted, { stage, timeoutMs });
  if (stage === 'PostDelete')
    await deleteHooks(
      access,
      wanted.filter(({ object }) => hookStagesOf(object).includes(stage)),
    );
}

/** Writes a hook, in place of its earlier run. Returns nothing if the release is past this stage already. */
export async function startHook(
  access: AppAccess,
  hook: DesiredObject,
  { stage, release, timeoutMs }: StageRequest,
): Promise<AppliedObject[]> {
  const { client, clock, signal } = access;
  const { resource, object } = hook;
  const marks = Object.values(stageMarks).map((mark) => `${release ?? 0}/${mark}`);
  const run = `${release ?? 0}/${stageMarks[stage]}`;
  const live = (await client.get(resource, object.metadata).catch(undefinedIfNotFound)) as
    | AnyObject
    | undefined;
  const ranFor = live?.metadata.annotations?.[ranForAnnotation] ?? '';
  if (marks.indexOf(ranFor) > marks.indexOf(run)) return [];
  const isWork = isRun(hook) || (isArgoHook(object) && isCustomKind(object));
  if (live && isWork && (ranFor !== run || (release === undefined && hasFailed(live)))) {
    if (runsOnce(object) && !hasFailed(live))
      return [{ verb: 'unchanged', before: live, object: live, resource }];
    await client
      .delete(resource, object.metadata, { propagationPolicy: 'Background' })
      .catch(undefinedIfNotFound);
    await waitForObject(client, { resource, key: object.metadata }, (found) => !found, {
      clock,
      signal,
      timeoutMs,
    });
  }
  const annotations = { ...object.metadata.annotations, [ranForAnnotation]: run };
  return applyInOrder(
    access,
    [{ ...hook, object: { ...object, metadata: { ...object.metadata, annotations } } }],
    timeoutMs,
  );
}

/** Argo CD does not repeat a named hook if no policy deletes its successful run. */
function runsOnce(hook: AnyObject): boolean {
  const isDeleted = hasDeletePolicy(hook, 'BeforeHookCreation') || hasDeletePolicy(hook, 'HookSucceeded');
  return hasDeletePolicy(hook, 'HookFailed') && !isDeleted && !hook.metadata.generateName;
}

function hasFailed({ status }: AnyObject): boolean {
  return (
    status?.['phase'] === 'Failed' ||
    isConditionTrue(status?.['conditions'] as Condition[] | undefined, 'Failed')
  );
}

/** Returns whether the object is a hook that ends with a phase, as a Pod does, and that followTogether skips. */
export function isPodHook({ object }: Pick<AppliedObject, 'object'>): boolean {
  return (
    isHook(object) &&
    isRun({ object }) &&
    traitsOf(object).template !== undefined &&
    !traitsOf(object).workload
  );
}

export async function waitForHooks(
  access: AppAccess,
  applied: readonly AppliedObject[],
  timeoutMs: number,
): Promise<void> {
  const { client, clock, signal, onProgress } = access;
  await followTogether(access, applied, { timeoutMs, onUpdate: onProgress });
  const hasEnded = (pod: AnyObject | undefined): boolean =>
    !pod || ['Succeeded', 'Failed'].includes(String(pod.status?.['phase']));
  for (const { resource, object } of applied.filter(isPodHook)) {
    const waitingFor = `the hook ${shownName(resource, object.metadata.name)}`;
    const target = { resource, key: object.metadata };
    const pod = await waitForObject(client, target, hasEnded, { clock, signal, timeoutMs, waitingFor });
    if (pod?.status?.['phase'] !== 'Succeeded')
      throw new ApiError('Conflict', `${waitingFor} failed; see its logs`);
  }
}

/** Returns the hooks whose policy deletes them, now that their release has succeeded or failed. */
async function finishedHooks(
  { client }: AppAccess,
  wanted: readonly DesiredObject[],
  outcome: 'Succeeded' | 'Failed',
): Promise<DesiredObject[]> {
  const finished: DesiredObject[] = [];
  for (const hook of wanted) {
    const { resource, object } = hook;
    const isForFailure = hookStagesOf(object).includes('SyncFail');
    if (!(runsInRelease(object) || isForFailure) || traitsOf(object).holds === 'data') continue;
    const live = (await client.get(resource, object.metadata).catch(undefinedIfNotFound)) as
      | AnyObject
      | undefined;
    if (!live || !isHook(live)) continue;
    const isDue = hasFailed(live)
      ? hasDeletePolicy(object, 'HookFailed')
      : hasDeletePolicy(object, 'HookSucceeded') && (outcome === 'Succeeded' || isForFailure);
    if (isDue) finished.push(hook);
  }
  return finished;
}

/**
 * Leaves the deletion of finished hooks to plan/finish-pruning.ts. Call this before the outcome is recorded: deleting them
 * then would run them again after a crash, and afterwards nothing would remember them.
 */
export async function markFinishedHooks(
  ...[access, ...rest]: Parameters<typeof finishedHooks>
): Promise<void> {
  const keys = new Set(
    (await finishedHooks(access, ...rest)).map(({ object }) => memberKey(memberOf(object))),
  );
  if (keys.size === 0) return;
  await changeStatus(access, ({ objects = [] }) => {
    for (const member of objects) if (keys.has(memberKey(member))) member.prunePending = true;
  });
}

/** Deletes the hooks that ask for it at once, for a release that nothing continues after a crash. */
export async function deleteFinishedHooks(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  outcome: 'Succeeded' | 'Failed' = 'Succeeded',
): Promise<void> {
  await deleteHooks(access, await finishedHooks(access, wanted, outcome));
}

async function deleteHooks({ client }: AppAccess, hooks: readonly DesiredObject[]): Promise<void> {
  for (const { resource, object } of hooks.filter((hook) => traitsOf(hook.object).holds !== 'data'))
    await client
      .delete(resource, object.metadata, { propagationPolicy: 'Background' })
      .catch(undefinedIfNotFound);
}
