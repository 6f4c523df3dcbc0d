/** The `persistentVolumeClaim` volume type: the PersistentVolume that is bound to an existing claim. */
import { objectNameCauses } from '../../causes.ts';
import { defineVolumeType } from './volume-type.ts';

export const persistentVolumeClaim = defineVolumeType({
  inline: {
    schema: ({ describedObject, flag, optional, text }) =>
      describedObject(
        'A persistent volume that outlives the task. The task is scheduled on a node that has the volume.',
        {
          claimName: text('The name of a PersistentVolumeClaim in the same namespace.'),
          readOnly: optional(flag('If true, the volume is read-only in all containers.')),
        },
      ),
    protobuf: { field: 10, messages: ['PersistentVolumeClaimVolumeSource: 1 claimName+, 2 readOnly flag?'] },
    validate: ({ claimName }, path) => objectNameCauses(claimName, `${path}.claimName`),
    podSecurity: { level: 'restricted' },
    references: ({ claimName, readOnly }) => [{ kind: 'PersistentVolumeClaim', name: claimName, readOnly }],
    describe: ({ claimName }) => `claim ${claimName}`,
    needsNodeSupport: false,
  },
  persistent: false,
});
