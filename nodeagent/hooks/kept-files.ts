/** Lets a container keep the files that it has changed when it restarts, if the task asks for that. */
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { keepFilesAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { taskDirectory } from '../volumes/task-directory.ts';
import type { StartHook } from './hook.ts';

export const keptFilesHook: StartHook = async ({ node, driver, record, container, root, spec }) => {
  if (record.task.metadata.annotations?.[keepFilesAnnotation] !== 'true') return undefined;
  if (driver !== 'oci' || root.from !== 'image' || runtimeTypeOf(spec.handler?.name).hasOwnKernel)
    return {
      reason: 'CreateContainerConfigError',
      message:
        'a container keeps its files across restarts only with an image, the oci driver and no sandbox; in develop.watch, use the action rebuild instead of a restart',
    };
  const name = sha256Hex(`${container.name}:${root.digest}`, 32);
  spec.keptLayer = join(taskDirectory(node, record.uid), 'layers', name);
  await mkdir(taskDirectory(node, record.uid), { recursive: true, mode: 0o711 });
  await mkdir(dirname(spec.keptLayer), { recursive: true, mode: 0o700 });
  return undefined;
};
