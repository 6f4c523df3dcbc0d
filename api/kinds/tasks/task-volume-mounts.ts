/** Schema and validation for the volume mounts of a container. */

import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { isPlainPath, isRelativePath } from '../../meta/names.ts';
import { type Message, type Messages, rules } from '../field-rules.ts';
import { closedObject, flag, optional, text, withDefault } from '../shapes.ts';
import type { Volume } from './task-volumes.ts';
import { inlineSourcesOf } from './volume-types/volume-types.ts';

export const volumeMountShape = closedObject({
  name: text('The name of a volume of the task.'),
  mountPath: text('The absolute path in the container at which the volume is mounted.'),
  readOnly: withDefault(flag('If true, the volume is mounted read-only.'), false),
  subPath: optional(
    text('A path within the volume to mount instead of its root. It must not contain symbolic links.'),
  ),
  subPathExpr: optional(
    text(
      "Like subPath, but each $(NAME) is replaced with the value of the container's environment variable NAME.",
    ),
  ),
  mountPropagation: optional(
    text(
      "Whether later mounts below the volume propagate: None (the default), HostToContainer (the container sees the node's mounts) or Bidirectional (the node also sees the container's mounts). Bidirectional requires a privileged container.",
    ),
  ),
  recursiveReadOnly: optional(
    text(
      'Whether readOnly also applies to the file systems that are mounted below the volume: Disabled (the default), IfPossible or Enabled. With Enabled, the container does not start on a node that lacks support.',
    ),
  ),
});

export type VolumeMount = Static<typeof volumeMountShape>;

/** Validates the mounts of the container at `path`. `volumes` are the volumes of its task. */
export function validateVolumeMounts(
  { volumeMounts = [] }: { volumeMounts?: VolumeMount[] },
  volumes: readonly Volume[],
  path: string,
): Cause[] {
  const taken = new Set<string>();
  return volumeMounts.flatMap((mount, index) => {
    const found = validateMount(mount, volumes, `${path}.volumeMounts[${index}]`);
    if (taken.has(mount.mountPath))
      found.push({ field: `${path}.volumeMounts[${index}].mountPath`, message: 'must be unique' });
    taken.add(mount.mountPath);
    return found;
  });
}

function validateMount(mount: VolumeMount, volumes: readonly Volume[], path: string): Cause[] {
  const volume = volumes.find(({ name }) => name === mount.name);
  return [
    ...causeIf(`${path}.name`, !volume && `Not found: ${JSON.stringify(mount.name)}`, 'FieldValueNotFound'),
    ...causeIf(`${path}.mountPath`, mountPathError(mount.mountPath, volume)),
    ...subPathCauses(mount, path),
  ];
}

function mountPathError(path: string, volume: Volume | undefined): Message {
  if (!isPlainPath(path)) return "must be an absolute path other than '/', and must not contain '..'";
  const isReserved = /^\/(proc|sys)(\/|$)/.test(path) && !mayMountOverProcAndSys(volume);
  return isReserved && 'must not be /proc, /sys or a path below them, unless the volume is a hostPath';
}

export const singleSubPath = ({ subPath, subPathExpr }: VolumeMount): Messages => ({
  subPathExpr: !!subPath && !!subPathExpr && 'cannot be set together with subPath',
});

const relativePath = (path: string): Message =>
  !isRelativePath(path) && "must be a relative path and must not contain '..'";
const subPathCauses = rules<VolumeMount>([
  { subPath: relativePath, subPathExpr: relativePath },
  singleSubPath,
]);

function mayMountOverProcAndSys(volume: Volume | undefined): boolean {
  const security = volume && inlineSourcesOf(volume)[0]?.type.podSecurity;
  return security !== undefined && security.level !== 'restricted' && security.mayMountOverProcAndSys;
}
