/** Lets a container keep the files that it has changed when it restarts, if the task asks for that. */
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { keepFilesAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { removeFiles, taskDirectory } from '../volumes/task-directory.ts';
import type { StartHook } from './hook.ts';

export const keptFilesHook: StartHook = async ({ node, driver, record, container, root, spec }) => {
  if (record.task.metadata.annotations?.[keepFilesAnnotation] !== 'true') return undefined;
  if (driver !== 'oci' || root.from !== 'image' || runtimeTypeOf(spec.handler?.name).hasOwnKernel)
    return {
      reason: 'CreateContainerConfigError',
      message:
        'a container keeps its files across restarts only with an image, the oci driver and no sandbox; in develop.watch, use the action rebuild instead of a restart',
    };
  const layers = join(taskDirectory(node, record.uid), 'layers', container.name);
  spec.keptLayer = join(layers, sha256Hex(root.digest, 32));
  await mkdir(taskDirectory(node, record.uid), { recursive: true, mode: 0o711 });
  await mkdir(layers, { recursive: true, mode: 0o700 });
  // The layer of a previous image would take disk space that no limit counts.
  for (const name of await readdir(layers))
    if (join(layers, name) !== spec.keptLayer) await removeFiles(join(layers, name));
  return undefined;
};
