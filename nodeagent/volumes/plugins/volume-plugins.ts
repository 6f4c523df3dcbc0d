/** The plugin of each volume type. The type checker requires one for every type that api/kinds declares. */
import { encryptedVolumeType } from '../../../api/kinds/storage/encrypted-volume.ts';
import type { Volume } from '../../../api/kinds/tasks/task-volumes.ts';
import {
  inlineSourcesOf,
  inlineTypes,
  type VolumeTypeName,
} from '../../../api/kinds/tasks/volume-types/volume-types.ts';
import type { NodeFacts } from '../../node/node-facts.ts';
import type { Mounter } from '../mounter.ts';
import { cephfs } from './cephfs.ts';
import { ephemeral, persistentVolume, persistentVolumeClaim } from './claims.ts';
import { csi } from './csi.ts';
import { emptyDir } from './empty-dir.ts';
import { configMap, downwardAPI, projected, secret } from './files.ts';
import { foreign } from './foreign.ts';
import { hostPath, local } from './host-path.ts';
import { image } from './image.ts';
import { nfs } from './nfs.ts';
import { upload } from './upload.ts';
import type { InlinePlugin, MounterServices, VolumePlugin } from './volume-plugin.ts';

const plugins: { [N in VolumeTypeName]: VolumePlugin<N> } = {
  cephfs,
  configMap,
  csi,
  downwardAPI,
  emptyDir,
  ephemeral,
  foreign,
  hostPath,
  image,
  local,
  nfs,
  persistentVolume,
  persistentVolumeClaim,
  projected,
  secret,
  upload,
};

/** Returns the source and plugin of a task's volume, or undefined if this agent does not know its type. */
export function findPlugin(
  volume: Volume | undefined,
): { source: unknown; plugin: InlinePlugin } | undefined {
  const [found] = inlineSourcesOf(volume ?? {});
  return found && { source: found.source, plugin: plugins[found.name as VolumeTypeName].inline! };
}

/** Returns the size limit of a volume whose disk usage the agent measures, or undefined for any other volume. */
export function diskLimitOf(volume: Volume): string | undefined {
  const found = findPlugin(volume);
  return found?.plugin.diskLimit?.(found.source);
}

export function createMounters(services: MounterServices): Mounter[] {
  return Object.values(plugins).flatMap((plugin) => plugin.mounter?.(services) ?? []);
}

/** Returns the node's `status.volumeTypes`. A node that runs tasks as plain processes has none. */
export function nodeVolumeTypes(node: NodeFacts): string[] {
  if (!node.mounts) return [];
  const withoutMounter = Object.entries(plugins).filter(
    ([name, { inline, mounter }]) =>
      inlineTypes.get(name)?.needsNodeSupport && !mounter && (inline?.isAvailable?.(node) ?? true),
  );
  const encrypted = node.claims?.encrypts ? [encryptedVolumeType] : [];
  return [...withoutMounter.map(([name]) => name), ...node.mounts.types, ...encrypted];
}
