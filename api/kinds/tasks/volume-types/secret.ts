/** The `secret` volume type: the keys of a Secret as files. */

import { defineVolumeType } from './volume-type.ts';

export const secret = defineVolumeType({
  inline: {
    schema: ({ describedObject, projectionFields, text }) =>
      describedObject(
        'A read-only, memory-backed volume with a file for each key of a Secret. The files are updated when the Secret changes.',
        { secretName: text('The name of the Secret.'), ...projectionFields },
      ),
    protobuf: {
      field: 6,
      messages: [
        'SecretVolumeSource: 1 secretName, 2 items KeyToPath[], 3 defaultMode number, 4 optional flag',
      ],
    },
    validate: (source, path, parts) =>
      parts.validateProjection(source, source.secretName, { path, field: 'secretName' }),
    podSecurity: { level: 'restricted' },
    references: ({ secretName }) => [{ kind: 'Secret', name: secretName }],
    describe: ({ secretName }) => `Secret ${secretName}`,
    needsNodeSupport: false,
  },
  persistent: false,
});
