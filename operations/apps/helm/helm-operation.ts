/** What every operation of Helm on an application needs: limits on its deletions, progress, and a useful error. */
import { memberKey, memberOf } from '../../../api/kinds/applications/application-state.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { messageOf, tryOrUndefined } from '../../../lib/errors.ts';
import { waitForObject } from '../../objects/object-wait.ts';
import type { AppAccess } from '../app-access.ts';
import { isRun } from '../plan/object-roles.ts';
import { shownMember } from '../prune.ts';
import { storedReleaseRedaction } from '../render/stored-redaction.ts';
import { followHook } from './chart-hooks.ts';
import { type HelmAccess, runHelm } from './helm-program.ts';
import {
  changeRevision,
  type HelmHook,
  type HelmRelease,
  manifestOf,
  objectsIn,
  type Revision,
  recordName,
  releaseOf,
  revisionOf,
} from './helm-records.ts';

/** Identifies an object of a chart, whose template need not name the namespace. */
export const keyIn = ({ namespace }: AppAccess, object: AnyObject): string =>
  memberKey({ ...memberOf(object), namespace: object.metadata.namespace || namespace });

/** Shows Helm other objects for a revision while `work` runs. If the deployer is killed meanwhile, they stay. */
export async function withManifest<T>(
  access: AppAccess,
  { revision, objects }: { revision: Revision; objects: readonly AnyObject[] },
  work: () => Promise<T>,
): Promise<T> {
  const { manifest = '' } = releaseOf(revision);
  const set = (text: string): Promise<void> =>
    changeRevision(access, revision.number, (release) => {
      release.manifest = text;
    });
  await set(manifestOf(objects));
  return work().finally(() => set(manifest));
}

/**
 * Keeps Helm from deleting what `from` has and `objects` lack. Helm would do that at once, and without regard to data.
 * The deployer prunes later, once the new workloads are ready.
 */
export function withoutDeletions<T>(
  access: AppAccess,
  { from, objects }: { from: Revision | undefined; objects: readonly AnyObject[] },
  work: () => Promise<T>,
): Promise<T> {
  if (!from) return work();
  const earlier = new Map(
    objectsIn(releaseOf(from).manifest).map((object) => [keyIn(access, object), object]),
  );
  const shown = objects.map((object) => {
    const old = earlier.get(keyIn(access, object));
    return old?.apiVersion === object.apiVersion ? old : object;
  });
  const isSame =
    shown.length === earlier.size && shown.every((object) => earlier.get(keyIn(access, object)) === object);
  return isSame ? work() : withManifest(access, { revision: from, objects: shown }, work);
}

export const secretsIn = (objects: readonly AnyObject[]): AnyObject[] =>
  objects.filter((object) => isKind(object, Secret));

export interface HelmCommand {
  /** The verb and its arguments, without the release's name. */
  args: readonly string[];
  /** The revision in whose record Helm notes its hooks. */
  revision: number;
  timeoutMs: number;
  /** The Secrets and values that Helm's error must not quote. */
  contents: readonly unknown[];
}

/** Runs Helm, and reports each hook that it starts. Throws ApiError Conflict, with the cause if a hook has failed. */
export async function runOperation(access: HelmAccess, command: HelmCommand): Promise<void> {
  const { client, namespace, name, clock, onProgress } = access;
  const { args, revision, timeoutMs, contents } = command;
  const key = { namespace, name: recordName(name, revision) };
  const startedIn = (secret: Secret | undefined, ...phases: string[]): AnyObject | undefined => {
    const release: HelmRelease | undefined = secret && tryOrUndefined(() => releaseOf(revisionOf(secret)));
    const hook: HelmHook | undefined = release?.hooks?.find(({ last_run }) =>
      phases.includes(last_run?.phase ?? ''),
    );
    return hook && objectsIn(`${hook.manifest}\n`)[0];
  };
  const onRecord = (secret: Secret | undefined): boolean => {
    const hook = startedIn(secret, 'Running');
    if (hook) onProgress(`helm ${args[0]}: waiting for the hook ${shownMember(memberOf(hook))}`);
    return false;
  };
  const ended = new AbortController();
  const signal = AbortSignal.any([access.signal, ended.signal]);
  onProgress(`helm ${args[0]}: revision ${revision}`);
  // The operation does not depend on this report, so its errors are ignored.
  waitForObject(client, { resource: Secret, key }, onRecord, { clock, signal }).catch(() => {});
  try {
    await runHelm(access, args, timeoutMs).finally(() => ended.abort());
  } catch (error) {
    if (!hasReason(error, 'BadRequest')) throw error;
    // If the API server is away, this read fails with an error that makes the deployer try again.
    const { items } = await client.list(Secret, { namespace, fieldSelector: `metadata.name=${key.name}` });
    const hook = startedIn(items[0], 'Failed', 'Running');
    const cause =
      hook && isRun({ object: hook })
        ? await followHook(access, hook, 0).then(
            () => undefined,
            (failure: unknown) => (hasReason(failure, 'Conflict') ? messageOf(failure) : undefined),
          )
        : undefined;
    const redact = await storedReleaseRedaction(access, contents);
    const where = hook ? `the hook ${shownMember(memberOf(hook))} did not succeed: ` : '';
    throw new ApiError('Conflict', cause ?? `${where}${redact(error.message)}`);
  }
}
