/** The `emptyDir` volume type: a temporary directory of one task. */
import { causeIf } from '../../../meta/api-error.ts';
import { parseQuantity } from '../../../meta/quantity.ts';
import { defineVolumeType } from './volume-type.ts';

export const emptyDir = defineVolumeType({
  inline: {
    schema: ({ describedObject, oneOf, optional, quantity }) =>
      describedObject(
        'A temporary directory that is initially empty and exists for as long as the task does on its node.',
        {
          medium: optional(
            oneOf(
              ['', 'Memory'],
              'The storage medium. If set to Memory, the volume is a tmpfs, and its files count against the memory of the container that writes them.',
            ),
          ),
          sizeLimit: optional(
            quantity(
              'The maximum size of the volume. If a disk-backed volume grows beyond this size, the task is evicted. 0 means no limit.',
            ),
          ),
        },
      ),
    protobuf: { field: 2, messages: ['EmptyDirVolumeSource: 1 medium, 2 sizeLimit quantity'] },
    validate: ({ sizeLimit = '0' }, path) =>
      causeIf(
        `${path}.sizeLimit`,
        parseQuantity(sizeLimit).nano < 0n && 'must be greater than or equal to 0',
      ),
    podSecurity: { level: 'restricted' },
    references: () => [],
    describe: () => 'emptyDir',
    needsNodeSupport: false,
  },
  persistent: false,
});
