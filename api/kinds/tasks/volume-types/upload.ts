/** The `upload` volume type: a temporary directory that starts with the files of an Upload. */
import { objectNameCauses } from '../../causes.ts';
import { defineVolumeType } from './volume-type.ts';

export const upload = defineVolumeType({
  inline: {
    schema: ({ describedObject, text }) =>
      describedObject(
        'A temporary directory like an emptyDir, which initially holds the files of an Upload. Each task has its own copy. gantry run uses this volume for the working directory.',
        { name: text('The name of an Upload in the same namespace.') },
      ),
    protobuf: false,
    validate: ({ name }, path) => objectNameCauses(name, `${path}.name`),
    podSecurity: { level: 'restricted' },
    references: ({ name }) => [{ kind: 'Upload', name }],
    describe: () => 'upload',
    needsNodeSupport: false,
  },
  persistent: false,
});
