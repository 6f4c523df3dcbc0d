/** The requests and the response with which a backup file is restored. The API server and its clients share these. */

export const restorePath = '/restore';
/**
 * The path that restores one namespace. A query parameter would be unsafe, because an older API server would ignore
 * it and restore the whole cluster.
 */
export const namespaceRestorePath = '/restore-namespace';

/** `keep` leaves an existing object as it is, and `skip` leaves out an object of the backup. */
export type RestoreEffect = 'put back' | 'change' | 'remove' | 'end' | 'keep' | 'skip';

export interface RestoreChange {
  effect: RestoreEffect;
  kind: string;
  namespace?: string | undefined;
  name: string;
  /** The reason for the effect, or what controllers do as a result. */
  detail?: string | undefined;
}

/** The path on a node's agent that lists the local volumes on its disk, as `HeldVolumes`. */
export const heldVolumesPath = '/stats/volumes';

export interface HeldVolumes {
  paths: string[];
}

export interface RestoredVolume {
  name: string;
  node: string;
  path: string;
  /** The claim that is put back with the volume, as `namespace/name`. */
  claim?: string | undefined;
}

export interface RestoreReport {
  /** The time, the cluster and the store revision of the backup. */
  time: string;
  cluster: string;
  revision: number;
  entries: number;
  changes: RestoreChange[];
  /** The objects that differ from the backup afterwards. Older API servers omit this field and the next. */
  exceptions?: RestoreChange[];
  /** The settings of the cluster that differ from those of the backup. */
  warnings?: string[];
  /** The VolumeBackups that are put back, each with the tag of its data in its target. */
  volumeBackups?: { namespace: string; name: string; targetName: string; tag: string }[];
  /** The local volumes that are put back, and that had data at the time of the backup. */
  volumes?: RestoredVolume[];
  /** The claims that are put back without a volume, because they had none at the time of the backup. */
  unboundClaims?: { namespace: string; name: string }[];
  /** The UID that the restored namespace has in the backup. */
  namespaceUid?: string | undefined;
}
