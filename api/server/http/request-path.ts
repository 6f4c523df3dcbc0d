/**
 * Reads a request's path. Nothing is normalised, and an escape may only stand for what a name can have as it is
 * (many clients write `system%3Aviewer`): so no escaped slash, dot segment or doubled slash can ever mean another
 * object than it shows.
 */

import { Memo } from '../../../lib/memo.ts';
import { ApiError } from '../../meta/api-error.ts';
import { pathSegmentError } from '../../meta/names.ts';

export interface ResourcePath {
  type: 'resource';
  /** '' for the core group. */
  group: string;
  version: string;
  resource: string;
  namespace?: string;
  name?: string;
  subresource?: string;
  /** It has `/watch/` after the version: the older way to ask for a watch. */
  isWatch?: true;
  /** Of the subresource `proxy`: the path behind it, as it came; '' when not even a slash follows. */
  proxied?: string;
}

/** Health, discovery, metrics: anything that is not an object or a collection of them. */
export interface OtherPath {
  type: 'other';
  path: string;
}

export type RequestPath = ResourcePath | OtherPath;

/** Subresources of a namespace, which would otherwise read as collections in it. */
const namespaceSubresources = new Set(['status', 'finalize']);

/** All creates of a kind in one namespace have the same. */
const known = new Memo<string, Readonly<RequestPath>>(500);

/** What follows `/proxy` is the business of who is behind it. */
const proxyPath =
  /^(\/(?:api|apis\/[^/]+)\/[^/]+\/(?:namespaces\/[^/]+\/(?:pods|services|tasks)|nodes)\/[^/]+\/proxy)((?:\/.*)?)$/;

/** Throws ApiError BadRequest for a path with dot segments, empty segments, or escapes of what no name can have. */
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

/** Clients escape a name such as café, which no object can have: its owner is told of the name. */
function segmentProblem(written: string): string {
  const name = /%[c-f]/i.test(written) ? unescaped(written)?.slice(0, 80) : undefined;
  if (name !== undefined && /^[\p{L}\p{M}\p{N}\p{S}. _-]+$/u.test(name))
    return `the name ${JSON.stringify(name)} is not allowed: want lower case letters, digits, - or .`;
  return `path segment ${JSON.stringify(written.slice(0, 80))} is not allowed: no escapes but of what a name may have, no empty or dot segments`;
}

function segmentOf(written: string): string {
  const segment = written.includes('%') ? unescaped(written) : written;
  if (segment !== undefined && pathSegmentError(segment) === undefined) return segment;
  throw new ApiError('BadRequest', segmentProblem(written));
}

/** Undefined when its escapes are broken. */
function unescaped(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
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

/** A path with `/watch/` as the collection it is about; the rest of what it says goes into the query. */
export function watchedCollection(path: Readonly<ResourcePath>, query: URLSearchParams): ResourcePath {
  const { name, ...collection } = path;
  if (path.subresource !== undefined) throw new ApiError('NotFound', 'only objects can be watched');
  query.set('watch', 'true');
  if (name !== undefined)
    query.set('fieldSelector', `metadata.name=${name},${query.get('fieldSelector') ?? ''}`);
  return collection;
}

function isNamespaceSubresource(parts: string[]): boolean {
  return parts.length === 3 && namespaceSubresources.has(parts[2] ?? '');
}
