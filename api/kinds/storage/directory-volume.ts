/**
 * The provisioner of volumes in a directory that every node has mounted. Each volume is a `hostPath`
 * PersistentVolume for a subdirectory. Its type is Directory, so no agent ever creates it: a node on which the
 * shared directory is not mounted refuses the volume. Pure functions.
 */
import type { Cause } from '../../meta/api-error.ts';
import { isPlainPath } from '../../meta/names.ts';
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { hasData, provisionedByAnnotation } from './volume-names.ts';

/** The provisioner of volumes that are subdirectories of a directory which the nodes share. */
export const directoryProvisioner = 'gantry.dev/shared-directory';
/** Finalizer on PersistentVolume, set by the shared directory controller. Waits for the reclaim policy. */
export const directoryFinalizer = 'gantry.dev/shared-directory';
/** The file that an administrator creates in the shared directory. It proves that the directory is mounted. */
export const directoryMarker = '.gantry-volumes';

export function isDirectoryVolume({ metadata }: { metadata: ObjectMeta }): boolean {
  return metadata.annotations?.[provisionedByAnnotation] === directoryProvisioner;
}

/** Reports whether the volume's subdirectory has yet to be created. Its claim is bound only after that. */
export function awaitsDirectory(volume: { metadata: ObjectMeta }): boolean {
  return isDirectoryVolume(volume) && !hasData(volume);
}

/** Validates a StorageClass. Returns no causes for the classes of other provisioners. */
export function directoryClassCauses(storageClass: {
  provisioner: string;
  parameters?: Record<string, string>;
  mountOptions?: string[];
  allowVolumeExpansion?: boolean;
}): Cause[] {
  const { provisioner, parameters: { path = '', ...others } = {}, mountOptions = [] } = storageClass;
  if (provisioner !== directoryProvisioner) return [];
  const causes = Object.keys(others).map((name) => ({
    field: `parameters[${name}]`,
    message: `is not a parameter of ${directoryProvisioner}, which has only path`,
  }));
  if (!isPlainPath(path))
    causes.push({ field: 'parameters[path]', message: 'must be an absolute path below / without ..' });
  if (mountOptions.length > 0)
    causes.push({
      field: 'mountOptions',
      message: 'must be empty, because you mount the directory yourself',
    });
  if (storageClass.allowVolumeExpansion)
    causes.push({
      field: 'allowVolumeExpansion',
      message: 'must be false, because these volumes have no size limit',
    });
  return causes;
}
