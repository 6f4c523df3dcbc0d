/**
 * Decides the next step for a PersistentVolumeClaim that has no volume yet. Pure functions.
 *
 * A scheduler that has chosen a node for the claim's first task writes it to the annotation
 * `volume.kubernetes.io/selected-node`. For an external provisioner, the controller then adds the annotation
 * that the provisioner waits for. For Gantry's own provisioner, it creates the volume. Gantry's scheduler
 * needs neither step for local volumes (api/server/binding/bind-claims.ts).
 */

import type { Node, PersistentVolumeClaim, StorageClass } from '../../../api/kinds/resources.ts';
import {
  canEncrypt,
  cannotEncryptMessage,
  encryptsVolumes,
} from '../../../api/kinds/storage/encrypted-volume.ts';
import { localVolume } from '../../../api/kinds/storage/local-volume.ts';
import { sharedClassName } from '../../../api/kinds/storage/shared-storage.ts';
import {
  isExternalProvisioner,
  localProvisioner,
  provisionerAnnotations,
  selectedNodeAnnotation,
  selectedNodeOf,
  unsupportedClaimReason,
} from '../../../api/kinds/storage/volume-names.ts';
import { builtInProvisioners } from './provisioners.ts';
import type { ProvisioningAction } from './provisioning-actions.ts';

export interface ProvisioningFacts {
  storageClass: StorageClass | undefined;
  /** The node in the claim's selected-node annotation, if that node exists. */
  selectedNode: Node | undefined;
}

export function decideProvisioning(
  claim: PersistentVolumeClaim,
  { storageClass, selectedNode }: ProvisioningFacts,
): ProvisioningAction[] {
  const { provisioner = '', volumeBindingMode } = storageClass ?? {};
  const selected = selectedNodeOf(claim);
  if (selected === undefined && volumeBindingMode === 'WaitForFirstConsumer') return [waitsForTask];
  if (!storageClass || (provisioner !== localProvisioner && !isExternalProvisioner(provisioner)))
    return selected === undefined
      ? [noProvisionerEvent(claim, storageClass)]
      : deselect(`no available PersistentVolume that node ${selected} can mount matches the claim`);
  if (selected !== undefined && !selectedNode) return deselect(`node ${selected} does not exist`);
  const builtIn = builtInProvisioners.get(provisioner);
  if (builtIn) return builtIn(claim, storageClass, selectedNode);
  return selectedNode && provisioner === localProvisioner
    ? provisionLocally(claim, storageClass, selectedNode)
    : askProvisioner(claim, provisioner);
}

/** Reports why the selected node can get no volume, and removes the annotation so that the scheduler retries. */
export function deselect(message: string): ProvisioningAction[] {
  return [
    { do: 'annotate', annotations: { [selectedNodeAnnotation]: null } },
    { do: 'tell', type: 'Warning', reason: 'ProvisioningFailed', message },
  ];
}

function provisionLocally(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  { metadata: { name: node }, status }: Node,
): ProvisioningAction[] {
  const directory = status.volumeDirectory;
  const unsupported = unsupportedClaimReason(claim);
  if (unsupported !== undefined) return deselect(`the claim ${unsupported}`);
  if (claim.spec.accessModes.some((mode) => mode === 'ReadWriteMany' || mode === 'ReadOnlyMany'))
    return deselect('the claim requests ReadWriteMany or ReadOnlyMany, which local volumes do not support');
  if (directory === undefined) return deselect(`node ${node} has no directory for persistent volumes`);
  if (encryptsVolumes(storageClass) && !canEncrypt(status)) return deselect(cannotEncryptMessage(node));
  return [{ do: 'provision', volume: localVolume(claim, storageClass, { node, directory }) }];
}

function askProvisioner({ metadata }: PersistentVolumeClaim, provisioner: string): ProvisioningAction[] {
  if (provisionerAnnotations.some((name) => metadata.annotations?.[name] !== provisioner)) {
    const annotations = Object.fromEntries(provisionerAnnotations.map((name) => [name, provisioner]));
    return [{ do: 'annotate', annotations }];
  }
  const message = `waiting for the external provisioner ${provisioner} to create a volume; if this lasts, check that the provisioner is running`;
  return [{ do: 'tell', type: 'Normal', reason: 'ExternalProvisioning', message }];
}

const waitsForTask: ProvisioningAction = {
  do: 'tell',
  type: 'Normal',
  reason: 'WaitForFirstConsumer',
  message: 'waiting for first consumer to be created before binding',
};

function noProvisionerEvent(
  { spec }: PersistentVolumeClaim,
  storageClass: StorageClass | undefined,
): ProvisioningAction {
  const hint =
    spec.storageClassName === sharedClassName
      ? "; an administrator adds the class with 'gantry storage enable'"
      : '';
  const named = JSON.stringify(spec.storageClassName ?? '');
  const problem = spec.storageClassName && !storageClass ? 'does not exist' : 'does not provision volumes';
  const message = `storage class ${named} ${problem}, and no available PersistentVolume of that class matches the size, access modes and selector of this claim${hint}`;
  return { do: 'tell', type: 'Normal', reason: 'FailedBinding', message };
}
