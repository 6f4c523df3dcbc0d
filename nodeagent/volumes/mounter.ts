/**
 * The interface of a mounter, which makes volumes of some types available on the node. `VolumeMounts` calls the
 * mounters in the background, and never makes two calls for one volume at once.
 *
 * Invariant: a mounter never accesses the volume's files in the agent's own process. A call to an unresponsive
 * server would hold one of the few threads that all of the agent's file operations share.
 */
import type { PersistentVolume } from '../../api/kinds/resources.ts';
import type { AccessMode } from '../../api/kinds/storage/persistent-volume-claim.ts';
import type { HostPathType } from '../../api/kinds/tasks/volume-types/host-path.ts';

/** One task's use of one volume. It is saved on the node's disk before the volume is mounted. */
export interface VolumeUse {
  task: { uid: string; namespace: string; name: string; serviceAccountName?: string; fsGroup?: number };
  /** The name of the volume in the task's spec. */
  name: string;
  /** The PersistentVolume as it was when the task first mounted it. */
  volume: PersistentVolume;
  /** Set for an inline volume of the task's spec. `volume` is then built from that spec, and is not in the API. */
  isInline?: true;
  accessMode: AccessMode;
  /** Whether the task may only read. Its containers get read-only mounts whatever the mounter does. */
  readOnly: boolean;
  /** An empty directory that the mounter may mount on. All of the node's users of the volume share it. */
  mountPoint: string;
}

export interface Mounted {
  /** The path on the node at which the task finds the volume's files. */
  path: string;
  /** If set, `path` is a host path of this type, which the node must allow. */
  hostPathType?: HostPathType;
  /** Whether the volume itself is read-only. */
  readOnly?: boolean;
  /** Whether the agent changes the group of the files to the task's fsGroup. */
  appliesFsGroup?: boolean;
}

export interface Mounter {
  /** The volume types that the mounter can mount now, as `volumeTypeOf` names them. */
  types(): readonly string[];
  /** Whether this mounter handles a use although no mounter lists its type now, as when a CSI driver is restarting. */
  isResponsibleFor?(use: VolumeUse): boolean;
  /**
   * Called before every start of a container, also after a restart of the agent or the machine. If the volume
   * is mounted already, the call must succeed without the API server. It must replace a broken mount.
   * The task's author sees the error's message. `signal` is aborted when the task ends or the agent stops.
   */
  mount(use: VolumeUse, signal: AbortSignal): Promise<Mounted>;
  /**
   * Called after the task's containers are gone, even if `mount` failed, and repeated until it succeeds.
   * `isLast` is true if no other task on the node uses the volume. Whatever is still mounted on `mountPoint`
   * afterwards is unmounted by the caller.
   */
  unmount?(use: VolumeUse, options: { isLast: boolean; signal: AbortSignal }): Promise<void>;
}
