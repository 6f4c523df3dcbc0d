/** Prepares the hooks of a chart for Helm, so that they delete no data and an interrupted release repeats none. */
import { hookAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { entriesOf } from '../../../api/kinds/applications/sync-annotations.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import { undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { waitForObject } from '../../objects/object-wait.ts';
import { followProgress } from '../../progress/follow.ts';
import type { AppAccess } from '../app-access.ts';
import { isRun } from '../plan/object-roles.ts';
import type { HelmHook, HelmRelease } from './helm-records.ts';

export type Operation = 'install' | 'upgrade' | 'rollback' | 'delete';

export const deletePolicyAnnotation = 'helm.sh/hook-delete-policy';

export const hookEvents = (object: AnyObject): string[] =>
  entriesOf(object, hookAnnotation).map((event) => event.toLowerCase());

export const isChartHook = (object: AnyObject): boolean => hookEvents(object).length > 0;

export const runsOn = (object: AnyObject, operation: Operation): boolean =>
  hookEvents(object).some((event) => event.endsWith(`-${operation}`));

export function withAnnotations(object: AnyObject, added: Record<string, string>): AnyObject {
  const annotations = { ...object.metadata.annotations, ...added };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

/** Returns the hook without the events, or nothing if it has no other. */
export function withoutEvents(object: AnyObject, isDropped: (event: string) => boolean): AnyObject[] {
  const left = hookEvents(object).filter((event) => !isDropped(event));
  return left.length === 0 ? [] : [withAnnotations(object, { [hookAnnotation]: left.join() })];
}

export const recordOfHook = ({ hooks }: HelmRelease, { kind, metadata }: AnyObject): HelmHook | undefined =>
  hooks?.find((hook) => hook.kind === kind && hook.name === metadata.name);

async function locate({ discovery, namespace }: AppAccess, { apiVersion, kind, metadata }: AnyObject) {
  const resource = await discovery.ofKind(apiVersion, kind).catch(undefinedIfNotFound);
  const key = {
    name: metadata.name,
    ...(resource?.namespaced && { namespace: metadata.namespace || namespace }),
  };
  return resource && { resource, key };
}

/**
 * Returns the hooks to give to Helm for an operation. Helm deletes a hook before it creates it, unless the hook has
 * another policy, so a claim that exists is left out. A job that has another policy and still exists would not run again,
 * so this function deletes it.
 */
export async function prepareHooks(
  access: AppAccess,
  hooks: readonly AnyObject[],
  { operation, timeoutMs }: { operation: Operation; timeoutMs: number },
): Promise<AnyObject[]> {
  const { client, clock, signal } = access;
  const prepared: AnyObject[] = [];
  for (const hook of hooks) {
    const holdsData = traitsOf(hook).holds === 'data';
    const policies = entriesOf(hook, deletePolicyAnnotation);
    const mayBlock =
      isRun({ object: hook }) && policies.length > 0 && !policies.includes('before-hook-creation');
    const target =
      runsOn(hook, operation) && (holdsData || mayBlock) ? await locate(access, hook) : undefined;
    const live = target && (await client.get(target.resource, target.key).catch(undefinedIfNotFound));
    if (holdsData) {
      // Only a failure to create the object counts as a failure of such a hook.
      const spared = withAnnotations(hook, { [deletePolicyAnnotation]: 'hook-failed' });
      prepared.push(...withoutEvents(spared, (event) => !!live && event.endsWith(`-${operation}`)));
      continue;
    }
    prepared.push(hook);
    if (!live) continue;
    await client
      .delete(target.resource, target.key, { propagationPolicy: 'Background' })
      .catch(undefinedIfNotFound);
    await waitForObject(client, target, (found) => !found, { clock, signal, timeoutMs });
  }
  return prepared;
}

/** Follows a hook that is a job or a pod to its end. Throws ApiError with the cause if it fails. False if it is gone. */
export async function followHook(access: AppAccess, hook: AnyObject, timeoutMs: number): Promise<boolean> {
  const { client, clock, signal, onProgress: onUpdate } = access;
  const target = await locate(access, hook);
  if (!target || !(await client.get(target.resource, target.key).catch(undefinedIfNotFound))) return false;
  if (traitsOf(hook).workload)
    return followProgress(access, target, { timeoutMs, onUpdate }).then(() => true);
  const phaseOf = (pod: unknown): unknown => (pod as AnyObject | undefined)?.status?.['phase'];
  const hasEnded = (pod: unknown): boolean => !pod || ['Succeeded', 'Failed'].includes(String(phaseOf(pod)));
  return phaseOf(await waitForObject(client, target, hasEnded, { clock, signal, timeoutMs })) === 'Succeeded';
}

/**
 * Returns the hooks without the runs that an interrupted attempt has finished. Waits for the run that the attempt had
 * started, because Helm would delete it midway.
 */
export async function withoutFinishedRuns(
  access: AppAccess,
  hooks: readonly AnyObject[],
  { attempt, operation, timeoutMs }: { attempt: HelmRelease; operation: Operation; timeoutMs: number },
): Promise<AnyObject[]> {
  const left: AnyObject[] = [];
  for (const hook of hooks) {
    if (!isRun({ object: hook }) || !runsOn(hook, operation)) {
      left.push(hook);
      continue;
    }
    // An attempt lacks the events that the attempts before it have finished.
    const { events = [], last_run: { phase = '' } = {} } = recordOfHook(attempt, hook) ?? {};
    const hasSucceeded =
      phase === 'Succeeded' ||
      (phase !== '' && (await followHook(access, hook, timeoutMs).catch(undefinedIf('Conflict'))));
    const finished = hasSucceeded
      ? [`pre-${operation}`, `post-${operation}`].find((event) => events.includes(event))
      : undefined;
    left.push(...withoutEvents(hook, (event) => event === finished || !events.includes(event)));
  }
  return left;
}
