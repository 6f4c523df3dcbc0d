/** Defines `imagePullPolicy` and its default. Has no side effects. */
import type { ImagePin } from '../../api/kinds/images/image-pins.ts';
import type { ImageName } from '../../api/kinds/tasks/image-reference.ts';
import type { NamedImage } from './image-names.ts';

export type PullPolicy = 'Always' | 'IfNotPresent' | 'Never';

/**
 * Returns the default pull policy for an image name. As in Kubernetes, it is Always for the `latest` tag and
 * IfNotPresent otherwise. The exception is an image that a user loaded from an archive, which always gets
 * IfNotPresent. `known` is the image that this node already stores under the name, if any.
 */
export function defaultPullPolicy({ tag }: ImageName, known?: NamedImage): PullPolicy {
  // The default pull policy for the tag `latest` is Always, as in Kubernetes. Gantry makes one exception: if
  // a user loaded the image from an archive, the policy is IfNotPresent, so that a pull does not replace that
  // image.
  return tag === 'latest' && known?.origin !== 'loaded' ? 'Always' : 'IfNotPresent';
}

/**
 * A stored image is pinned by digest, so the node's copy is never out of date. A version that is not stored may
 * have been loaded onto the node, but must not come from a public registry, where anyone could own the name.
 */
export function storedPullPolicy({ digest }: ImagePin): PullPolicy {
  return digest === undefined ? 'Never' : 'IfNotPresent';
}
