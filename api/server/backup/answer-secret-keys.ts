/**
 * `GET /secret-keys` says which keys Secrets are encrypted with, and how many with each; `POST` makes a new one. `GET /secret-keys/content`
 * gives the keys themselves, to other API servers and to be kept elsewhere, and `POST` takes some back.
 */
import { ApiError } from '../../meta/api-error.ts';
import { requireAuthorized } from '../access/authorize.ts';
import type { Backend } from '../call.ts';
import { parseKeys, printKeys } from '../encryption/key-file.ts';
import { secretKeysPath } from '../encryption/secret-keys.ts';
import { methodNotAllowed } from '../http/refusals.ts';
import { type ApiRequest, type ApiResponse, bytesResponse, jsonResponse } from '../http/request.ts';
import { componentNames, type User } from '../user.ts';

const contentPath = `${secretKeysPath}/content`;

export const isSecretKeysPath = (path: string): boolean => path === secretKeysPath || path === contentPath;

export async function answerSecretKeys(
  { secretKeys, grants, logger }: Backend,
  { request, path, user }: { request: ApiRequest; path: string; user: User },
): Promise<ApiResponse> {
  const { method } = request;
  const isServer = path === contentPath && method === 'GET' && user.name === componentNames.apiServer;
  if (!isServer) requireAuthorized({ user, verb: '*', group: '*', resource: '*' }, grants);
  if (path === contentPath) {
    if (method === 'POST' && secretKeys) {
      await request.receiveBody?.();
      const added = parseKeys(request.body.toString(), 'the file');
      if (added.length === 0) throw new ApiError('BadRequest', 'the file has no key');
      await secretKeys.add(added);
      logger.warn({ user: user.name, keys: added.map(({ id }) => id) }, 'keys for Secrets were added');
      return jsonResponse(200, { added: added.map(({ id }) => id) });
    }
    if (method !== 'GET') throw methodNotAllowed(method);
    if (!isServer) logger.warn({ user: user.name }, 'the keys of all Secrets were read');
    return bytesResponse(200, Buffer.from(printKeys(secretKeys?.keys ?? [])), {
      'content-type': 'text/plain',
    });
  }
  if (method === 'POST' && secretKeys) {
    const { id, made } = await secretKeys.rotate();
    logger.warn({ user: user.name, key: id }, 'a new key encrypts Secrets');
    return jsonResponse(201, { id, made });
  }
  if (method !== 'GET') throw methodNotAllowed(method);
  const uses = await secretKeys?.uses();
  const keys = (secretKeys?.keys ?? []).map(({ id, made }) => ({ id, made, ...usedBy(uses?.get(id)) }));
  const plain = usedBy(uses?.get('')).secrets;
  return jsonResponse(200, {
    keys,
    plain,
    unreadable: secretKeys?.unreadable ?? [],
    problem: secretKeys?.problem,
  });
}

function usedBy(use = { secrets: 0, versions: 0 }): { secrets: number; versions: number } {
  return use;
}
