/** The volume types of Kubernetes that the API accepts although no node can mount them. */
import { inlineTypes, persistentTypes } from './volume-types/volume-types.ts';

/** Types that both Pods and PersistentVolumes can have. Where Gantry declares one, it counts as supported. */
const kubernetesTypes = [
  'awsElasticBlockStore',
  'azureDisk',
  'azureFile',
  'cephfs',
  'cinder',
  'fc',
  'flexVolume',
  'flocker',
  'gcePersistentDisk',
  'glusterfs',
  'iscsi',
  'photonPersistentDisk',
  'portworxVolume',
  'quobyte',
  'rbd',
  'scaleIO',
  'storageos',
  'vsphereVolume',
] as const;

export type KubernetesVolumeType = (typeof kubernetesTypes)[number];

export const unsupportedPodVolumeTypes = [...kubernetesTypes, 'gitRepo'].filter(
  (type) => !inlineTypes.has(type),
);
export const unsupportedPersistentTypes = kubernetesTypes.filter((type) => !persistentTypes.has(type));
