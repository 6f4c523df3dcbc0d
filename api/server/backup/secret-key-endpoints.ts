/**
 * The endpoints for Secret encryption keys. `GET /secret-keys` lists the keys and how many Secrets each one
 * encrypts, and `POST` rotates to a new key. `GET /secret-keys/content` exports the key material, for other
 * API servers or for safekeeping, and `POST` imports keys.
 */
import { ApiError } from '../../meta/api-error.ts';
import type { Backend } from '../call.ts';
import { parseKeys, printKeys } from '../encryption/key-file.ts';
import { secretKeysPath } from '../encryption/secret-keys.ts';
import { type ApiResponse, type AuthenticatedRequest, bytesResponse, jsonResponse } from '../http/request.ts';
import { methodNotAllowed } from '../http/routing-errors.ts';
import { componentNames } from '../user.ts';

export const secretKeysContentPath = `${secretKeysPath}/content`;

/**
 * Returns whether another API server is downloading the Secret encryption keys. All API servers share one
 * store, so each needs the keys to decrypt the Secrets in it.
 *
 * The request has already been authenticated, and the API server's user name is enough to allow the download.
 * Any other user must be a cluster administrator.
 */
export function isKeyExchange({ request, path, user }: AuthenticatedRequest): boolean {
  return path === secretKeysContentPath && request.method === 'GET' && user.name === componentNames.apiServer;
}

export async function handleSecretKeys(
  { secretKeys, logger }: Backend,
  keysRequest: AuthenticatedRequest,
): Promise<ApiResponse> {
  const { request, path, user } = keysRequest;
  const { method } = request;
  if (path === secretKeysContentPath) {
    if (method === 'POST' && secretKeys) {
      await request.receiveBody?.();
      const added = parseKeys(request.body.toString(), 'the uploaded key file');
      if (added.length === 0) throw new ApiError('BadRequest', 'the uploaded key file contains no keys');
      await secretKeys.add(added);
      logger.warn(
        { user: user.name, keys: added.map(({ id }) => id) },
        'imported the Secret encryption keys that a user uploaded',
      );
      return jsonResponse(200, { added: added.map(({ id }) => id) });
    }
    if (method !== 'GET') throw methodNotAllowed(method);
    if (!isKeyExchange(keysRequest)) logger.warn({ user: user.name }, 'exported the Secret encryption keys');
    return bytesResponse(200, Buffer.from(printKeys(secretKeys?.keys ?? [])), {
      'content-type': 'text/plain',
    });
  }
  if (method === 'POST' && secretKeys) {
    const { id, made } = await secretKeys.rotate();
    logger.warn({ user: user.name, key: id }, 'rotated the Secret encryption key');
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
