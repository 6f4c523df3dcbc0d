/**
 * Tracks the PersistentVolumes whose data is on this node's disk. The agent saves a copy of each volume's
 * spec on the node. With these copies, `gantry down` and `gantry leave` can show each volume's claim even if
 * the API server is unreachable.
 *
 *   <root>/persistent/<volume>/          the data
 *   <root>/persistent/<volume>.image/    the image that holds the data, if it has one (volume-image.ts)
 *   <root>/persistent/_encrypted/        the same for encrypted volumes (encrypted-image.ts)
 *   <root>/volume-records/<volume>.json  the spec of its PersistentVolume
 */

import { mkdir, opendir, readdir, readFile, readlink, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import type { PersistentVolume } from '../../api/kinds/resources.ts';
import { encryptedDirectory, isEncryptedPath } from '../../api/kinds/storage/encrypted-volume.ts';
import { storePrefix } from '../../api/kinds/storage/shared-storage.ts';
import { holdsSnapshot } from '../../api/kinds/storage/volume-names.ts';
import { hasCode, undefinedIfCode } from '../../lib/errors.ts';
import { dataOfImage, hasImage, imageFileOf, imageSuffix, withImage } from './volume-image.ts';

export interface StoredVolume {
  name: string;
  path: string;
  /** The disk image that holds the data, if any. While it is not mounted, `path` is a dangling link. */
  image?: string;
  /**
   * The PersistentVolume's spec, from the copy that the agent saved on the node's disk. Undefined if there is
   * no copy, for example because an earlier release created the volume.
   */
  spec: PersistentVolume['spec'] | undefined;
}

/** Marks the files of a build cache while they are being deleted. No volume's name has an underscore. */
export const discardedSuffix = '_discarded';

export const persistentDirectoryIn = (rootDirectory: string): string => join(rootDirectory, 'persistent');
export const recordDirectoryIn = (rootDirectory: string): string => join(rootDirectory, 'volume-records');

const recordFile = (rootDirectory: string, name: string): string =>
  join(recordDirectoryIn(rootDirectory), `${name}.json`);

/**
 * Saves a copy of a PersistentVolume's spec on the node's disk. The copy lets `gantry down` and `gantry
 * leave` show which PersistentVolumeClaim uses the volume, even if the API server is unreachable. For a
 * Released volume, the copy omits `claimRef`, because that PersistentVolumeClaim no longer exists. A
 * snapshot's volume never had one.
 */
export async function recordVolume(
  rootDirectory: string,
  { metadata, spec, status }: PersistentVolume,
): Promise<void> {
  const file = recordFile(rootDirectory, metadata.name);
  const text = JSON.stringify(
    status?.phase === 'Released' || holdsSnapshot({ spec }) ? { ...spec, claimRef: undefined } : spec,
  );
  if ((await readFile(file, 'utf8').catch(() => undefined)) === text) return;
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeFile(`${file}.tmp`, text);
  await rename(`${file}.tmp`, file);
}

export function forgetVolume(rootDirectory: string, name: string): Promise<void> {
  return rm(recordFile(rootDirectory, name), { force: true });
}

/**
 * Lists the PersistentVolumes that have data on this node's disk. Throws if they cannot be
 * listed. The caller must then not delete any of the node's data.
 */
export async function storedVolumes(rootDirectory: string): Promise<StoredVolume[]> {
  const volumes: StoredVolume[] = [];
  for (const path of await volumePathsIn(persistentDirectoryIn(rootDirectory))) {
    const name = basename(path);
    const image = (await hasImage(path)) ? imageFileOf(path) : undefined;
    // An encrypted image always counts, because a stopped node cannot tell whether it is empty.
    const isOpaque = image !== undefined && isEncryptedPath(path);
    if (!isOpaque && (await isEmpty(path, { ifMissing: image === undefined }))) continue;
    const spec = await readFile(recordFile(rootDirectory, name), 'utf8')
      .then((text) => JSON.parse(text) as PersistentVolume['spec'])
      .catch(() => undefined);
    volumes.push({ name, path, spec, ...(image === undefined ? {} : { image }) });
  }
  return volumes;
}

/**
 * Returns the volumes of a stopped node, without those whose disk image is empty. A disk image that cannot be mounted
 * is assumed to hold data.
 */
export async function volumesOfStoppedNode(rootDirectory: string): Promise<StoredVolume[]> {
  const volumes: StoredVolume[] = [];
  const hasFiles = async (data: string): Promise<boolean> => !(await isEmpty(data, { ifMissing: false }));
  for (const volume of await storedVolumes(rootDirectory))
    if (
      volume.image === undefined ||
      isEncrypted(volume) ||
      (await withImage(volume.path, hasFiles).catch(() => true))
    )
      volumes.push(volume);
  return volumes;
}

/** Returns the paths of the volumes in a node's directory of PersistentVolumes, the encrypted ones last. */
export async function volumePathsIn(directory: string): Promise<string[]> {
  const paths: string[] = [];
  for (const parent of [directory, join(directory, encryptedDirectory)])
    for (const name of await volumeNamesIn(parent)) paths.push(join(parent, name));
  return paths;
}

async function volumeNamesIn(directory: string): Promise<string[]> {
  const entries = (await readdir(directory).catch(undefinedIfCode('ENOENT'))) ?? [];
  const names = entries.map((name) =>
    name.endsWith(imageSuffix) ? name.slice(0, -imageSuffix.length) : name,
  );
  return [...new Set(names)]
    .filter((name) => name !== 'lost+found' && name !== encryptedDirectory && !name.endsWith(discardedSuffix))
    .sort();
}

/**
 * Reports whether a directory is empty. An unreadable directory counts as not empty, because it may hold
 * data. `ifMissing` is the result for a path that does not exist.
 */
export async function isEmpty(path: string, { ifMissing }: { ifMissing: boolean }): Promise<boolean> {
  try {
    for await (const _entry of await opendir(path)) return false;
    return true;
  } catch (error) {
    return ifMissing && hasCode(error, 'ENOENT') && !(await isForeignLink(path));
  }
}

/** Reports whether a user has replaced the volume with a link. Such a link may lead to a disk that is not mounted. */
async function isForeignLink(path: string): Promise<boolean> {
  const target = await readlink(path).catch(undefinedIfCode('ENOENT', 'EINVAL'));
  return target !== undefined && target !== relative(dirname(path), dataOfImage(path));
}

/** Formats one indented line per volume, with its claim and the path of its data. */
export function volumeLines(volumes: readonly StoredVolume[]): string {
  const subject = (volume: StoredVolume): string => {
    const claimRef = volume.spec?.claimRef;
    if (holdsSharedData(volume)) return 'part of shared storage';
    return claimRef ? `claim ${claimRef.namespace}/${claimRef.name}` : `volume ${volume.name}`;
  };
  return volumes.map((volume) => `  ${subject(volume)}: ${volume.image ?? volume.path}\n`).join('');
}

export const isEncrypted = ({ path }: StoredVolume): boolean => isEncryptedPath(path);

/** Reports whether the directory is a node's part of shared storage, which only Ceph can read. */
export const holdsSharedData = ({ name }: StoredVolume): boolean => name.startsWith(storePrefix);
