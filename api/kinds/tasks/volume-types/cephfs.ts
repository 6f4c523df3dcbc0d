/** The `cephfs` volume type: a directory of a Ceph file system, such as a volume of Gantry's shared storage. */

import { defineVolumeType } from './volume-type.ts';

export const cephfs = defineVolumeType({
  inline: false,
  persistent: {
    schema: ({ atomic, describedObject, flag, list, optional, text }) =>
      describedObject('A directory of a Ceph file system. Nodes need ceph-fuse to mount it.', {
        monitors: list(text('A host and a port.'), 'The monitors of the Ceph cluster.'),
        path: optional(text('The directory in the file system. Defaults to /.')),
        user: optional(text('The Ceph user. Defaults to admin.')),
        secretFile: optional(text('Not used: nodes read the key from secretRef.')),
        secretRef: optional(
          atomic(
            describedObject("The Secret that holds the user's key under key.", {
              name: optional(text('The name of the Secret.')),
              namespace: optional(text('Its namespace.')),
            }),
          ),
        ),
        readOnly: optional(flag('If true, the volume is read-only in all containers.')),
      }),
    // The message is in api/kinds/protobuf/legacy-volume-messages.ts, with that of the Pod's form.
    protobuf: false,
    validate: () => [],
    pathOnNode: () => undefined,
    usesMountOptions: false,
    nodeSecrets: ({ secretRef }) => [secretRef],
    nodeReadsClaim: false,
  },
});
