/** The `configMap` volume type: the keys of a ConfigMap as files. */

import { defineVolumeType } from './volume-type.ts';

export const configMap = defineVolumeType({
  inline: {
    schema: ({ describedObject, projectionFields, text }) =>
      describedObject(
        'A read-only volume with a file for each key of a ConfigMap. The files are updated when the ConfigMap changes.',
        { name: text('The name of the ConfigMap.'), ...projectionFields },
      ),
    protobuf: {
      field: 19,
      messages: [
        'ConfigMapVolumeSource: 1 ...LocalObjectReference, 2 items KeyToPath[], 3 defaultMode number, 4 optional flag',
      ],
    },
    validate: (source, path, parts) => parts.validateProjection(source, source.name, { path, field: 'name' }),
    podSecurity: { level: 'restricted' },
    references: ({ name }) => [{ kind: 'ConfigMap', name }],
    describe: ({ name }) => `ConfigMap ${name}`,
    needsNodeSupport: false,
  },
  persistent: false,
});
