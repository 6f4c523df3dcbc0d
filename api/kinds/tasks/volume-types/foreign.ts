/** The `foreign` volume type, which stands in for a Kubernetes volume type that Gantry does not support. */
import { defineVolumeType } from './volume-type.ts';

export const foreign = defineVolumeType({
  inline: {
    schema: ({ text }) =>
      text(
        "Set by Gantry when a Pod's volume has a Kubernetes volume type that Gantry does not support. Holds the name of that type, such as iscsi. Containers that mount the volume do not start.",
      ),
    protobuf: false,
    validate: () => [],
    podSecurity: { level: 'restricted' },
    references: () => [],
    describe: () => 'foreign',
    needsNodeSupport: false,
  },
  persistent: false,
});
