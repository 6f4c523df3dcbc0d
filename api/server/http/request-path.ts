/**
 * Parses request paths. A client must not be able to disguise which object it addresses by using a `..`
 * segment, a double slash or an escaped slash. Paths are therefore never normalized, and percent-escapes are
 * allowed only for characters that are valid in an object name. Those escapes are needed because many clients
 * send names such as `system%3Aviewer`.
 */

import { tryOrUndefined } from '../../../lib/errors.ts';
import { Memo } from '../../../lib/memo.ts';
import { ApiError } from '../../meta/api-error.ts';
import { pathSegmentError } from '../../meta/names.ts';

export interface ResourcePath {
  type: 'resource';
  /** The API group, or '' for the core group. */
  group: string;
  version: string;
  resource: string;
  namespace?: string;
  name?: string;
  subresource?: string;
  /** Whether the path has `/watch/` after the version, which is the deprecated way to request a watch. */
  isWatch?: true;
  /** For the `proxy` subresource, the raw path after `/proxy`. Empty if nothing follows, not even a slash. */
  proxied?: string;
}

/** A non-resource path, such as a health check, discovery or metrics. */
export interface OtherPath {
  type: 'other';
  path: string;
}

export type RequestPath = ResourcePath | OtherPath;

/** Subresources of a Namespace. Without this list, they would be parsed as resources in that namespace. */
const namespaceSubresources = new Set(['status', 'finalize']);

/** Caches parsed paths. Paths repeat often: all creates of one kind in a namespace use the same path. */
const known = new Memo<string, Readonly<RequestPath>>(500);

/**
 * Matches a path to the `proxy` subresource and splits it after `/proxy`. The second part is the path on the
 * proxy target, and is not validated.
 */
const proxyPath =
  /^(\/(?:api|apis\/[^/]+)\/[^/]+\/(?:namespaces\/[^/]+\/(?:pods|services|tasks)|nodes)\/[^/]+\/proxy)((?:\/.*)?)$/;

/**
 * Parses a request path. Throws ApiError BadRequest for dot segments, empty segments, and escapes of
 * characters that are not valid in a name.
 */
export function parseRequestPath(rawPath: string): Readonly<RequestPath> {
  const [, head, proxied] = rawPath.includes('/proxy') ? (proxyPath.exec(rawPath) ?? []) : [];
  if (head === undefined || proxied === undefined) return known.get(rawPath, parse);
  return { ...(known.get(head, parse) as ResourcePath), proxied };
}

function parse(rawPath: string): RequestPath {
  const path = rawPath.length > 1 && rawPath.endsWith('/') ? rawPath.slice(0, -1) : rawPath;
  if (path === '/') return { type: 'other', path };
  const segments = path.split('/').slice(1).map(segmentOf);
  const [root, ...rest] = segments;
  if (root === 'api' && rest.length > 1) return versionPath('', rest[0] ?? '', rest.slice(1), path);
  if (root === 'apis' && rest.length > 2)
    return versionPath(rest[0] ?? '', rest[1] ?? '', rest.slice(2), path);
  return { type: 'other', path };
}

/**
 * Returns the error message for an invalid URL path segment. For a percent-encoded non-ASCII name such as
 * `caf%C3%A9`, the message says that the name "café" is not allowed, instead of complaining about the
 * encoding.
 */
function segmentProblem(written: string): string {
  const name = /%[c-f]/i.test(written) ? unescaped(written)?.slice(0, 80) : undefined;
  if (name !== undefined && /^[\p{L}\p{M}\p{N}\p{S}. _-]+$/u.test(name))
    return `the name ${JSON.stringify(name)} is not allowed: use only lowercase letters, digits, "-" and "."`;
  return `path segment ${JSON.stringify(written.slice(0, 80))} is not allowed: it must not be empty, "." or "..", and may percent-encode only characters that are valid in an object name`;
}

function segmentOf(written: string): string {
  const segment = written.includes('%') ? unescaped(written) : written;
  if (segment !== undefined && pathSegmentError(segment) === undefined) return segment;
  throw new ApiError('BadRequest', segmentProblem(written));
}

/** Decodes percent-escapes. Returns undefined if they are malformed. */
function unescaped(text: string): string | undefined {
  return tryOrUndefined(() => decodeURIComponent(text));
}

function versionPath(group: string, version: string, parts: string[], path: string): RequestPath {
  if (parts[0] !== 'watch' || parts.length === 1) return resourcePath(group, version, parts, path);
  return { ...resourcePath(group, version, parts.slice(1), path), isWatch: true };
}

function resourcePath(group: string, version: string, parts: string[], path: string): ResourcePath {
  const inNamespace =
    parts[0] === 'namespaces' && parts.length > 2 && !(group === '' && isNamespaceSubresource(parts));
  const [namespace, own] = inNamespace ? [parts[1], parts.slice(2)] : [undefined, parts];
  if (own.length > 3) throw new ApiError('NotFound', `no such path: ${path}`);
  const [resource = '', name, subresource] = own;
  return {
    type: 'resource',
    group,
    version,
    resource,
    ...(namespace === undefined ? {} : { namespace }),
    ...(name === undefined ? {} : { name }),
    ...(subresource === undefined ? {} : { subresource }),
  };
}

/**
 * Converts a legacy `/watch/` path to the path of its collection, and adds the equivalent `watch` and
 * `fieldSelector` parameters to `query`.
 */
export function watchedCollection(path: Readonly<ResourcePath>, query: URLSearchParams): ResourcePath {
  const { name, ...collection } = path;
  if (path.subresource !== undefined) throw new ApiError('NotFound', 'subresources cannot be watched');
  query.set('watch', 'true');
  if (name !== undefined)
    query.set('fieldSelector', `metadata.name=${name},${query.get('fieldSelector') ?? ''}`);
  return collection;
}

function isNamespaceSubresource(parts: string[]): boolean {
  return parts.length === 3 && namespaceSubresources.has(parts[2] ?? '');
}
