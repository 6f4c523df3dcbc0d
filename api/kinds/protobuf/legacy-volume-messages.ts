/**
 * The protobuf messages of Kubernetes' older volume types. The API accepts them all, but nodes can mount only the
 * PersistentVolumes of `cephfs`.
 */
import type { KubernetesVolumeType } from '../tasks/unsupported-volumes.ts';
import type { FieldsOf } from './message-fields.ts';

interface LegacyType {
  /** The field number in a Pod's volume. */
  inline: number;
  /** The field number in a PersistentVolume's spec. */
  persistent?: number;
  /** The fields in the notation of notation.ts. `SECRET` stands for the type of a reference to a Secret. */
  fields: string;
  /** The fields that only a PersistentVolume has. */
  persistentFields?: string;
  /** The type of `SECRET` in a PersistentVolume, if it is not SecretReference. */
  persistentSecret?: string;
}

const disk = '2 fsType, 3 partition number?, 4 readOnly flag?';

const legacyTypes = {
  awsElasticBlockStore: { inline: 4, persistent: 2, fields: `1 volumeID+, ${disk}` },
  azureDisk: {
    inline: 22,
    persistent: 16,
    fields: '1 diskName+, 2 diskURI+, 3 cachingMode text*, 4 fsType text*, 5 readOnly flag, 6 kind text*',
  },
  azureFile: {
    inline: 18,
    persistent: 13,
    fields: '1 secretName+, 2 shareName+, 3 readOnly flag?',
    persistentFields: '4 secretNamespace+ text*',
  },
  cephfs: {
    inline: 14,
    persistent: 9,
    fields: '1 monitors+ text[], 2 path, 3 user, 4 secretFile, 5 secretRef SECRET, 6 readOnly flag?',
  },
  cinder: {
    inline: 13,
    persistent: 8,
    fields: '1 volumeID+, 2 fsType, 3 readOnly flag?, 4 secretRef SECRET',
  },
  fc: {
    inline: 17,
    persistent: 10,
    fields: '1 targetWWNs text[], 2 lun number, 3 fsType, 4 readOnly flag?, 5 wwids text[]',
  },
  flexVolume: {
    inline: 12,
    persistent: 12,
    fields: '1 driver+, 2 fsType, 3 secretRef SECRET, 4 readOnly flag?, 5 options {text}',
  },
  flocker: { inline: 15, persistent: 11, fields: '1 datasetName, 2 datasetUUID' },
  gcePersistentDisk: { inline: 3, persistent: 1, fields: `1 pdName+, ${disk}` },
  gitRepo: { inline: 5, fields: '1 repository+, 2 revision, 3 directory' },
  glusterfs: {
    inline: 9,
    persistent: 4,
    fields: '1 endpoints+, 2 path+, 3 readOnly flag?',
    persistentFields: '4 endpointsNamespace text*',
  },
  iscsi: {
    inline: 8,
    persistent: 7,
    fields: `1 targetPortal+, 2 iqn+, 3 lun+ number, 4 iscsiInterface, 5 fsType, 6 readOnly flag?, 7 portals text[],
      8 chapAuthDiscovery flag?, 10 secretRef SECRET, 11 chapAuthSession flag?, 12 initiatorName text*`,
  },
  photonPersistentDisk: { inline: 23, persistent: 17, fields: '1 pdID+, 2 fsType' },
  portworxVolume: { inline: 24, persistent: 18, fields: '1 volumeID+, 2 fsType, 3 readOnly flag?' },
  quobyte: {
    inline: 21,
    persistent: 15,
    fields: '1 registry+, 2 volume+, 3 readOnly flag?, 4 user, 5 group, 6 tenant',
  },
  rbd: {
    inline: 11,
    persistent: 6,
    fields:
      '1 monitors+ text[], 2 image+, 3 fsType, 4 pool, 5 user, 6 keyring, 7 secretRef SECRET, 8 readOnly flag?',
  },
  scaleIO: {
    inline: 25,
    persistent: 19,
    fields: `1 gateway+, 2 system+, 3 secretRef+ SECRET*, 4 sslEnabled flag?, 5 protectionDomain, 6 storagePool,
      7 storageMode, 8 volumeName, 9 fsType, 10 readOnly flag?`,
  },
  storageos: {
    inline: 27,
    persistent: 21,
    fields: '1 volumeName, 2 volumeNamespace, 3 fsType, 4 readOnly flag?, 5 secretRef SECRET',
    persistentSecret: 'ObjectReference',
  },
  vsphereVolume: {
    inline: 20,
    persistent: 14,
    fields: '1 volumePath+, 2 fsType, 3 storagePolicyName, 4 storagePolicyID',
  },
} as const satisfies Record<KubernetesVolumeType | 'gitRepo', LegacyType>;

/** The fields of each source, in a Pod's volume or a PersistentVolume. */
export type LegacySources = { [Name in keyof typeof legacyTypes]: SourceFields<(typeof legacyTypes)[Name]> };
type SourceFields<T extends LegacyType> = FieldsOf<T['fields']> & FieldsOf<T['persistentFields']>;

export interface EncodedSource {
  name: string;
  field: number;
  /** The source's message, followed by the messages that only it uses. */
  messages: readonly [string, ...string[]];
}

export const legacyInlineSources: EncodedSource[] = Object.entries<LegacyType>(legacyTypes).map(
  ([name, type]) => ({
    name,
    field: type.inline,
    messages: [`${name}VolumeSource: ${type.fields.replace('SECRET', 'LocalObjectReference')}`],
  }),
);

export const legacyPersistentSources: EncodedSource[] = Object.entries<LegacyType>(legacyTypes).flatMap(
  ([name, type]) => {
    const { persistent: field, fields, persistentFields = '', persistentSecret = 'SecretReference' } = type;
    const message = `${name}PersistentVolumeSource: ${fields.replace('SECRET', persistentSecret)}, ${persistentFields}`;
    return field === undefined ? [] : [{ name, field, messages: [message] as const }];
  },
);
