/**
 * Publishes the kinds that exist only in requests and responses, such as TokenReview and Scale, in OpenAPI. `kubectl
 * explain` and client generators read them there.
 */

import { allOptional, requestFields } from '../../kinds/access/request-schemas.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { type KindNames, names } from '../../kinds/names.ts';
import { objectShape } from '../../kinds/shapes.ts';
import { reviewKinds } from '../access/reviews.ts';
import { kindId } from '../objects/keys.ts';
import { scaleKind } from '../objects/scale-object.ts';

/** What OpenAPI needs to know about a kind. */
export type PublishedKind = KindNames &
  Pick<AnyKind, 'schema' | 'verbs'> &
  Partial<Pick<AnyKind, 'statusSubresource' | 'scale' | 'storageVersion'>>;

function published(
  given: Pick<KindNames, 'group' | 'version' | 'kind' | 'plural'> & { namespaced?: true },
  verbs = ['create'],
): PublishedKind {
  const [description, fields] = requestFields[given.kind]!;
  const kindNames = { namespaced: false, singular: '', shortNames: [], categories: [], ...given };
  return { ...kindNames, verbs, schema: objectShape(kindNames, description, allOptional(fields)) };
}

const binding = { group: '', version: 'v1', kind: 'Binding' };

/** The kinds that have a collection of their own, to which clients can only post. */
export const requestKinds: readonly PublishedKind[] = [
  published({ ...binding, plural: 'bindings', namespaced: true }),
  ...reviewKinds.map((review) => published(review)),
];

const scale = published({ ...scaleKind, plural: 'scale' }, ['get', 'update', 'patch']);
const token = published({
  group: 'authentication.k8s.io',
  version: 'v1',
  kind: 'TokenRequest',
  plural: 'token',
});
const ofPods = [
  published({ ...binding, plural: 'binding' }),
  published({ group: 'policy', version: 'v1', kind: 'Eviction', plural: 'eviction' }),
];

/** Returns the subresources of `parent` that have a kind of their own. `plural` is the name of the subresource. */
export function subresourceKindsOf(parent: PublishedKind): readonly PublishedKind[] {
  if (parent.scale) return [scale];
  if (parent.group === names.Pod.group && parent.plural === names.Pod.plural) return ofPods;
  return kindId(parent) === kindId(names.ServiceAccount) ? [token] : [];
}
