/** The `downwardAPI` volume type: fields and resources of the task as files. */

import { defineVolumeType } from './volume-type.ts';

export const downwardAPI = defineVolumeType({
  inline: {
    schema: ({ describedObject, downwardItemsShape, modeField, optional }) =>
      describedObject(
        'A read-only volume that exposes fields and resources of the task as files. The files are updated when the task changes.',
        { items: optional(downwardItemsShape), ...modeField },
      ),
    protobuf: {
      field: 16,
      messages: ['DownwardAPIVolumeSource: 1 items DownwardAPIVolumeFile[], 2 defaultMode number'],
    },
    validate: ({ items = [] }, path, parts) => parts.validateDownward(items, `${path}.items`),
    podSecurity: { level: 'restricted' },
    references: () => [],
    describe: () => 'downwardAPI',
    needsNodeSupport: false,
  },
  persistent: false,
});
