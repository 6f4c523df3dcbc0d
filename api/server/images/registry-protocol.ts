/** The paths, credentials and errors of the OCI distribution API, which registry clients speak. Pure functions. */
import { garbagePath, imageNameOf, registryRoot, repositoryOf } from '../../kinds/images/registry-names.ts';
import { isDigest } from '../../kinds/tasks/image-digest.ts';
import { defaultRegistry, parseReference } from '../../kinds/tasks/image-reference.ts';
import { ApiError, type Status } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { type ApiRequest, type ApiResponse, jsonResponse, type RequestCredentials } from '../http/request.ts';
import { methodNotAllowed } from '../http/routing-errors.ts';

export interface Repository {
  namespace: string;
  repository: string;
}

export interface RegistryPath extends Repository {
  endpoint: keyof typeof endpoints;
  /** The last segment: a tag, a digest, or the ID of an upload. Empty if the request starts an upload. */
  reference: string;
}

const endpoints = {
  manifests: {
    methods: ['GET', 'HEAD', 'PUT', 'DELETE'],
    accepts: (reference: string): boolean => isDigest(reference) || /^\w[\w.-]{0,127}$/.test(reference),
  },
  blobs: { methods: ['GET', 'HEAD'], accepts: isDigest },
  'blobs/uploads': {
    methods: ['GET', 'POST', 'PATCH', 'PUT', 'DELETE'],
    accepts: (reference: string): boolean => /^[a-f0-9-]{0,36}$/.test(reference),
  },
  tags: { methods: ['GET'], accepts: (reference: string): boolean => reference === 'list' },
};

export const versionHeader = { 'docker-distribution-api-version': 'registry/2.0' };

export function isRegistryPath(rawPath: string): boolean {
  return rawPath === registryRoot || rawPath.startsWith('/v2/');
}

/** Throws ApiError NotFound, BadRequest or MethodNotAllowed. */
export function parseRegistryPath(method: string, path: string): RegistryPath {
  const [, name = '', found, reference = ''] =
    /^\/v2\/(.+?)\/(blobs\/uploads|blobs|manifests|tags)(?:\/([^/]+))?$/.exec(path) ?? [];
  const endpoint = found as RegistryPath['endpoint'] | undefined;
  if (endpoint === undefined || !endpoints[endpoint].accepts(reference))
    throw new ApiError('NotFound', 'the image registry has no such path');
  const repository = parseRepository(name);
  if (!repository)
    throw new ApiError(
      'BadRequest',
      `invalid repository ${JSON.stringify(name.slice(0, 100))}: expected NAMESPACE/NAME in lower case, such as default/shop, without docker.io or library`,
    );
  if (!endpoints[endpoint].methods.includes(method)) throw methodNotAllowed(method);
  return { ...repository, endpoint, reference };
}

/** Returns the namespace of a `garbagePath`, and undefined for any other path. Throws ApiError MethodNotAllowed. */
export function parseGarbagePath(method: string, path: string): string | undefined {
  const [, , namespace = ''] = path.split('/');
  if (path !== garbagePath(namespace) || dnsLabelError(namespace) !== undefined) return undefined;
  if (method !== 'DELETE') throw methodNotAllowed(method);
  return namespace;
}

/** Parses `NAMESPACE/NAME`. Accepts only the normalized name (no `docker.io` or `library`), which tasks look up. */
export function parseRepository(text: string): Repository | undefined {
  const [namespace = '', ...rest] = text.split('/');
  const repository = rest.join('/');
  const name = parseReference(imageNameOf(repository));
  const isValid = name && repositoryOf(name) === repository && dnsLabelError(namespace) === undefined;
  return isValid ? { namespace, repository } : undefined;
}

export function hasRegistryHost({ repository }: Repository): boolean {
  return parseReference(imageNameOf(repository))?.registry !== defaultRegistry;
}

/** Registry clients send a token as the password of basic authentication. The user name has no meaning. */
export function registryCredentials({ certificate, headers }: ApiRequest): RequestCredentials {
  const [, basic] = /^Basic (\S+)$/i.exec(headers['authorization'] ?? '') ?? [];
  if (basic === undefined) return { certificate, headers };
  const login = Buffer.from(basic, 'base64').toString();
  return { certificate, headers: { authorization: `Bearer ${login.slice(login.indexOf(':') + 1)}` } };
}

const errorCodes: Record<number, string> = {
  401: 'UNAUTHORIZED',
  403: 'DENIED',
  404: 'MANIFEST_UNKNOWN',
  405: 'UNSUPPORTED',
  429: 'TOOMANYREQUESTS',
};

/** Adds the `errors` list and the headers that registry clients expect to a v1.Status response. */
export function asRegistryError({ status, headers, body }: ApiResponse): ApiResponse {
  const fields = JSON.parse(body.toString()) as Status;
  const errors = [{ code: errorCodes[status] ?? 'UNKNOWN', message: fields.message }];
  const challenge: ApiResponse['headers'] =
    status === 401 ? { 'www-authenticate': 'Basic realm="gantry"' } : {};
  return jsonResponse(status, { ...fields, errors }, { ...headers, ...versionHeader, ...challenge });
}
