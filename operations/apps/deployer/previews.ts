/**
 * Gives each matching branch a preview. The deployer lists the branch in its status, the preview controller creates the
 * namespace, and the deployer then fills that with an Application whose own deployer follows the branch.
 *
 * Invariant: a branch's files are rendered and built only in its preview, with no access to the parent namespace. A branch
 * can write the Application of its preview, so only a bounded part of that is copied.
 */
import {
  ageKeySecrets,
  commitStatusKeyPrefix,
  maxPreviews,
  previewCommitAnnotation,
  previewNameAnnotation,
} from '../../../api/kinds/applications/application-names.ts';
import type { Preview } from '../../../api/kinds/applications/application-shapes.ts';
import { conditionTypes, currentRelease } from '../../../api/kinds/applications/application-state.ts';
import { previewValues, withheldValuesWarning } from '../../../api/kinds/applications/preview-isolation.ts';
import { previewNameChoices, previewNamespace } from '../../../api/kinds/applications/preview-names.ts';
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

interface Found extends Branch {
  /** False while the namespace is not ready. The deployer has its roles there only once it is. */
  isReady: boolean;
  child?: Application | undefined;
  error?: ApiError;
}

/** With `maxPreviews` entries, these limits leave most of an object's size to the releases. */
const limits = { branch: 255, urls: 8, url: 270, message: 400 };

/** The keys that Git needs. The Secret can also hold the token for commit statuses, which a branch must not get. */
const gitKeys = ['username', 'password', 'ssh-privatekey', 'known_hosts', 'ca.crt'];

/** Returns whether a preview is still changing. `branches` must come from a successful check of the repository. */
export async function syncPreviews(
  context: PreviewContext,
  application: Application,
  branches: ReadonlyMap<string, string>,
): Promise<boolean> {
  const patterns = application.spec.previews?.branches ?? [];
  const known = new Map(application.status.previews?.map((preview) => [preview.branch, preview]));
  const wanted = [...branches]
    .filter(([branch]) => branch.length <= limits.branch)
    .filter(([branch]) => patterns.some((pattern) => matchesBranch(pattern, branch)))
    .sort(([left], [right]) => Number(known.has(right)) - Number(known.has(left)))
    .slice(0, maxPreviews)
    .map(
      ([branch, commit]): Branch => ({ branch, commit, namespace: previewNamespace(application, branch) }),
    );
  if (wanted.length === 0 && known.size === 0) return false;
  const record = (previews: Preview[]): Promise<Application> =>
    changeStatus(context, (status) => {
      status.previews = previews.map(bounded);
      if (previews.length === 0) delete status.previews;
    });
  const message = 'waiting for its namespace';
  await record(wanted.map(({ branch, namespace }) => known.get(branch) ?? { branch, namespace, message }));
  const found: Found[] = [];
  for (const each of wanted) found.push(await findPreview(context, each));
  const names = namesOf(found);
  const isRefused = conditionOf(application.status.conditions, conditionTypes.previews) !== undefined;
  const previews: Preview[] = [];
  let isChanging = false;
  for (const each of found) {
    const { branch, namespace } = each;
    try {
      if (each.error) throw each.error;
      const child = each.isReady
        ? await ensurePreview(context, application, { ...each, prefix: names.get(branch)! })
        : undefined;
      previews.push({ branch, namespace, ...(child ? stateOf(child, each, application) : { message }) });
      isChanging ||= child ? !isSettled(child, each) : !isRefused;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      previews.push({ branch, namespace, message: messageOf(error) });
    }
  }
  await record(previews);
  return isChanging;
}

function bounded({ branch, namespace, commit, urls, message }: Preview): Preview {
  const isUrl = (url: string): boolean => url.length <= limits.url && /^https?:\/\/[a-z0-9.-]+$/.test(url);
  return {
    branch,
    namespace,
    commit: /^[0-9a-f]{40,64}$/.test(commit ?? '') ? commit : undefined,
    urls: urls?.filter(isUrl).slice(0, limits.urls),
    message: message?.slice(0, 2 * limits.message),
  } as Preview;
}

async function findPreview({ client, name }: PreviewContext, branch: Branch): Promise<Found> {
  try {
    const child = await client
      .get(Application, { namespace: branch.namespace, name })
      .catch(undefinedIfNotFound);
    return { ...branch, isReady: true, child };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { ...branch, isReady: false, ...(error.reason !== 'Forbidden' && { error }) };
  }
}

/** Returns the prefix of each branch's host names. A preview keeps the one that it has, and a new one gets a free one. */
function namesOf(found: readonly Found[]): Map<string, string> {
  const names = new Map<string, string>();
  for (const { branch, child } of found) {
    const name = child?.metadata.annotations?.[previewNameAnnotation] ?? '';
    if (previewNameChoices(branch).includes(name)) names.set(branch, name);
  }
  for (const { branch } of found) {
    const [plain, hashed] = previewNameChoices(branch);
    if (!names.has(branch)) names.set(branch, [...names.values()].includes(plain) ? hashed : plain);
  }
  return names;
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

function stateOf(
  child: Application,
  branch: Branch,
  parent: Application,
): Omit<Preview, 'branch' | 'namespace'> {
  const problem = problemOf(child)?.message?.slice(0, limits.message).split('\n')[0];
  const hint = withheldValuesWarning(parent.spec);
  const message = !isSettled(child, branch)
    ? 'deploying'
    : problem && hint
      ? `${problem} (${hint})`
      : problem;
  return { commit: currentRelease(child.status)?.commit, urls: child.status.urls, message } as Preview;
}

async function ensurePreview(
  context: PreviewContext,
  parent: Application,
  { branch, namespace, commit, child, prefix }: Found & { prefix: string },
): Promise<Application> {
  const { client, name } = context;
  // A failed branch is no incident, and the Secrets of the receivers are not in the preview's namespace.
  const { previews, source, notify: _notify, values: _values, ...settings } = parent.spec;
  const values = previewValues(parent.spec);
  const spec = {
    ...settings,
    ...(values && { values }),
    source: { ...source!, ref: `refs/heads/${branch}`, paths: previews?.paths ?? source!.paths },
  };
  const annotations = { [previewNameAnnotation]: prefix, [previewCommitAnnotation]: commit };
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
  // A preview that is not isolated may use further keys of the Secret in its own workloads.
  const isCopied = (key: string): boolean =>
    spec.previews?.isolated ? gitKeys.includes(key) : !key.startsWith(commitStatusKeyPrefix);
  for (const [from, name] of [
    [ageKeySecrets.previews, ageKeySecrets.own],
    ...(gitSecret ? [[gitSecret, gitSecret]] : []),
  ] as const) {
    const secret = await client.get(Secret, { namespace, name: from! }).catch(undefinedIfNotFound);
    if (!secret) continue;
    const entries = Object.entries(secret.data ?? {});
    const body = {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { namespace: to, name: name! },
      type: secret.type,
      data: Object.fromEntries(entries.filter(([key]) => from !== gitSecret || isCopied(key))),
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
