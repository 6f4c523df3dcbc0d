/** Defines `imagePullPolicy` and its default. Has no side effects. */
import type { ImageName } from '../../api/kinds/tasks/image-reference.ts';
import type { NamedImage } from './image-names.ts';

export type PullPolicy = 'Always' | 'IfNotPresent' | 'Never';

/**
 * Returns the default pull policy for an image name. As in Kubernetes, it is Always for the `latest` tag and
 * IfNotPresent otherwise. `known` is the image that this node already stores under the name, if any.
 */
export function defaultPullPolicy({ tag }: ImageName, known?: NamedImage): PullPolicy {
  // An image with the tag `latest` is normally always pulled. Unlike Kubernetes, Gantry makes an exception if
  // a user loaded the image from an archive, so that a pull does not replace it.
  return tag === 'latest' && known?.origin !== 'loaded' ? 'Always' : 'IfNotPresent';
}
