/** The `projected` volume type: the files of several sources in one directory. */

import { defineVolumeType } from './volume-type.ts';

export const projected = defineVolumeType({
  inline: {
    schema: ({ describedObject, list, modeField, projectedSourceShape, withDefault }) =>
      describedObject('A read-only volume that combines several sources in one directory.', {
        sources: withDefault(
          list(
            projectedSourceShape,
            'The sources to project. If several write the same path, the last one wins.',
            { maxItems: 100 },
          ),
          [],
        ),
        ...modeField,
      }),
    protobuf: {
      field: 26,
      messages: ['ProjectedVolumeSource: 1 sources+ VolumeProjection[], 2 defaultMode number'],
    },
    validate: ({ sources }, path, parts) =>
      sources.flatMap((source, index) => parts.validateProjectedSource(source, `${path}.sources[${index}]`)),
    podSecurity: { level: 'restricted' },
    references: ({ sources = [] }) =>
      sources.flatMap(({ configMap, secret }) => [
        ...(configMap ? [{ kind: 'ConfigMap' as const, name: configMap.name }] : []),
        ...(secret ? [{ kind: 'Secret' as const, name: secret.name }] : []),
      ]),
    describe: () => 'projected',
    needsNodeSupport: false,
  },
  persistent: false,
});
