/**
 * The table of provisioners that run inside Gantry's controllers, other than the local one. The scheduler and the
 * volume controller treat them as external provisioners: with WaitForFirstConsumer the scheduler selects a node
 * first, and the volume controller does not delete their released volumes. Each provisioner therefore has a
 * controller of its own that deletes the data and then the PersistentVolume.
 */

import type { Node, PersistentVolumeClaim, StorageClass } from '../../../api/kinds/resources.ts';
import { directoryProvisioner } from '../../../api/kinds/storage/directory-volume.ts';
import { sharedProvisioner } from '../../../api/kinds/storage/shared-storage.ts';
import type { ProvisioningAction } from './provisioning-actions.ts';
import { provisionInDirectory } from './shared-directory/provision.ts';

/**
 * Decides the next step for a claim without a volume. Usually that is to provision a volume whose claimRef names
 * the claim; the claim controller then binds the two. `node` is unset if the class binds immediately.
 */
export type Provisioner = (
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  node: Node | undefined,
) => ProvisioningAction[];

export const builtInProvisioners = new Map<string, Provisioner>([
  [directoryProvisioner, provisionInDirectory],
  // The operator of shared storage creates these volumes, because only its nodes have Ceph's programs.
  [
    sharedProvisioner,
    () => [
      {
        do: 'tell',
        type: 'Normal',
        reason: 'Provisioning',
        message: "waiting for shared storage to create a volume; if this lasts, see 'gantry storage status'",
      },
    ],
  ],
]);
