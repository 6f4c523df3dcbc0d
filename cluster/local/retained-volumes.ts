/**
 * Retains persistent volume data after `gantry down`. The data is moved out of the cluster's directory, so
 * that the next `gantry up` can create a new cluster with any flags. The new location is:
 *
 *   $GANTRY_HOME/<name>.volumes/<time>/<volume>/       the data
 *   $GANTRY_HOME/<name>.volumes/<time>/<volume>.json   a manifest that binds it to a claim of the original name
 *
 * The files of a volume with a hard size limit are copied out of its image, so that they need no mount.
 *
 * Invariant: if `gantry down` is interrupted and run again, it moves the data to the same `<time>` directory.
 */

import { mkdir, readdir, rename, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isReplicaKey } from '../../api/kinds/images/registry-names.ts';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { affinityTo, keptVolumeAnnotation, localClassName } from '../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { compactTimestamp } from '../../api/meta/object-meta.ts';
import { hasCode, messageOf, undefinedIfCode } from '../../lib/errors.ts';
import { countByKey } from '../../lib/group-by.ts';
import { runCommand, tryCommand } from '../../nodeagent/command.ts';
import {
  isEncrypted,
  type StoredVolume,
  storedVolumes,
  volumeLines,
  volumesOfStoppedNode,
} from '../../nodeagent/volumes/stored-volumes.ts';
import { removeFiles } from '../../nodeagent/volumes/task-directory.ts';
import { imageFileOf, mountOfImage, removeImage, withImage } from '../../nodeagent/volumes/volume-image.ts';
import { clusterNameFlag } from '../cluster-names.ts';
import { type ClusterHome, type ClusterRecord, ownNodes } from './cluster-home.ts';

const convertHint = `The claims then use these directories, so they have no size limit and cannot be expanded. To make one an ordinary volume again:
  gantry volume convert CLAIM
`;

const noTimeout = { timeoutMs: 0 };

export interface NodeVolume extends StoredVolume {
  node: string;
}

/** Lists the volumes stored on all nodes, including nodes that cluster.json no longer lists. */
export async function clusterVolumes(home: ClusterHome, volumesOf = storedVolumes): Promise<NodeVolume[]> {
  const nodes = (await readdir(home.path('nodes')).catch(undefinedIfCode('ENOENT'))) ?? [];
  const volumes: NodeVolume[] = [];
  for (const node of nodes.sort())
    for (const volume of await volumesOf(home.path('nodes', node))) volumes.push({ ...volume, node });
  return volumes;
}

/**
 * Moves all volume data out of the cluster's directory. Returns a message that tells the user where the data
 * is, or an empty string if there are no volumes.
 */
export async function keepVolumes(home: ClusterHome, record: ClusterRecord): Promise<string> {
  const volumes = (await clusterVolumes(home, volumesOfStoppedNode)).filter((volume) => !holdsImages(volume));
  if (volumes.length === 0) return '';
  refuseEncrypted(volumes);
  refuseEqualNames(volumes);
  const { mtime } = await stat(home.recordFile);
  const directory = join(`${home.directory}.volumes`, compactTimestamp(mtime.getTime()));
  // With mode 0711, only the directory's owner can list the volume names. This matches the directory in which
  // the node stored the volumes.
  await mkdir(directory, { recursive: true, mode: 0o711 });
  const own = ownNodes(record).map(({ name }) => name);
  const kept: NodeVolume[] = [];
  for (const { image, ...volume } of volumes) {
    // If a volume's node was provisioned by a node pool, that node will not exist when the cluster is
    // recreated. Assign the volume to the first node that `gantry up` creates instead. This works because
    // every local node can access the volume's directory.
    const node = own.includes(volume.node) ? volume.node : (own[0] ?? volume.node);
    const moved = { ...volume, node, path: join(directory, volume.name) };
    const manifest = manifestOf(moved);
    if (manifest) await writeFile(`${moved.path}.json`, `${JSON.stringify(manifest, null, 2)}\n`);
    if (image === undefined) await moveDirectory(volume.path, moved.path);
    else await copyOutOfImage(volume.path, moved.path);
    kept.push(moved);
  }
  const up = `gantry up${clusterNameFlag(home.name)} --agent-flag allow-host-path=${directory}:rw`;
  const again = kept.some(({ spec }) => spec?.claimRef)
    ? `To use the data again, run this before you apply your workloads:\n  ${up} -f ${directory}\n${convertHint}`
    : `To use the data again, run this command, then mount the data as a hostPath volume:\n  ${up}\n`;
  // The files of a rootless cluster can belong to the user's subordinate IDs.
  const remove = `${record.rootless ? 'unshare --map-auto --map-root-user ' : ''}rm -r`;
  return `The data of these volumes was kept:\n${volumeLines(kept)}${again}To delete it:\n  ${remove} ${directory}\n`;
}

/** Throws if a volume that would be kept is encrypted, because its key is among the cluster's objects. */
export function refuseEncrypted(volumes: readonly NodeVolume[]): void {
  const encrypted = volumes.filter((volume) => isEncrypted(volume) && !holdsImages(volume));
  if (encrypted.length === 0) return;
  throw new ApiError(
    'Conflict',
    `these volumes are encrypted, and their keys would be deleted with the cluster:\n${volumeLines(encrypted)}pass --keep-data to keep the cluster, or back up what you need and pass --delete-volumes`,
  );
}

/**
 * Returns whether this is a volume of the image registry. `gantry down` does not keep it, because the images'
 * names and tags are stored in the cluster's objects, which it deletes.
 */
function holdsImages({ spec }: NodeVolume): boolean {
  return isReplicaKey(spec?.claimRef ?? {});
}

/**
 * Throws if two nodes have a volume of the same name, because one would overwrite the other. This happens if a claim
 * is provisioned again on another node, for example after a restore.
 */
function refuseEqualNames(volumes: readonly NodeVolume[]): void {
  const counts = countByKey(volumes, ({ name }) => name);
  const equal = volumes.filter(({ name }) => counts.get(name) !== 1);
  if (equal.length === 0) return;
  throw new ApiError(
    'Conflict',
    `these volumes have the same name on different nodes:\n${volumeLines(equal)}move all but one of each name out of the cluster's directory and run the command again, or pass --keep-data or --delete-volumes`,
  );
}

/**
 * Moves a directory, also to another file system. After an interruption, either the source or the target can be the
 * incomplete one, so the next attempt copies over the target and never empties it.
 */
async function moveDirectory(path: string, target: string): Promise<void> {
  try {
    await rename(path, target);
  } catch (error) {
    if (!hasCode(error, 'EXDEV')) throw error;
    await runCommand('cp', ['--archive', '--remove-destination', '-T', path, target], noTimeout);
    await runCommand('sync', ['--file-system', dirname(target)], noTimeout);
    await removeFiles(path);
  }
}

/**
 * Copies a volume's files out of its disk image. The copy is renamed to `target` only when it is complete and
 * synced to disk, because the image is deleted afterwards.
 */
async function copyOutOfImage(path: string, target: string): Promise<void> {
  const unfinished = `${target}.unfinished`;
  try {
    await withImage(path, async (data) => {
      for (const interrupted of [unfinished, target]) await removeFiles(interrupted);
      // Return the image's unused blocks to the disk, to make room for the copy.
      await tryCommand('fstrim', [mountOfImage(path)], noTimeout);
      await runCommand('cp', ['--archive', '-T', data, unfinished], noTimeout);
      await runCommand('sync', ['--file-system', unfinished], noTimeout);
      await rename(unfinished, target);
    });
  } catch (error) {
    await removeFiles(unfinished);
    throw new ApiError(
      'Conflict',
      `cannot copy the files out of ${imageFileOf(path)}: ${messageOf(error)}; the image is unchanged, so fix the cause and run the command again, or pass --keep-data or --delete-volumes`,
    );
  }
  await removeImage(path);
}

/**
 * Returns a manifest that recreates a retained PersistentVolume together with its PersistentVolumeClaim. The
 * claim is included so that it binds to the retained volume. If the user created the claim later, together
 * with a task, it could be bound to a new, empty volume instead.
 */
function manifestOf({ name, path, node, spec }: NodeVolume): object | undefined {
  if (!spec?.claimRef) return undefined;
  const { accessModes, capacity, storageClassName = '' } = spec;
  const claim = { namespace: spec.claimRef.namespace, name: spec.claimRef.name };
  const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: claim.namespace } };
  const items = [
    ...(claim.namespace === defaultNamespace ? [] : [namespace]),
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name, annotations: { [keptVolumeAnnotation]: 'true' } },
      spec: {
        accessModes,
        capacity,
        storageClassName,
        claimRef: claim,
        local: { path },
        nodeAffinity: affinityTo(node),
        persistentVolumeReclaimPolicy: 'Retain',
      },
    },
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: claim,
      // Omit storageClassName if it is the default class. The user's original manifest may name no class, and
      // applying that manifest again must not change this claim.
      spec: {
        accessModes,
        resources: { requests: capacity },
        ...(storageClassName === localClassName ? {} : { storageClassName }),
      },
    },
  ];
  return { apiVersion: 'v1', kind: 'List', items };
}
