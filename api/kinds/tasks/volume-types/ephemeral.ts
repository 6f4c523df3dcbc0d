/** The `ephemeral` volume type: a claim that is created for one task and deleted with it. */
import { forbidden } from '../../causes.ts';
import { defineVolumeType } from './volume-type.ts';

/** The metadata fields that a claim template may set. Go clients always send an empty creationTimestamp. */
const allowedMetadata = ['labels', 'annotations', 'creationTimestamp'];

export const ephemeral = defineVolumeType({
  inline: {
    schema: ({ claimSpecShape, describedObject, objectMetaShape, optional }) =>
      describedObject(
        'A volume from a PersistentVolumeClaim that is created for the task and deleted with it.',
        {
          volumeClaimTemplate: describedObject(
            'The labels, annotations and spec of the claim, which is named <task>-<volume>.',
            { metadata: optional(objectMetaShape), spec: claimSpecShape },
          ),
        },
      ),
    protobuf: {
      field: 29,
      messages: [
        'EphemeralVolumeSource: 1 volumeClaimTemplate PersistentVolumeClaimTemplate',
        'PersistentVolumeClaimTemplate: 1 metadata+ ObjectMeta, 2 spec+ PersistentVolumeClaimSpec',
      ],
    },
    validate: ({ volumeClaimTemplate: { metadata = {}, spec } }, path, parts) => [
      ...Object.entries(metadata)
        .filter(([field, value]) => value && !allowedMetadata.includes(field))
        .map(([field]) =>
          forbidden(
            `${path}.volumeClaimTemplate.metadata.${field}`,
            'only labels and annotations can be set',
          ),
        ),
      ...parts.claimSpecCauses(spec, `${path}.volumeClaimTemplate.spec`),
    ],
    podSecurity: { level: 'restricted' },
    references: ({ volumeClaimTemplate }) => [{ kind: 'ClaimTemplate', template: volumeClaimTemplate }],
    describe: () => 'ephemeral',
    needsNodeSupport: true,
  },
  persistent: false,
});
