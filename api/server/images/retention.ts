/**
 * Deletes the stored images that have expired (api/kinds/images/image-retention.ts), and frees their space. Every API
 * server runs this loop, and each step is safe to repeat.
 *
 * Invariant: a version stays while an object of its namespace, a release or the history of a workload outside
 * applications mentions it. If one of these cannot be read, the namespace keeps all its versions.
 */
import { decompress } from '../../../lib/bounded-decompression.ts';
import { InputLimitError } from '../../../lib/bounded-reader.ts';
import { TimeSlice } from '../../../lib/in-turns.ts';
import { Loop } from '../../../lib/loop.ts';
import { applicationKeyOf } from '../../kinds/applications/application-state.ts';
import {
  commitImagesAnnotation,
  keptVersions,
  oldVersions,
  type RetentionRule,
  referencesIn,
  referencesTo,
} from '../../kinds/images/image-retention.ts';
import { withoutReference } from '../../kinds/images/image-versions.ts';
import { repositoryOf } from '../../kinds/images/registry-names.ts';
import type { ImageVersion, StoredImage } from '../../kinds/images/stored-image.ts';
import { names } from '../../kinds/names.ts';
import type { Application, Secret } from '../../kinds/resources.ts';
import { resourcesWith } from '../../kinds/resources-by-trait.ts';
import { parseReference } from '../../kinds/tasks/image-reference.ts';
import { undefinedIfNotFound } from '../../meta/api-error.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
import { namespaceUidOf } from '../admission/stored-images.ts';
import type { Backend } from '../call.ts';
import { kindId, versionsPrefix } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import type { Decision } from '../writes/proposal.ts';
import { hasHistory, readVersion } from '../writes/versions.ts';
import { servedKind, versionsOf } from './image-records.ts';
import { hasImageQuota } from './limited-upload.ts';
import { freeExpiredSpace, type SpaceOwner } from './namespace-space.ts';

const intervalMs = 3_600_000;
const recordLimit = { maxBytes: 32 * 1024 ** 2 };
const workloadKinds = [...new Set([names.Job, ...resourcesWith(({ template }) => template)])];
/** These objects only report about images. */
const reportingKinds = new Set([names.StoredImage, names.Event].map(kindId));

export function imageRetention(backend: Backend): Loop {
  const { cache, clock, logger } = backend;
  /** The names of the StoredImages whose deleted versions still take space, by namespace. */
  const uncollected = new Map<string, Set<string>>();
  const step = async (signal: AbortSignal): Promise<void> => {
    const keys = [...cache.kind(names.StoredImage).list()].map(({ key }) => splitKey(key));
    for (const namespace of new Set(keys.map((key) => key.namespace ?? '')))
      try {
        if (signal.aborted) return;
        const changed = await deleteExpired(backend, namespace);
        const images = new Set([...(uncollected.get(namespace) ?? []), ...changed]);
        const namespaceUid = namespaceUidOf(cache, namespace);
        if (images.size === 0 || namespaceUid === undefined || !backend.nodeClient) continue;
        uncollected.set(namespace, images);
        await freeExpiredSpace({ backend, namespace, namespaceUid }, [...images], signal);
        uncollected.delete(namespace);
      } catch (error) {
        if (!signal.aborted)
          logger.warn({ namespace, err: error }, 'cannot remove the expired stored images');
      }
  };
  return new Loop({ name: 'image-retention', step, intervalMs, clock, logger });
}

/** Returns whether the garbage of a repository may be collected while the registry runs, and so during a push. */
export function mayBeCollected(target: SpaceOwner & { repository: string }): boolean {
  const { backend, namespace, repository } = target;
  if (hasImageQuota(target)) return true;
  const isLong = (versionsOf(backend, target)?.length ?? 0) >= keptVersions.untagged;
  return isLong && rulesOf(backend, namespace)({ repository }).untagged;
}

/** Returns the names of the StoredImages that have lost versions. */
async function deleteExpired(backend: Backend, namespace: string): Promise<string[]> {
  const { cache, clock, objects, logger } = backend;
  const images = [...cache.kind(names.StoredImage).list({ namespace })].filter(
    (image) => image.fact(versionCount) > keptVersions.untagged,
  );
  if (images.length === 0) return [];
  await cache.waitUntilCurrent();
  const ruleOf = rulesOf(backend, namespace);
  const oldOf = (image: StoredImage): ImageVersion[] =>
    oldVersions(image.versions, ruleOf(image), clock.now());
  const candidates = images.flatMap((image) => oldOf(image.parse<StoredImage>()));
  if (candidates.length === 0) return [];
  const unused = new Set(candidates.flatMap(referencesTo));
  const slice = new TimeSlice();
  for await (const text of textsOf(backend, namespace)) {
    for (const reference of referencesIn(text)) unused.delete(reference);
    if (slice.isOver) await slice.next();
  }
  const { kind } = servedKind(backend, names.StoredImage);
  const changed: string[] = [];
  for (const { key } of images) {
    if (cache.isRestoring) break;
    let expired: ImageVersion[] = [];
    // The decision uses the current object, because a version may have been tagged or pushed again meanwhile.
    const decide: Decision = (current) => {
      const image = current.parse<StoredImage>();
      expired = oldOf(image).filter((version) => referencesTo(version).every((each) => unused.has(each)));
      for (const { digest } of expired) image.versions = withoutReference(image.versions, digest);
      return { type: 'put', object: image };
    };
    await objects.change(kind, key, decide, { dryRun: false }).catch(undefinedIfNotFound);
    if (expired.length === 0) continue;
    changed.push(splitKey(key).name);
    logger.info(
      { image: key, versions: expired.map(({ digest }) => digest) },
      'deleted expired stored images',
    );
  }
  return changed;
}

const versionCount = (image: AnyObject): number => (image as StoredImage).versions.length;

const releasedImages = (application: AnyObject): string[] =>
  (application as Application).status.releases?.flatMap(({ images = [] }) => images) ?? [];

function rulesOf(
  { cache }: Backend,
  namespace: string,
): (image: Pick<StoredImage, 'repository' | 'mirror'>) => RetentionRule {
  const repositories = (images: readonly string[]): Set<string> =>
    new Set(images.flatMap((image) => parseReference(image) ?? []).map(repositoryOf));
  const released = repositories(
    [...cache.kind(names.Application).list({ namespace })].flatMap((each) => each.fact(releasedImages)),
  );
  const published = repositories(
    [...cache.kind(names.Job).list({ namespace })]
      .filter(({ bytes }) => bytes.includes(commitImagesAnnotation))
      .flatMap((job) => job.parse().metadata.annotations?.[commitImagesAnnotation] ?? []),
  );
  // A copy cannot be built again, and an offline cluster has no other source for it.
  return ({ repository, mirror }) => ({
    untagged: !mirror && (released.has(repository) || published.has(repository)),
    commits: !mirror && published.has(repository),
  });
}

/** Yields everything that may refer to an image of the namespace. The live objects come last, so that they are fresh. */
async function* textsOf(backend: Backend, namespace: string): AsyncGenerator<string> {
  const { cache, kinds } = backend;
  yield* histories(backend, namespace);
  for (const secret of [...cache.kind(names.Secret).list({ namespace })])
    yield await releaseIn(secret.parse<Secret>());
  // An application can deploy into other namespaces.
  for (const application of [...cache.kind(names.Application).list()])
    yield application.fact(releasedImages).join();
  await cache.waitUntilCurrent();
  for (const [id, { kind }] of new Map(kinds.all().map((served) => [kindId(served.kind), served])))
    if (!reportingKinds.has(id))
      for (const { bytes } of [...cache.stored(kind).list({ namespace })]) yield bytes.toString();
}

/**
 * Yields the earlier versions of workloads, also of deleted ones, which `gantry undo` can restore. Leaves out those of
 * applications, which return to a release instead, and whose history would keep every build for 30 days.
 */
async function* histories(backend: Backend, namespace: string): AsyncGenerator<string> {
  for (const resource of workloadKinds) {
    const { kind } = servedKind(backend, resource);
    if (!hasHistory(kind)) continue;
    for await (const item of scanPrefix(backend.store, versionsPrefix(kind, namespace))) {
      const { before } = readVersion(item);
      yield before && applicationKeyOf(before) === undefined ? JSON.stringify(before) : '';
    }
  }
}

/** Returns the objects in the record of a release by Gantry or Helm. Throws InputLimitError. */
async function releaseIn({ type, data = {} }: Secret): Promise<string> {
  const decoded = (text = ''): Buffer => Buffer.from(text, 'base64');
  try {
    if (type === 'gantry.dev/release')
      return `${await decompress('brotliDecompress', decoded(data['objects']), recordLimit)}`;
    if (type === 'helm.sh/release.v1')
      return `${await decompress('gunzip', decoded(decoded(data['release']).toString()), recordLimit)}`;
  } catch (error) {
    // No rollback can return to a damaged record.
    if (error instanceof InputLimitError) throw error;
  }
  return '';
}
