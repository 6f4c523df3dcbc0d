/**
 * The review APIs of authorization.k8s.io and authentication.k8s.io. Self-reviews serve `kubectl auth can-i`,
 * `auth can-i --list` and `auth whoami`. TokenReviews and SubjectAccessReviews serve programs that delegate
 * authentication and authorization to the cluster. Reviews use the same rules as real requests and are never
 * stored.
 */

import { isJsonObject, type JsonObject, omitFields } from '../../../lib/json.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { timestamp } from '../../meta/object-meta.ts';
import type { User } from '../user.ts';
import type { Authenticator, Credentials } from './authenticate.ts';
import { authorize, commonPaths, type Decision, rulesFor } from './authorize.ts';
import type { Grants } from './grants.ts';
import { ignoredMetadata, ignoredSelectors, validateReview } from './review-validation.ts';
import { audiencesRule, isAudiences, type TokenIdentity } from './token-identity.ts';

export interface ReviewKind {
  group: string;
  version: string;
  kind: string;
  plural: string;
  /**
   * Whether this kind of access review is namespaced. Such a review checks permissions only within its own
   * namespace.
   */
  namespaced?: true;
}

function reviewKind(group: string, kind: string, version = 'v1'): ReviewKind {
  return { group, version, kind, plural: `${kind.toLowerCase()}s` };
}

export const reviewKinds: readonly ReviewKind[] = [
  reviewKind('authentication.k8s.io', 'TokenReview'),
  reviewKind('authentication.k8s.io', 'SelfSubjectReview'),
  reviewKind('authentication.k8s.io', 'SelfSubjectReview', 'v1beta1'),
  reviewKind('authorization.k8s.io', 'SelfSubjectAccessReview'),
  reviewKind('authorization.k8s.io', 'SubjectAccessReview'),
  { ...reviewKind('authorization.k8s.io', 'LocalSubjectAccessReview'), namespaced: true },
  reviewKind('authorization.k8s.io', 'SelfSubjectRulesReview'),
];

export function reviewKindOf(
  group: string,
  version: string,
  plural: string,
  namespace?: string,
): ReviewKind | undefined {
  const found = reviewKinds.find(
    (review) => review.group === group && review.version === version && review.plural === plural,
  );
  return Boolean(found?.namespaced) === (namespace !== undefined) ? found : undefined;
}

interface ReviewContext {
  user: User;
  grants: Pick<Grants, 'of'>;
  /**
   * The namespace in the request's URL. Set only if the kind of review is namespaced, such as
   * LocalSubjectAccessReview.
   */
  namespace?: string | undefined;
}

interface TokenContext {
  authenticator: Authenticator;
  identity: TokenIdentity;
}

/**
 * Evaluates a review object, such as a TokenReview, and returns it with its status filled in. The result is
 * the body of the 201 response. `body` is the decoded JSON of the request. Throws ApiError if the review is
 * invalid.
 */
export function evaluateReview(
  review: ReviewKind,
  body: unknown,
  { user, grants, namespace, nowMs, ...tokenContext }: ReviewContext & TokenContext & { nowMs: number },
): JsonObject {
  if (!isJsonObject(body)) throw new ApiError('BadRequest', 'the body of a review must be a JSON object');
  validateReview(review, body, namespace);
  const spec = isJsonObject(body['spec']) ? body['spec'] : {};
  return {
    apiVersion: `${review.group}/${review.version}`,
    kind: review.kind,
    metadata: metadataOf(review, body, { namespace, nowMs }),
    ...(review.kind === 'SelfSubjectReview'
      ? {}
      : { spec: review.kind === 'SelfSubjectRulesReview' ? {} : spec }),
    status:
      review.kind === 'TokenReview'
        ? tokenStatus(spec, tokenContext, body['status'] as JsonObject | undefined)
        : statusOf(review, spec, { user, grants, namespace }),
  };
}

function metadataOf(
  { kind }: ReviewKind,
  { metadata }: JsonObject,
  { namespace, nowMs }: { namespace: string | undefined; nowMs: number },
): JsonObject {
  if (kind === 'SelfSubjectReview') return { creationTimestamp: timestamp(nowMs) };
  if (kind === 'TokenReview') return omitFields((metadata ?? {}) as JsonObject, ignoredMetadata);
  return namespace === undefined ? {} : { namespace };
}

function statusOf({ kind }: ReviewKind, spec: JsonObject, context: ReviewContext): JsonObject {
  const { user } = context;
  if (kind === 'SelfSubjectReview') return { userInfo: userInfoOf(user) };
  if (kind === 'SelfSubjectRulesReview') return rulesStatus(spec, context);
  const decision = decideAccess(
    spec,
    kind === 'SelfSubjectAccessReview' ? context : { ...context, user: userInSpec(spec) },
  );
  const evaluationError = ignoredSelectors(spec);
  return {
    allowed: decision.allowed,
    ...(!decision.allowed && decision.reason !== '' && { reason: decision.reason }),
    ...(evaluationError !== '' && { evaluationError }),
  };
}

function userInfoOf({ name: username, ...known }: User): JsonObject {
  return { username, ...known };
}

function userInSpec({ user = '', groups = [] }: JsonObject): User {
  return { name: user as string, groups: groups as string[] };
}

/**
 * Returns the token of a TokenReview, formatted as an Authorization header. Returns undefined if the body is
 * not a TokenReview, or if the review lists audiences and this API server is not among them.
 */
export function tokenIn(body: unknown, identity: TokenIdentity): string | undefined {
  const { token, audiences } = isJsonObject(body) && isJsonObject(body['spec']) ? body['spec'] : {};
  const isForUs =
    !Array.isArray(audiences) ||
    audiences.length === 0 ||
    audiences.some((name) => identity.isApiAudience(name));
  return typeof token === 'string' && isForUs ? `Bearer ${token}` : undefined;
}

/**
 * Returns the status of a TokenReview: the token's user, and the requested audiences for which the token is
 * valid. It does not reveal why a token is invalid, and then repeats the status that was `sent`, as Kubernetes does.
 */
function tokenStatus(
  { token, audiences }: JsonObject,
  { authenticator, identity }: TokenContext,
  sent: JsonObject | undefined,
): JsonObject {
  if (!token) throw new ApiError('BadRequest', 'token is required for TokenReview in authentication');
  const requested = (audiences ?? []) as string[];
  // No token has the empty audience, but Kubernetes accepts the question. It still counts towards the limit.
  if (!isAudiences(requested.map((name) => name || '-')))
    throw new ApiError('BadRequest', `spec.audiences ${audiencesRule}`);
  const authorization = `Bearer ${String(token)}`;
  const asked = requested.length > 0 ? requested : identity.settings.audiences;
  const known = asked.flatMap((name) => {
    const user = userOf(
      { authorization, audience: { name, isApiServer: identity.isApiAudience(name) } },
      authenticator,
    );
    return user ? [{ user, name }] : [];
  });
  // The API server also accepts tokens from before its audiences were configured, which have none of them.
  const user = known[0]?.user ?? (requested.length === 0 && userOf({ authorization }, authenticator));
  if (!user) return { user: {}, ...sent, authenticated: false, error: 'invalid bearer token' };
  return {
    authenticated: true,
    user: userInfoOf(user),
    audiences: known.length > 0 ? known.map(({ name }) => name) : asked,
  };
}

function userOf(credentials: Credentials, authenticator: Authenticator): User | undefined {
  try {
    return authenticator.authenticate(credentials);
  } catch (error) {
    if (!hasReason(error, 'Unauthorized')) throw error;
    return undefined;
  }
}

function decideAccess(spec: JsonObject, { user, grants }: ReviewContext): Decision {
  const { resourceAttributes, nonResourceAttributes } = spec;
  if (isJsonObject(resourceAttributes)) {
    const { verb = '', group = '', resource = '', subresource, namespace, name } = resourceAttributes;
    const attributes = {
      user,
      verb: String(verb),
      group: String(group),
      resource: String(resource),
      ...(subresource ? { subresource: String(subresource) } : {}),
      ...(namespace ? { namespace: String(namespace) } : {}),
      ...(name ? { name: String(name) } : {}),
    };
    return authorize(attributes, grants);
  }
  const { verb = '', path = '' } = nonResourceAttributes as JsonObject;
  return authorize({ user, verb: String(verb), path: String(path) }, grants);
}

function rulesStatus({ namespace }: JsonObject, { user, grants }: ReviewContext): JsonObject {
  const granted = grants.of(user, typeof namespace === 'string' ? namespace : undefined);
  return {
    resourceRules: [
      ...rulesFor(user)
        .filter(({ dryRun }) => !dryRun)
        .map(({ verbs, group, resources, name }) => ({
          verbs,
          apiGroups: [group],
          resources,
          ...(name === undefined ? {} : { resourceNames: [name] }),
        })),
      ...granted.filter(({ resources }) => resources),
    ],
    nonResourceRules: [
      ...granted.filter(({ nonResourceURLs }) => nonResourceURLs),
      { verbs: ['get'], nonResourceURLs: commonPaths.flatMap((path) => [path, `${path}/*`]) },
    ],
    incomplete: false,
  };
}
