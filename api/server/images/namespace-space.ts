/**
 * Measures and frees one namespace's space on the registry's volumes, with scripts in the registry's tasks. The
 * registry keeps running, so a tenant cannot disturb the others. Each result is the largest of any replica.
 *
 * docker-registry stores each blob once, in `blobs`. A repository has a directory for each blob that it may serve,
 * in `_layers` or `_manifests`. A blob counts for every namespace that has such a link.
 *
 * Invariant: a collection reads the versions to keep while it holds the namespace's lock. A push waits for that lock
 * after it has recorded its version, and then checks its data.
 */

import { minAgeMs } from '../../kinds/images/image-retention.ts';
import { registryFiles, revisionPath, storageName } from '../../kinds/images/registry-names.ts';
import type { StoredImage } from '../../kinds/images/stored-image.ts';
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Backend } from '../call.ts';
import { type RegistryScript, runInRegistry } from './registry-script.ts';

export interface SpaceOwner {
  backend: Backend;
  namespace: string;
  namespaceUid: string;
}

/** `$1` is the prefix of the namespace's repositories. du fails if a file disappears, and still prints the total. */
const prelude = `export LC_ALL=C
shopt -s nullglob
own=$1
lock=${registryFiles.lock}.$own
cd ${registryFiles.data}/docker/registry/v2/repositories 2>/dev/null || { echo "bytes 0"; exit; }
lines() { [ $# = 0 ] || printf '%s\\n' "$@"; }
links() { lines ./"$1"*/{_layers,_manifests/revisions}/sha256/*; }
as_blobs() { sed -E 's|.*/(..)(.*)|../blobs/sha256/\\1/\\1\\2|' | sort -u; }
size() {
  { lines ./"$own"*; links "$own" | as_blobs; } | tr '\\n' '\\0' |
    { du -sc -B 1 --files0-from=- 2>/dev/null || true; } | sed -n 's/[[:space:]]total$//p' | grep .
}
`;

const measure = `${prelude}
echo "bytes $(size)"`;

/**
 * Collects one namespace's garbage. Another namespace may link a blob at any moment, so the script moves each
 * unlinked blob away, checks for links again, and moves linked blobs back. A push that links a blob after that
 * check finds it missing, and fails before its version is recorded.
 *
 * Further arguments name the only repositories to collect. The script then also spares what a running push has
 * stored, which is the uploads and the recent links. A finished upload leaves a directory without `startedat`, which
 * docker-registry itself never purges.
 */
export const collectScript = `${prelude}
filter() { grep "$@" || [ $? = 1 ]; }
shift
if [ $# = 0 ]; then
  repositories=(./"$own"*)
  settled() { cat; }
  tidy() { "$@" || true; }
else
  repositories=("\${@/#/./}")
  settled() { xargs -r sh -c 'find "$@" -maxdepth 0 -mmin +${minAgeMs / 60_000 - 1} || true' sh; }
  tidy() { :; }
fi
remove_links() { settled | tee -a $work/unlinked | { xargs -r rm -rf || true; }; }
exec 9>$lock
flock -w 60 9
work=$lock.work
trash=../trash.$own
rm -rf $work
mkdir -p $work $trash
echo ready
timeout 60 sed '/^end$/q' >$work/keep
grep -qx end $work/keep
before=$(size)
: >$work/unlinked
for repository in "\${repositories[@]}"; do
  tidy rm -rf "$repository"/_uploads
  for upload in "$repository"/_uploads/*; do [ -e "$upload/startedat" ] || echo "$upload"; done |
    settled | { xargs -r rm -rf || true; }
  lines "$repository"/_manifests/revisions/sha256/* | filter -vxFf $work/keep | remove_links
  lines "$repository"/_layers/sha256/* >$work/layers
  sed 's|.*/||' $work/layers >$work/digests
  lines "$repository"/_manifests/revisions/sha256/* | as_blobs |
    while read -r blob; do [ ! -f "$blob/data" ] || cat "$blob/data"; done |
    filter -aoFf $work/digests | sort -u >$work/used
  filter -vFf $work/used $work/layers | remove_links
  tidy find "$repository" -type d -empty -delete
done
links '' | as_blobs >$work/linked
as_blobs <$work/unlinked | comm -23 - $work/linked | { xargs -r mv -t $trash || true; }
links '' | as_blobs >$work/linked
lines $trash/*/data | sed 's|/data$||' | as_blobs | comm -12 - $work/linked | while read -r blob; do
  mkdir -p "$blob"
  mv "$trash/\${blob##*/}/data" "$blob/data"
done
rm -rf $trash $work
after=$(size)
echo "bytes $((before > after ? before - after : 0))"`;

/** Deletes an upload's files. docker-registry cancels an upload only for a request that states its current offset. */
const discard = `${prelude}
rm -rf ./"$own"*/_uploads/"$2"
echo "bytes 0"`;

const wait = `${prelude}
flock -w 60 $lock echo "bytes 0"`;

/** Returns the bytes that the namespace has pushed, in a StoredImage or not. Throws ApiError ServiceUnavailable. */
export function measureSpace(owner: SpaceOwner): Promise<number> {
  return run(owner, { script: measure });
}

/** The UIDs of the namespaces whose garbage this server is collecting. A second script would only wait for the lock. */
const collecting = new Set<string>();

/** Removes what no StoredImage of the namespace lists, and returns the bytes freed. Throws ApiError. */
export function freeSpace(owner: SpaceOwner): Promise<number> {
  return collect(owner, {});
}

/** Like `freeSpace`, but only for the StoredImages with these names, and without disturbing a push. */
export function freeExpiredSpace(
  owner: SpaceOwner,
  images: readonly string[],
  signal: AbortSignal,
): Promise<number> {
  return collect(owner, { args: images.map((name) => storageName(owner.namespaceUid, name)), signal });
}

async function collect(
  owner: SpaceOwner,
  options: { args?: string[]; signal?: AbortSignal },
): Promise<number> {
  const { backend, namespace, namespaceUid } = owner;
  const input = async (): Promise<string[]> => {
    await backend.cache.waitUntilCurrent();
    const images = [...backend.cache.kind(names.StoredImage).list({ namespace })];
    const kept = images
      .map((image) => image.parse<StoredImage>())
      .flatMap(({ metadata, versions }) =>
        versions.map(({ digest }) => revisionPath(namespaceUid, metadata.name, digest)),
      );
    return [...kept, 'end'];
  };
  if (collecting.has(namespaceUid))
    throw new ApiError(
      'Conflict',
      `the images of the namespace "${namespace}" are already being pruned; try again later`,
    );
  collecting.add(namespaceUid);
  return run(owner, { ...options, script: collectScript, input }).finally(() =>
    collecting.delete(namespaceUid),
  );
}

/** Removes the data that an unfinished upload has stored. `id` must be one non-empty path segment. */
export async function discardUpload(owner: SpaceOwner, id: string): Promise<void> {
  await run(owner, { script: discard, args: [id] });
}

export async function waitForCollection(owner: SpaceOwner): Promise<void> {
  await run(owner, { script: wait });
}

async function run(
  { backend, namespace, namespaceUid }: SpaceOwner,
  { args = [], ...script }: Omit<RegistryScript, 'args'> & { args?: string[] },
): Promise<number> {
  const results = await runInRegistry(backend, {
    ...script,
    args: [storageName(namespaceUid, ''), ...args],
  });
  const amounts = results.map(({ output }) => Number(/^bytes (\d+)$/m.exec(output)?.[1]));
  if (!amounts.some(Number.isNaN)) return Math.max(...amounts);
  const errors = results.map((result) => result.errors).join('\n');
  backend.logger.warn({ namespace, errors }, "a script failed in the image registry's task");
  throw new ApiError(
    'ServiceUnavailable',
    `cannot examine the images of the namespace "${namespace}" on the registry's volume; try again, or ask an administrator to read the API server's log`,
  );
}
