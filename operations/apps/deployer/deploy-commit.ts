/** Turns the newest commit into a release: checks it out, decrypts, renders, builds and validates. Applies nothing. */
import { ageKeySecrets, previewNameAnnotation } from '../../../api/kinds/applications/application-names.ts';
import type { ApplicationStatus } from '../../../api/kinds/applications/application-shapes.ts';
import { isGood, shortCommit } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import { desiredObjects } from '../../apply/manifest-objects.ts';
import type { BuildTools } from '../../build/build-tools.ts';
import { readIdentities } from '../age-keys.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';
import { inCreationOrder, restoreObjects, validateRelease } from '../apply-release.ts';
import { findDrift } from '../drift.ts';
import { markManifests, requireUnclaimed } from '../membership.ts';
import {
  beginRelease,
  desiredOfRelease,
  hasObjects,
  type Origin,
  rejectRelease,
} from '../release-records.ts';
import { DecryptedFiles } from '../render/encrypted-files.ts';
import { previewObjects } from '../render/preview-objects.ts';
import { render } from '../render/render.ts';
import type { ToolContext } from '../render/run-tool.ts';
import { urlsOf } from '../urls.ts';
import { attemptOf, type Head } from './decide.ts';
import type { GitRepository } from './git-repository.ts';

export interface Workshop {
  repository: GitRepository;
  buildTools: BuildTools;
  /** Returns a client that reports the warnings of the API server. */
  clientWith(onWarning: (text: string) => void): Client;
  /** The environment of Helm and Kustomize. */
  env: ToolContext['env'];
  onLog(line: string): void;
}

const maxWarnings = 20;

/** Records a release that is under way or rejected, and returns the commit, which can be newer than that of `head`. */
export async function deployCommit(
  access: AppAccess,
  application: Application,
  { head, request, workshop }: { head: Head; request: string | undefined; workshop: Workshop },
): Promise<string> {
  const warnings = new Set<string>();
  let origin: Origin & { commit: string } = { commit: head.commit };
  const also = (status: ApplicationStatus): void => {
    status.attempted = attemptOf(application, origin.commit);
    status.observedGeneration = application.metadata.generation ?? 0;
    if (request !== undefined) status.acceptedRequest = request;
    delete status.progress;
  };
  try {
    access.onProgress(`fetching commit ${shortCommit(head.commit)}`);
    origin = await workshop.repository.checkOut(access, application.spec.source!, head.ref);
    const objects = await objectsOfCheckout(access, application, {
      ...workshop,
      commit: origin.commit,
      onWarning: (text) => warnings.add(text),
    });
    for (const text of warnings) workshop.onLog(`Warning: ${text}`);
    if (warnings.size > 0)
      origin.warnings = [...warnings].slice(0, maxWarnings).map((text) => text.slice(0, 500));
    const last = application.status.releases?.at(-1);
    const isReusable = last && (isGood(last) || last.phase === 'Underway') && last.restores === undefined;
    if (!isReusable || !(await hasObjects(access, application, { release: last, objects }))) {
      await beginRelease(access, { objects, origin, also });
      return origin.commit;
    }
    const reverts = request !== undefined && isGood(last);
    const drift = reverts
      ? await findDrift(access, await desiredOfRelease(access, application, last.number))
      : [];
    await restoreObjects(
      access,
      drift.map(({ wanted }) => wanted),
    );
    await changeStatus(access, (status) => {
      Object.assign(
        status.releases?.find(({ number }) => number === last.number) ?? {},
        { warnings: undefined },
        origin,
      );
      if (reverts) delete status.drift;
      also(status);
    });
  } catch (error) {
    if (access.signal.aborted) throw error;
    workshop.onLog(`commit ${shortCommit(origin.commit)} was rejected: ${messageOf(error)}`);
    await rejectRelease(access, { origin, message: messageOf(error), also });
  }
  return origin.commit;
}

async function objectsOfCheckout(
  access: AppAccess,
  { metadata, spec, status }: Application,
  {
    repository,
    buildTools,
    clientWith,
    env,
    onLog,
    onWarning,
    commit,
  }: Workshop & { commit: string; onWarning(text: string): void },
): Promise<AnyObject[]> {
  const { client, namespace, signal } = access;
  const { directory } = repository;
  const preview = metadata.annotations?.[previewNameAnnotation];
  const [large] = await repository.files(signal, ':(attr:filter=lfs)');
  if (large !== undefined)
    onWarning(`Git LFS is not supported, so ${large} holds a pointer instead of its content`);
  const files = await repository.files(signal, '*.age');
  const identities =
    files.length > 0 ? await readIdentities(client, { namespace, name: ageKeySecrets.own }) : [];
  const decrypted = await DecryptedFiles.write({
    directory,
    files,
    identities,
    isPreview: preview !== undefined,
  });
  const warn = (text: string): void => onWarning(decrypted.redact(text));
  try {
    const manifests = await render({
      access,
      directory,
      env,
      signal,
      paths: spec.source!.paths,
      commit,
      values: spec.values ?? {},
      preview,
      isFirstRelease: status.release === undefined,
      decrypted,
      buildTools,
      onWarning: warn,
      onLog: (line) => onLog(decrypted.redact(line)),
    });
    const all = await desiredObjects(markManifests(manifests, access), access, {});
    const wanted = inCreationOrder(
      preview === undefined ? all : previewObjects(all, { name: preview, namespace, onWarning: warn }),
    );
    await requireUnclaimed(client, wanted, access);
    await validateRelease({ ...access, client: clientWith(warn) }, wanted);
    const objects = wanted.map(({ object }) => object);
    if (preview !== undefined && urlsOf(objects).length === 0)
      warn('the preview has no URL, because no Ingress or route has a host name');
    return objects;
  } catch (error) {
    // A file that could not be decrypted is the likely reason why another is missing.
    throw new ApiError(
      'BadRequest',
      decrypted.redact([...new Set([messageOf(error), ...decrypted.failures.values()])].join('\n')),
    );
  } finally {
    await decrypted.remove();
  }
}
