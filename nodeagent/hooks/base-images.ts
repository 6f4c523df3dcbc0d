/** Opens the socket at which a builder gets its base images, and mounts it into the builder's container. */
import { basename, dirname, join } from 'node:path';
import { isBuilder } from '../../api/kinds/images/builder-task.ts';
import { baseImageSocket } from '../builds/builder-inputs.ts';
import { containerDirectory, taskDirectory } from '../volumes/task-directory.ts';
import type { StartHook } from './hook.ts';
import { imageOwner, loginsOf } from './image.ts';

export const baseImagesHook: StartHook = async (start) => {
  const { node, container, record, spec, cid, images, onEvent } = start;
  if (!node.baseImages || !isBuilder(container)) return undefined;
  const source = join(containerDirectory(taskDirectory(node, record.uid), cid), 'images');
  await node.baseImages.open(join(source, basename(baseImageSocket)), {
    owner: imageOwner(record.uid, container.name),
    imageDirectory: node.imageDirectory,
    logins: () => loginsOf(start),
    images,
    onEvent,
  });
  spec.mounts = [...(spec.mounts ?? []), { source, destination: dirname(baseImageSocket), readOnly: true }];
  return undefined;
};
