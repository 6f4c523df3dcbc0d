/** The interface between the populate controller and the kinds that a claim can name as its data source. */

import type { PersistentVolume, Resource } from '../../../../api/kinds/resources.ts';
import { encryptedParameter } from '../../../../api/kinds/storage/encrypted-volume.ts';
import type { KubeObject } from '../../../../api/meta/object-meta.ts';
import type { Caches, ReconcileContext } from '../../../../client/controller.ts';
import type { DataTask } from '../data-task.ts';

/** Where a data task sees the empty volume that it fills. */
export const targetPath = '/target';

/** Why a source cannot be used now. It becomes a condition and an event on the user's object. */
export interface SourceProblem {
  reason: string;
  message: string;
}

/** The part of a data task that writes a source's files to `targetPath`. */
export type FillWork = Omit<DataTask, 'name' | 'purpose' | 'node'>;

export interface SourceData {
  /** The smallest volume that may receive the data. */
  bytes: number;
  /** Whether the data comes from an encrypted volume, so that only another such volume may receive it. */
  isEncrypted: boolean;
  /** The only node that can read the data. Unset if any node can. */
  node?: string | undefined;
  /** The volume that holds the data. The node must be able to mount it. */
  volume?: PersistentVolume;
  /** A limitation of the copy that the user must know about. It is added to the condition's message. */
  caveat?: string | undefined;
  /**
   * Returns the work of the data task, just before each attempt. It may create objects that the task needs. The
   * caller mounts the volume, empties it before the script, and syncs it afterwards.
   */
  work(
    task: Pick<DataTask, 'name' | 'node'> & { volume: string },
    context: ReconcileContext,
  ): FillWork | Promise<FillWork>;
}

export interface DataSource<T extends KubeObject = KubeObject> {
  /** The kind that claims name. The controller looks for the object only in the claim's own namespace. */
  resource: Resource<T>;
  /** Further kinds that `resolve` reads from the cache. PersistentVolumes and claims are always there. */
  reads?: readonly Resource<KubeObject>[];
  resolve(source: T, caches: Caches): SourceData | SourceProblem;
}

export const encryptedSource: SourceProblem = {
  reason: 'SourceEncrypted',
  message: `the source is encrypted, and the claim's volume would not be; create the claim again with a StorageClass that has the parameter ${encryptedParameter}: "true"`,
};

export function isProblem(source: SourceData | SourceProblem): source is SourceProblem {
  return 'reason' in source;
}
