/** The `persistentVolume` volume type, with which Gantry's own tasks mount a PersistentVolume without its claim. */
import { objectNameCauses } from '../../causes.ts';
import { defineVolumeType } from './volume-type.ts';

export const persistentVolume = defineVolumeType({
  inline: {
    schema: ({ describedObject, flag, optional, text }) =>
      describedObject(
        'A PersistentVolume of any namespace, mounted without its claim. Gantry uses this to copy and back up volumes. Only tasks in kube-system may use it.',
        {
          name: text("The name of a PersistentVolume that the task's node can mount."),
          readOnly: optional(flag('If true, the volume is read-only in all containers.')),
          pointInTime: optional(
            flag(
              'If true, the task gets a read-only view of the files as they were at one moment. The agent briefly pauses the tasks that write to the volume. A volume that is not on the disk of one node has no such view, and the task sees its current files.',
            ),
          ),
        },
      ),
    protobuf: false,
    validate: ({ name }, path) => objectNameCauses(name, `${path}.name`),
    podSecurity: { level: 'restricted' },
    references: ({ name, readOnly }) => [{ kind: 'PersistentVolume', name, readOnly }],
    describe: () => 'persistentVolume',
    needsNodeSupport: false,
  },
  persistent: false,
});
