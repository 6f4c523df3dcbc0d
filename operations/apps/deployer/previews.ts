/**
 * Gives each matching branch a preview. The deployer lists the branch in its status, the preview controller creates the
 * namespace, and the deployer then fills that with an Application whose own deployer follows the branch.
 *
 * Invariant: a branch's files are rendered and built only in its preview, with no access to the parent namespace.
 */
import {
  ageKeySecrets,
  maxPreviews,
  previewCommitAnnotation,
  previewNameAnnotation,
} from '../../../api/kinds/applications/application-names.ts';
import type { Preview } from '../../../api/kinds/applications/application-shapes.ts';
import { conditionTypes, currentRelease } from '../../../api/kinds/applications/application-state.ts';
import { previewName, previewNamespace } from '../../../api/kinds/applications/preview-names.ts';
import { Application, Secret, ServiceAccount } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { createIfMissing } from '../../../client/create-if-missing.ts';
import { messageOf } from '../../../lib/errors.ts';
import { sameJson } from '../../../lib/json.ts';
import type { BuildTools } from '../../build/build-tools.ts';
import { copyStoredImage } from '../../build/copy-image.ts';
import { listStoredImages } from '../../build/stored-images.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';
import { matchesBranch } from './decide.ts';

export interface PreviewContext extends AppAccess {
  buildTools: BuildTools;
}

interface Branch {
  branch: string;
  namespace: string;
  commit: string;
}

/** Returns whether a preview is still changing. `branches` must come from a successful check of the repository. */
export async function syncPreviews(
  context: PreviewContext,
  application: Application,
  branches: ReadonlyMap<string, string>,
): Promise<boolean> {
  const patterns = application.spec.previews?.branches ?? [];
  const known = new Map(application.status.previews?.map((preview) => [preview.branch, preview]));
  const wanted = [...branches]
    .filter(([branch]) => patterns.some((pattern) => matchesBranch(pattern, branch)))
    .sort(([left], [right]) => Number(known.has(right)) - Number(known.has(left)))
    .slice(0, maxPreviews)
    .map(
      ([branch, commit]): Branch => ({ branch, commit, namespace: previewNamespace(application, branch) }),
    );
  if (wanted.length === 0 && known.size === 0) return false;
  const record = (previews: Preview[]): Promise<Application> =>
    changeStatus(context, (status) => {
      status.previews = previews;
      if (previews.length === 0) delete status.previews;
    });
  const message = 'waiting for its namespace';
  await record(wanted.map(({ branch, namespace }) => known.get(branch) ?? { branch, namespace, message }));
  const previews: Preview[] = [];
  let isChanging = false;
  for (const each of wanted) {
    const { branch, namespace } = each;
    try {
      const child = await ensurePreview(context, application, each);
      previews.push(child ? { branch, namespace, ...stateOf(child, each) } : { branch, namespace, message });
      const isRefused = conditionOf(application.status.conditions, conditionTypes.previews) !== undefined;
      isChanging ||= child ? !isSettled(child, each) : !isRefused;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      previews.push({ branch, namespace, message: messageOf(error) });
    }
  }
  await record(previews);
  return isChanging;
}

const problemOf = ({ status }: Application) =>
  status.conditions?.find((condition) => condition.status === 'False');

function isSettled(child: Application, { commit }: Branch): boolean {
  const released = conditionOf(child.status.conditions, conditionTypes.released);
  const problem = problemOf(child);
  return (
    (problem !== undefined && problem !== released) ||
    (child.status.attempted?.startsWith(commit) === true && released?.status !== 'Unknown')
  );
}

function stateOf(child: Application, branch: Branch): Omit<Preview, 'branch' | 'namespace'> {
  const message = isSettled(child, branch) ? problemOf(child)?.message?.split('\n')[0] : 'deploying';
  return { commit: currentRelease(child.status)?.commit, urls: child.status.urls, message } as Preview;
}

/** Returns undefined while the namespace is not ready. The deployer has its roles there only once it is. */
async function ensurePreview(
  context: PreviewContext,
  parent: Application,
  { branch, namespace, commit }: Branch,
): Promise<Application | undefined> {
  const { client, name } = context;
  const listed = await client.list(Application, { namespace }).catch(undefinedIf('Forbidden'));
  if (!listed) return undefined;
  const child = listed.items.find(({ metadata }) => metadata.name === name);
  // A failed branch is no incident, and the Secrets of the receivers are not in the preview's namespace.
  const { previews, source, notify: _notify, ...settings } = parent.spec;
  const spec = {
    ...settings,
    source: { ...source!, ref: `refs/heads/${branch}`, paths: previews?.paths ?? source!.paths },
  };
  const annotations = { [previewNameAnnotation]: previewName(branch), [previewCommitAnnotation]: commit };
  if (child && sameJson(child.spec, spec) && child.metadata.annotations?.[previewCommitAnnotation] === commit)
    return child;
  await copyPrerequisites(context, parent, namespace);
  if (!child) return client.create(Application, { metadata: { namespace, name, annotations }, spec });
  const metadata = { ...child.metadata, annotations: { ...child.metadata.annotations, ...annotations } };
  return (
    (await client.update(Application, { ...child, metadata, spec }).catch(undefinedIf('Conflict'))) ?? child
  );
}

/** Copies the Git credentials, the age key for previews, and the stored images that the branch may build on or run. */
async function copyPrerequisites(
  context: PreviewContext,
  { spec, status }: Application,
  to: string,
): Promise<void> {
  const { client, namespace, signal, buildTools } = context;
  await createIfMissing(client, ServiceAccount, {
    metadata: { namespace: to, name: spec.serviceAccountName },
  });
  const gitSecret = spec.source?.secretName;
  for (const [from, name] of [
    [ageKeySecrets.previews, ageKeySecrets.own],
    ...(gitSecret ? [[gitSecret, gitSecret]] : []),
  ] as const) {
    const secret = await client.get(Secret, { namespace, name: from! }).catch(undefinedIfNotFound);
    if (!secret) continue;
    const body = {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { namespace: to, name: name! },
      type: secret.type,
      data: secret.data,
    };
    await client.patch(Secret, body.metadata, {
      type: 'apply',
      body,
      fieldManager: 'gantry-deployer',
      force: true,
    });
  }
  const built = new Set(
    status.releases?.flatMap(({ images = [] }) => images.map((image) => image.split('@')[1])),
  );
  const copied = new Set(
    (await listStoredImages(client, to)).flatMap(({ name, tags = [] }) =>
      tags.map((tag) => `${name}:${tag}`),
    ),
  );
  for (const { name, tags = [], digest } of await listStoredImages(client, namespace))
    for (const image of built.has(digest) ? [] : tags.map((tag) => `${name}:${tag}`))
      if (!copied.has(image))
        await copyStoredImage({
          ...buildTools,
          namespace: to,
          fromNamespace: namespace,
          image,
          signal,
        }).catch((error: unknown) => {
          // A name with a registry host needs a permission of its own. The preview can still pull such an image.
          if (!hasReason(error, 'Forbidden')) throw error;
          context.onProgress(error.message);
        });
}
