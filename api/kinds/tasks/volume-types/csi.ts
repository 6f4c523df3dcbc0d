/** The `csi` volume type: a volume that a CSI driver provides. */
import { type JsonObject, sameJson } from '../../../../lib/json.ts';
import { type Cause, causeIf } from '../../../meta/api-error.ts';
import { csiDriverNameError, dnsLabelError, dnsSubdomainError } from '../../../meta/names.ts';
import { forbidden, objectNameCauses } from '../../causes.ts';
import { defineVolumeType, type SourceSpec } from './volume-type.ts';

export const csi = defineVolumeType({
  inline: {
    schema: ({ atomic, describedObject, flag, optional, stringMap, text }) =>
      describedObject('A volume that a CSI driver provides for the life of the task.', {
        driver: text(
          'The name of the driver. Its CSIDriver object must list Ephemeral in volumeLifecycleModes.',
        ),
        readOnly: optional(flag('If true, the volume is read-only in all containers.')),
        fsType: optional(text('The type of file system to mount, such as ext4.')),
        volumeAttributes: optional(stringMap('Settings that the agent passes to the driver.')),
        nodePublishSecretRef: optional(
          atomic(
            describedObject('A Secret whose data the agent passes to the driver.', {
              name: text('The name of a Secret in the same namespace.'),
            }),
          ),
        ),
      }),
    protobuf: {
      field: 28,
      messages: [
        'CSIVolumeSource: 1 driver+, 2 readOnly flag, 3 fsType text*, 4 volumeAttributes {text}, 5 nodePublishSecretRef LocalObjectReference',
      ],
    },
    validate: ({ driver, nodePublishSecretRef: secret }, path) => [
      ...causeIf(`${path}.driver`, csiDriverNameError(driver)),
      ...(secret ? objectNameCauses(secret.name, `${path}.nodePublishSecretRef.name`) : []),
    ],
    podSecurity: { level: 'restricted' },
    references: ({ nodePublishSecretRef: secret }) =>
      secret ? [{ kind: 'Secret', name: secret.name, isCredential: true }] : [],
    describe: () => 'csi',
    needsNodeSupport: true,
    listedAs: ({ driver }) => csiVolumeType(driver),
  },
  persistent: {
    schema: ({ atomic, describedObject, flag, optional, stringMap, text }) => {
      const secret = (call: string) =>
        optional(
          atomic(
            describedObject(`A Secret whose data the driver gets in ${call}.`, {
              name: text('The name of the Secret.'),
              namespace: text('The namespace of the Secret.'),
            }),
          ),
        );
      return describedObject('A volume of a CSI driver.', {
        driver: text('The name of the driver.'),
        volumeHandle: text("The driver's ID of the volume.", { minLength: 1 }),
        readOnly: optional(flag('If true, the volume is read-only in all containers.')),
        fsType: optional(text('The type of file system to mount, such as ext4.')),
        volumeAttributes: optional(stringMap('Settings that the agent passes to the driver.')),
        controllerPublishSecretRef: secret('ControllerPublishVolume'),
        controllerExpandSecretRef: secret('ControllerExpandVolume'),
        nodeStageSecretRef: secret('NodeStageVolume'),
        nodePublishSecretRef: secret('NodePublishVolume'),
        nodeExpandSecretRef: secret('NodeExpandVolume'),
      });
    },
    protobuf: {
      field: 22,
      messages: [
        `CSIPersistentVolumeSource: 1 driver+, 2 volumeHandle+, 3 readOnly flag?, 4 fsType, 5 volumeAttributes {text},
          6 controllerPublishSecretRef SecretReference, 7 nodeStageSecretRef SecretReference,
          8 nodePublishSecretRef SecretReference, 9 controllerExpandSecretRef SecretReference,
          10 nodeExpandSecretRef SecretReference`,
      ],
    },
    validate: (spec, old) => persistentCauses(spec, old),
    pathOnNode: () => undefined,
    usesMountOptions: true,
    nodeSecrets: ({
      nodeStageSecretRef: stage,
      nodePublishSecretRef: publish,
      nodeExpandSecretRef: expand,
    }) => [stage, publish, expand],
    // The agent reports the expansion of the file system in the claim's status.
    nodeReadsClaim: true,
    listedAs: ({ driver }) => csiVolumeType(String(driver)),
  },
});

/** Returns the name of a driver's volumes in a Node's `status.volumeTypes`. */
export function csiVolumeType(driver: string): string {
  return `csi/${driver}`;
}

const path = 'spec.csi';
/** The fields that can be added to an existing volume, so that a volume can be expanded later. */
const expandSecrets = ['controllerExpandSecretRef', 'nodeExpandSecretRef'];

function persistentCauses({ source }: SourceSpec<object>, old: SourceSpec<object> | undefined): Cause[] {
  const [next, before] = [setFields(source), setFields(old?.source)];
  if (!old) return [...causeIf(`${path}.driver`, csiDriverNameError(next['driver'])), ...secretCauses(next)];
  const added = expandSecrets.filter((field) => old.source && field in next && !(field in before));
  const kept = Object.fromEntries(Object.entries(next).filter(([field]) => !added.includes(field)));
  return sameJson(kept, before)
    ? secretCauses(next, added)
    : [forbidden(path, 'is immutable after creation')];
}

function secretCauses(source: JsonObject, fields = Object.keys(source)): Cause[] {
  return fields
    .filter((field) => field.endsWith('SecretRef'))
    .flatMap((field) => {
      const { name, namespace } = source[field] as { name: string; namespace: string };
      return [
        ...causeIf(`${path}.${field}.name`, dnsSubdomainError(name)),
        ...causeIf(`${path}.${field}.namespace`, dnsLabelError(namespace)),
      ];
    });
}

/** Leaves out empty values, which equal unset ones. Protobuf clients cannot tell the two apart. */
function setFields(source: object = {}): JsonObject {
  const isEmpty = (value: unknown): boolean =>
    value === null || value === '' || value === false || sameJson(value, {});
  return Object.fromEntries(Object.entries(source).filter(([, value]) => !isEmpty(value)));
}
