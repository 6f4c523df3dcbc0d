/**
 * Recognizes encrypted local volumes and the Secrets that hold their keys (design 0144). Pure functions.
 *
 * Invariant: a volume's path says whether it is encrypted. The path cannot change, and an agent that does not know
 * encryption refuses it, so no edit and no rollback makes a node create or serve such a volume in plain form.
 */
import { sha256Hex } from '../../../lib/sha256.ts';
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { systemNamespace } from '../names.ts';
import { nodeOfVolume } from './volume-names.ts';

/**
 * Annotation on PersistentVolumeClaim, set by the storage controllers. "true" if the claim's volume is encrypted. The
 * StorageClass parameter of the same name turns encryption on.
 */
export const encryptedAnnotation = 'gantry.dev/encrypted';
/** The name has a prefix, because several CSI drivers have a parameter `encrypted` of their own. */
export const encryptedParameter = encryptedAnnotation;

/** What a node lists in `status.volumeTypes` if it can encrypt local volumes. */
export const encryptedVolumeType = 'encrypted';

/** The subdirectory of a node's volume directory that holds them. No volume's name has an underscore. */
export const encryptedDirectory = '_encrypted';

/** The type of the Secret with a volume's key, and the key's name in its data. */
export const volumeKeyType = 'gantry.dev/volume-key';
export const volumeKeyField = 'key';
/** AES-256-XTS takes two keys of 32 bytes. */
export const volumeKeyBytes = 64;

interface Volume {
  metadata: Pick<ObjectMeta, 'name'>;
  spec: Parameters<typeof nodeOfVolume>[0]['spec'] & { local?: { path: string } | undefined };
}

export function encryptsVolumes(
  storageClass: { parameters?: Record<string, string> | undefined } | undefined,
): boolean {
  return storageClass?.parameters?.[encryptedParameter] === 'true';
}

/** Returns the path of a new local volume in a node's `status.volumeDirectory`. */
export function localVolumePath(directory: string, name: string, isEncrypted: boolean): string {
  return isEncrypted ? `${directory}/${encryptedDirectory}/${name}` : `${directory}/${name}`;
}

export function isEncryptedPath(path: string): boolean {
  return path.split('/').at(-2) === encryptedDirectory;
}

export function isEncryptedVolume({ spec }: Pick<Volume, 'spec'>): boolean {
  return isEncryptedPath(spec.local?.path ?? '');
}

export function canEncrypt({ volumeTypes = [] }: { volumeTypes?: readonly string[] | undefined }): boolean {
  return volumeTypes.includes(encryptedVolumeType);
}

export function cannotEncryptMessage(node: string): string {
  return `node ${node} cannot encrypt volumes; it needs a current agent that runs as root, ext4 with encryption, loop devices, e2fsprogs and xfsprogs`;
}

/** The name depends on the node, because after a restore two nodes can hold different volumes of the same name. */
export function volumeKeyName(volume: string, node: string): string {
  return `volume-key-${volume}-${sha256Hex(node, 8)}`;
}

/** Returns the name of the Secret in kube-system that holds the volume's key, or undefined for a plain volume. */
export function keyNameOf(volume: Volume): string | undefined {
  const node = isEncryptedVolume(volume) ? nodeOfVolume(volume) : undefined;
  return node === undefined ? undefined : volumeKeyName(volume.metadata.name, node);
}

/** Returns the name of the volume whose key a Secret holds, or undefined for any other Secret. */
export function volumeNameOfKey({
  namespace,
  name,
}: {
  namespace?: string | undefined;
  name: string;
}): string | undefined {
  return namespace === systemNamespace ? /^volume-key-(.+)-[0-9a-f]{8}$/.exec(name)?.[1] : undefined;
}
