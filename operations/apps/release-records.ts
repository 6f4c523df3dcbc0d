/**
 * Records the releases of an application: a summary in its status, and the objects in a Secret for each release.
 *
 * Invariant: an object is listed in the status before it is applied, so that pruning finds it after any crash.
 */

import { brotliCompressSync, constants } from 'node:zlib';
import { maxObjects } from '../../api/kinds/applications/application-names.ts';
import type { ApplicationStatus, Member, Release } from '../../api/kinds/applications/application-shapes.ts';
import {
  isActive,
  isGood,
  memberKey,
  memberOf,
  releaseSecretName,
  uniqueMembers,
  usesHelm,
} from '../../api/kinds/applications/application-state.ts';
import { hookStagesOf } from '../../api/kinds/applications/sync-annotations.ts';
import { type Application, Secret } from '../../api/kinds/resources.ts';
import { uploadNamesIn } from '../../api/kinds/tasks/upload-volume.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type AnyObject, ownerReference, timestamp } from '../../api/meta/object-meta.ts';
import type { Write } from '../../client/client.ts';
import { deleteReleaseSecrets } from '../../controllers/applications/release-secrets.ts';
import { decompressSync } from '../../lib/bounded-decompression.ts';
import { InputLimitError, objectLimits, parseBoundedJson } from '../../lib/bounded-reader.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { isJsonObject, sameJson } from '../../lib/json.ts';
import { sumBy } from '../../lib/sum.ts';
import { generatedManifest } from '../apply/manifest.ts';
import { type DesiredObject, desiredObjects } from '../apply/manifest-objects.ts';
import { type AppAccess, changeStatus } from './app-access.ts';
import { isTemporary } from './apply-release.ts';
import { runsOn } from './helm/chart-hooks.ts';
import { withLiveReplicas } from './helm/chart-objects.ts';
import type { StoredChart } from './helm/helm-program.ts';
import { urlsOf } from './urls.ts';

const keptReleases = 10;
const maxSecretBytes = 1000 * 1024;
const maxMessageLength = 4000;
/** An editor can replace the Secret of a release, so its content is input. The list adds a level to its objects. */
const depth = objectLimits.depth + 1;
const ownProcessLimits = { depth, maxBytes: 256 * 1024 ** 2, values: 10_000_000, fields: 10_000_000 };
const sharedProcessLimits = { depth, maxBytes: 16 * 1024 ** 2, values: 200_000, fields: 200_000 };

export type Origin = Pick<
  Release,
  'commit' | 'subject' | 'author' | 'template' | 'values' | 'notes' | 'restores' | 'warnings' | 'helmRevision'
>;

export interface NewRelease {
  objects: readonly AnyObject[];
  chart?: StoredChart | undefined;
  origin: Origin;
  /** Objects that belong to the application, although no release has listed them. */
  adopted?: readonly Member[];
  /** Makes further changes to the status, in the same write. */
  also?: (status: ApplicationStatus) => void;
}

/** Adds a release that is under way, in place of any other that is. Returns the application, and the release. */
export async function beginRelease(
  access: AppAccess,
  { objects, chart, origin, adopted = [], also }: NewRelease,
): Promise<{ application: Application; release: Release }> {
  requireObjectLimit(objects);
  const text = JSON.stringify(objects);
  const data = { objects: pack(text), ...(chart && { chart: pack(JSON.stringify(chart)) }) };
  const bytes = sumBy(Object.values(data), (packed) => Buffer.byteLength(packed, 'base64'));
  if (bytes > maxSecretBytes)
    throw new ApiError(
      'BadRequest',
      `a release is limited to 1 MB after compression, and this one has ${(bytes / 1e6).toFixed(1)} MB; divide the application`,
    );
  const deletionHooks = [...objects, ...(chart?.otherHooks ?? [])].some(
    (object) =>
      runsOn(object, 'delete') ||
      hookStagesOf(object).some((stage) => stage === 'PreDelete' || stage === 'PostDelete'),
  );
  const images = pinnedImagesIn(text);
  const uploads = uploadNamesIn(text);
  const fields = {
    ...origin,
    ...(deletionHooks && { deletionHooks }),
    ...(images.length > 0 && { images }),
    ...(uploads.length > 0 && { uploads }),
  };
  const application = await addRelease(access, { ...fields, phase: 'Underway' }, (status, owner) => {
    for (const other of status.releases?.slice(0, -1) ?? []) if (isActive(other)) other.phase = 'Superseded';
    const members = [
      ...adopted,
      ...(status.objects ?? []),
      ...objects.map((object) => ({ ...memberOf(object), run: isTemporary(object) })),
    ];
    status.objects = uniqueMembers(members);
    also?.(status);
    const metadata = {
      namespace: access.namespace,
      name: releaseSecretName(owner, status.releases!.at(-1)!.number),
      ownerReferences: [ownerReference(owner)],
    };
    const draft = {
      metadata,
      type: 'gantry.dev/release',
      immutable: true,
      data,
    };
    return [{ verb: 'create', resource: Secret, draft }];
  });
  return { application, release: application.status.releases!.at(-1)! };
}

/** Throws ApiError BadRequest. Call it before any work whose cost grows with the number of objects. */
export function requireObjectLimit({ length }: readonly unknown[]): void {
  if (length > maxObjects)
    throw new ApiError(
      'BadRequest',
      `a release is limited to ${maxObjects} objects, and this one has ${length}; divide the application`,
    );
}

function pack(json: string): string {
  return brotliCompressSync(json, { params: { [constants.BROTLI_PARAM_QUALITY]: 6 } }).toString('base64');
}

function pinnedImagesIn(json: string): string[] {
  const matches = json.matchAll(/"image":"([^"]+@sha256:[a-f0-9]{64})"/g);
  return [...new Set([...matches].map(([, image = '']) => image))];
}

/** Records a release that failed before it changed anything. Another attempt at the same commit replaces the record. */
export async function rejectRelease(
  access: AppAccess,
  { origin, message, also }: Pick<NewRelease, 'origin' | 'also'> & { message: string },
): Promise<void> {
  await addRelease(access, { ...origin, phase: 'Rejected', message: shortened(message) }, (status) => {
    also?.(status);
    return [];
  });
}

async function addRelease(
  access: AppAccess,
  fields: Omit<Release, 'number' | 'time'>,
  change: (status: ApplicationStatus, application: Application) => readonly Write[],
): Promise<Application> {
  let expired: Release[] = [];
  const application = await changeStatus(access, (status, owner) => {
    const { releases = [] } = status;
    const last = releases.at(-1);
    const isRetry =
      last?.phase === 'Rejected' && last.commit === fields.commit && last.restores === fields.restores;
    if (isRetry) releases.pop();
    releases.push({
      number: (last?.number ?? 0) + (isRetry ? 0 : 1),
      time: timestamp(access.clock.now()),
      ...fields,
    });
    // A series of failures must not displace the releases to which a rollback can return.
    const kept = new Set([
      ...releases.slice(-keptReleases),
      ...releases.filter(isGood).slice(-3),
      ...releases.filter(isActive),
    ]);
    status.releases = releases.filter((release) => kept.has(release));
    expired = releases.filter((release) => !kept.has(release) && release.phase !== 'Rejected');
    return change(status, owner);
  });
  await deleteReleaseSecrets(access.client, application, expired);
  return application;
}

export interface Outcome {
  phase: Release['phase'];
  message?: string;
  /** The objects of a release that has become the running one. */
  objects?: readonly AnyObject[];
}

/** Changes nothing if another release has taken the place of this one. */
export function setOutcome(
  access: AppAccess,
  { number }: Release,
  { phase, message, objects = [] }: Outcome,
): Promise<Application> {
  return changeStatus(access, (status) => {
    const release = status.releases?.find((each) => each.number === number);
    if (!release || !isActive(release)) return;
    release.phase = phase;
    if (message !== undefined) release.message = shortened(message);
    if (!isActive(release)) delete status.progress;
    if (isGood(release) || phase === 'RolledBack') delete status.drift;
    if (!isGood(release)) return;
    Object.assign(status, { release: number, urls: urlsOf(objects) });
    const own = new Set(objects.map((object) => memberKey(memberOf(object))));
    for (const member of status.objects ?? [])
      if (!own.has(memberKey(member))) member.kept ??= 'it has not been pruned';
  });
}

/** Keeps the beginning, which names the failure, and the end, where a log has its cause. */
function shortened(message: string): string {
  if (message.length <= maxMessageLength) return message;
  return `${message.slice(0, maxMessageLength / 2)}\n…\n${message.slice(-maxMessageLength / 2)}`;
}

/** Throws ApiError NotFound if the Secret of the release is gone or damaged, and BadRequest if it is too large. */
export async function readRelease(
  { client, namespace, isSharedProcess }: AppAccess,
  application: Application,
  release: number,
): Promise<AnyObject[]> {
  const name = releaseSecretName(application, release);
  const secret = await client.get(Secret, { namespace, name }).catch(undefinedIfNotFound);
  if (!secret)
    throw new ApiError(
      'NotFound',
      `the objects of release ${release} are lost, because secret/${name} is gone`,
    );
  const { maxBytes, ...limits } = isSharedProcess ? sharedProcessLimits : ownProcessLimits;
  try {
    const packed = Buffer.from(secret.data?.['objects'] ?? '', 'base64');
    const objects = parseBoundedJson(decompressSync('brotliDecompress', packed, { maxBytes }), limits);
    if (isObjectList(objects)) return objects;
  } catch (error) {
    if (isSharedProcess && error instanceof InputLimitError)
      throw new ApiError(
        'BadRequest',
        `release ${release} is too large for the dashboard: ${error.message}; use 'gantry app' instead`,
      );
  }
  throw new ApiError(
    'NotFound',
    `the objects of release ${release} are lost, because secret/${name} is damaged`,
  );
}

/** Returns undefined if the release is no chart, or was recorded by a deployer that did not let Helm install it. */
export async function readChart(
  { client, namespace }: AppAccess,
  application: Application,
  release: number,
): Promise<StoredChart | undefined> {
  const name = releaseSecretName(application, release);
  const packed = (await client.get(Secret, { namespace, name })).data?.['chart'];
  if (packed === undefined) return undefined;
  const { maxBytes, ...limits } = ownProcessLimits;
  const chart = tryOrUndefined(() =>
    parseBoundedJson(decompressSync('brotliDecompress', Buffer.from(packed, 'base64'), { maxBytes }), limits),
  ) as Partial<StoredChart> | undefined;
  if (typeof chart?.inputs === 'string' && typeof chart.notes === 'string' && isObjectList(chart.otherHooks))
    return chart as StoredChart;
  throw new ApiError(
    'NotFound',
    `the chart of release ${release} is lost, because secret/${name} is damaged`,
  );
}

function isObjectList(value: unknown): value is AnyObject[] {
  const isObject = (item: Partial<AnyObject> | null): boolean =>
    typeof item?.apiVersion === 'string' && typeof item.kind === 'string' && isJsonObject(item.metadata);
  return Array.isArray(value) && value.length <= maxObjects && value.every(isObject);
}

/** Returns whether the release has exactly these objects. */
export async function hasObjects(
  access: AppAccess,
  application: Application,
  { release, objects }: { release: Release; objects: readonly AnyObject[] },
): Promise<boolean> {
  const stored = await readRelease(access, application, release.number).catch(undefinedIfNotFound);
  return sameJson(stored, JSON.parse(JSON.stringify(objects)));
}

/** Returns the objects of a release with their API resources. An error about one names the release and its position. */
export async function desiredOfRelease(
  access: AppAccess,
  application: Application,
  release: number,
): Promise<DesiredObject[]> {
  const manifests = (await readRelease(access, application, release)).map((object, index) =>
    generatedManifest(object, {
      file: `release ${release}`,
      line: index + 1,
      column: 1,
      text: `kind: ${object.kind}`,
    }),
  );
  const wanted = await desiredObjects(manifests, access, {});
  return usesHelm(application) ? withLiveReplicas(access, wanted) : wanted;
}
