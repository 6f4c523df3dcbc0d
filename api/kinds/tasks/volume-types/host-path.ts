/** The `hostPath` volume type: a file or directory of the node. */
import { causeIf } from '../../../meta/api-error.ts';
import { isPlainPath } from '../../../meta/names.ts';
import { defineVolumeType, immutableCauses } from './volume-type.ts';

export const hostPathTypes = [
  '',
  'Directory',
  'DirectoryOrCreate',
  'File',
  'FileOrCreate',
  'Socket',
  'CharDevice',
  'BlockDevice',
] as const;
export type HostPathType = (typeof hostPathTypes)[number];

const messages = ['HostPathVolumeSource: 1 path+, 2 type text*'] as const;

export const hostPath = defineVolumeType({
  inline: {
    schema: ({ describedObject, oneOf, optional, text }) =>
      describedObject("A file or directory from the node's filesystem.", {
        path: text(
          "The absolute path on the node. The namespace must have the Pod Security level privileged. The node agent's --allow-host-path flag can restrict the path.",
        ),
        type: optional(
          oneOf(
            hostPathTypes,
            'The type of file that must exist at the path. DirectoryOrCreate and FileOrCreate create an empty one if it is missing, provided that the node allows tasks to write there. Without a type, a missing path is created as a directory.',
          ),
        ),
      }),
    protobuf: { field: 1, messages },
    validate: ({ path }, field) =>
      causeIf(
        `${field}.path`,
        path !== '/' && !isPlainPath(path) && "must be an absolute path and must not contain '..'",
      ),
    podSecurity: {
      level: 'privileged',
      advice:
        "use another volume type, such as persistentVolumeClaim. Directories shared with 'gantry up --mount' need no volume in containers that have no image and run programs from the host",
      mayMountOverProcAndSys: true,
    },
    references: () => [],
    describe: ({ path }) => `host path ${path}`,
    needsNodeSupport: false,
  },
  persistent: {
    schema: ({ describedObject, oneOf, text, withDefault }) =>
      describedObject(
        'A path on the node. Tasks can mount it on the nodes that nodeAffinity selects, if those nodes allow the path.',
        {
          path: text('The absolute path on the node.'),
          type: withDefault(
            oneOf(
              hostPathTypes,
              'The type of file that must exist at the path, as in a hostPath volume of a task.',
            ),
            '',
          ),
        },
      ),
    protobuf: { field: 3, messages },
    validate(spec, old) {
      // Treat an empty `type` as unset, because clients differ in whether they send an empty one.
      if (old) return immutableCauses('hostPath', { type: '', ...spec.source }, { type: '', ...old.source });
      return [
        ...causeIf(
          'spec.hostPath.path',
          !isPlainPath(spec.source?.path ?? '') && 'must be an absolute path below / without ..',
        ),
      ];
    },
    pathOnNode: ({ path }) => path,
    usesMountOptions: false,
    nodeSecrets: () => [],
    nodeReadsClaim: false,
  },
});
