/** Runs the hooks of a Helm chart, one after the other, as Helm does. render/helm.ts has selected them. */
import { hookAnnotation } from '../../api/kinds/applications/application-names.ts';
import { isKind } from '../../api/kinds/health/related.ts';
import { traitsOf } from '../../api/kinds/names.ts';
import { Pod } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { isHook } from '../../controllers/applications/remove-objects.ts';
import type { DesiredObject } from '../apply/manifest-objects.ts';
import { waitForObject } from '../objects/object-wait.ts';
import { followTogether } from '../progress/follow-together.ts';
import type { AppAccess } from './app-access.ts';
import { applyInOrder, isRun } from './apply-release.ts';

/**
 * Annotation on the hooks of a Helm chart, set by the deployer of an Application. The release for which the hook ran,
 * so that a restarted deployer does not run it again.
 */
const ranForAnnotation = 'gantry.dev/hook-of-release';

export interface HookRequest {
  stage: 'pre' | 'post';
  release: number;
  timeoutMs: number;
}

export function hookEvents({ metadata }: AnyObject): string[] {
  return metadata.annotations?.[hookAnnotation]?.match(/[^\s,]+/g) ?? [];
}

/** Throws ApiError if a hook fails. A failed hook stays until the next release, so that its logs can be read. */
export async function runHooks(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  request: HookRequest,
): Promise<void> {
  const weightOf = ({ object }: DesiredObject): number =>
    Number(object.metadata.annotations?.['helm.sh/hook-weight']) || 0;
  const hooks = wanted.filter(({ object }) =>
    hookEvents(object).some((event) => event.startsWith(`${request.stage}-`)),
  );
  for (const hook of hooks.toSorted((left, right) => weightOf(left) - weightOf(right)))
    await runHook(access, hook, request);
}

async function runHook(
  access: AppAccess,
  hook: DesiredObject,
  { stage, release, timeoutMs }: HookRequest,
): Promise<void> {
  const { client, clock, signal, onProgress } = access;
  const { resource, object } = hook;
  const target = { resource, key: object.metadata };
  const run = `${release}/${stage}`;
  const live = await client.get(resource, object.metadata).catch(undefinedIfNotFound);
  const ranFor = live?.metadata.annotations?.[ranForAnnotation];
  if (ranFor === `${release}/post` && stage === 'pre') return;
  if (live && isRun(hook) && ranFor !== run) {
    await client
      .delete(resource, object.metadata, { propagationPolicy: 'Background' })
      .catch(undefinedIfNotFound);
    await waitForObject(client, target, (found) => !found, { clock, signal, timeoutMs });
  }
  const annotations = { ...object.metadata.annotations, [ranForAnnotation]: run };
  const marked = { ...hook, object: { ...object, metadata: { ...object.metadata, annotations } } };
  const applied = await applyInOrder(access, [marked], timeoutMs);
  if (isRun(hook)) await followTogether(access, applied, { timeoutMs, onUpdate: onProgress });
  if (!isKind(object, Pod)) return;
  const hasEnded = (pod: AnyObject | undefined): boolean =>
    !pod || ['Succeeded', 'Failed'].includes(String(pod.status?.['phase']));
  const waitingFor = `the hook pod/${target.key.name}`;
  const pod = await waitForObject(client, target, hasEnded, { clock, signal, timeoutMs, waitingFor });
  if (pod?.status?.['phase'] !== 'Succeeded')
    throw new ApiError('Conflict', `${waitingFor} failed; see its logs`);
}

/** Deletes the hooks that ask for it once the release has succeeded, except those that hold data. */
export async function deleteFinishedHooks(
  { client }: AppAccess,
  wanted: readonly DesiredObject[],
): Promise<void> {
  for (const { resource, object } of wanted) {
    const isTemporary =
      object.metadata.annotations?.['helm.sh/hook-delete-policy']?.includes('hook-succeeded');
    if (!isHook(object) || !isTemporary || traitsOf(object).holds === 'data') continue;
    const live = await client.get(resource, object.metadata).catch(undefinedIfNotFound);
    if (live && isHook(live))
      await client
        .delete(resource, object.metadata, { propagationPolicy: 'Background' })
        .catch(undefinedIfNotFound);
  }
}
