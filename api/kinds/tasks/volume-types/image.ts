/** The `image` volume type: the files of a container image. */
import { causeIf } from '../../../meta/api-error.ts';
import { parseReference } from '../image-reference.ts';
import { defineVolumeType } from './volume-type.ts';

export const image = defineVolumeType({
  inline: {
    schema: ({ describedObject, oneOf, optional, text }) =>
      describedObject('A read-only volume with the files of a container image.', {
        reference: text("The image. It is pulled with the task's imagePullSecrets."),
        pullPolicy: optional(
          oneOf(
            ['Always', 'IfNotPresent', 'Never'],
            "When to pull the image, as with a container's imagePullPolicy.",
          ),
        ),
      }),
    protobuf: { field: 30, messages: ['ImageVolumeSource: 1 reference, 2 pullPolicy'] },
    validate: ({ reference }, path) =>
      causeIf(`${path}.reference`, !parseReference(reference) && 'must be a valid image reference'),
    podSecurity: { level: 'restricted' },
    references: () => [],
    imageField: 'reference',
    describe: () => 'image',
    needsNodeSupport: true,
  },
  persistent: false,
});
