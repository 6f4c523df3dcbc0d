/**
 * Pulls the container's image if needed, and sets the root file system and image configuration. A container
 * without an image uses the host's files.
 */

import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import type { Credential } from '../../api/registry/credentials.ts';
import { dockerConfigKeys, loginsInSecret } from '../../api/registry/docker-config.ts';
import { messageOf } from '../../lib/errors.ts';
import { flattenImage } from '../images/layers/flatten.ts';
import { readableRootfs } from '../images/layers/merged-view.ts';
import { storedSourceOf } from '../images/registry/cluster-registry.ts';
import type { Start, StartHook } from './hook.ts';

export const imageHook: StartHook = async (start) => {
  const { container, node, record, images, wake, onEvent } = start;
  const { image, imagePullPolicy } = container;
  if (image === undefined) return undefined;
  // If this node cannot run images, fail now instead of first contacting a registry.
  if (node.imageProblem !== undefined)
    return {
      reason: 'ContainerCannotRun',
      message: `this node cannot run images (${node.imageProblem}); omit \`image\` to run a command installed on the node`,
    };
  const answer = await images.ensure({
    owner: imageOwner(record.uid, container.name),
    image,
    stored: storedSourceOf(record.task, image),
    ...(imagePullPolicy === undefined ? {} : { policy: imagePullPolicy }),
    logins: () => loginsOf(start),
    wake,
    onEvent,
  });
  if (answer.state === 'waiting') return answer;
  const { digest, config, layers } = answer.image;
  // The image has layers if the node pulled it with the oci driver. Plain processes cannot mount those.
  const needsFlat = start.driver === 'unconfined';
  if (needsFlat) await flattenImage(node.imageDirectory, answer.image);
  const rootfs = needsFlat ? answer.image.rootfs : await readableRootfs(answer.image);
  start.root = { from: 'image', rootfs, layers, digest, volumes: Object.keys(config.Volumes ?? {}) };
  start.imageConfig = config;
  start.imageID = answer.imageID;
  return undefined;
};

export function imageOwner(uid: string, container: string): string {
  return `${uid}/${container}`;
}

/**
 * Returns the credentials from the task's image pull secrets. As in the kubelet, a missing or invalid Secret
 * causes a warning event and is skipped.
 */
export async function loginsOf({ record, volumes, onEvent }: Start): Promise<Credential[]> {
  const { imagePullSecrets = [] }: TaskSpec = record.task.spec;
  const found = await Promise.all(
    imagePullSecrets.map(async ({ name }): Promise<Credential[]> => {
      try {
        const data = await volumes.config('secret', name);
        const key = dockerConfigKeys.find((each) => data.has(each));
        if (key === undefined)
          throw new Error(`the Secret has none of the keys ${dockerConfigKeys.join(', ')}`);
        return loginsInSecret(data.get(key)?.toString('utf8') ?? '');
      } catch (error) {
        const problem = messageOf(error);
        onEvent('Warning', 'FailedToRetrieveImagePullSecret', `pull secret ${name}: ${problem}`);
        return [];
      }
    }),
  );
  return found.flat();
}
