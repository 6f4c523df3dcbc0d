/** Reads the image from a ContainerInfo of type DOCKER or MESOS. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { ContainerInfo } from '../../client/mesos/messages.ts';
import { LaunchError } from './launch.ts';

/** Returns the image name, if any. A container without an image runs the node's own programs. */
export function imageOf(container: ContainerInfo | undefined): string | undefined {
  return container?.type === 'DOCKER' ? container.docker?.image : container?.mesos?.image?.docker?.name;
}

export function imageFields(
  container: ContainerInfo | undefined,
): Pick<Container, 'image' | 'imagePullPolicy'> {
  const image = imageOf(container);
  if (container?.type === 'DOCKER' && !image)
    throw new LaunchError('container.docker.image: is required for containers of type DOCKER');
  if (container?.mesos?.image?.type === 'APPC')
    throw new LaunchError('container.mesos.image.type: APPC images are not supported; use DOCKER');
  if (image === undefined) return {};
  const isAskedFor = container?.docker?.force_pull_image || container?.mesos?.image?.cached === false;
  return { image, imagePullPolicy: isAskedFor ? 'Always' : 'IfNotPresent' };
}
