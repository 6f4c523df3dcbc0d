/**
 * The backup and restore endpoints. `GET /backup` returns the contents of the store as one file. `POST
 * /restore` restores such a file; with `?dryRun=All` it only reports what would change. Both require cluster
 * administrator permissions.
 */

import { names, systemNamespace } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type Backup, type BackupEntry, readBackup, writeBackup } from '../../meta/backup-file.ts';
import { timestamp } from '../../meta/object-meta.ts';
import { flagOf } from '../../meta/query-values.ts';
import type { Backend } from '../call.ts';
import { isDryRun } from '../http/parameters.ts';
import { type ApiRequest, type ApiResponse, bytesResponse, jsonResponse } from '../http/request.ts';
import { methodNotAllowed } from '../http/routing-errors.ts';
import { versionPrefix } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import type { User } from '../user.ts';
import type { Step } from './decide-restore.ts';
import { decryptEntries } from './decrypt-entries.ts';
import { planRestore, restore, storedNow } from './restore.ts';

/** The maximum size of an uploaded backup file, in its compressed form. */
const maxFileBytes = 1024 ** 3;

interface RestoreRequest {
  request: ApiRequest;
  query: URLSearchParams;
  user: User;
}

/**
 * Handles `POST /restore`. Throws ApiError BadRequest, before changing anything, if the file is not a
 * complete backup.
 */
export async function handleRestore(
  backend: Backend,
  { request, query, user }: RestoreRequest,
): Promise<ApiResponse> {
  if (request.method !== 'POST') throw methodNotAllowed(request.method);
  const isTrial = isDryRun(query.getAll('dryRun'));
  const withoutSecrets = flagOf(query, 'withoutSecrets');
  const backup = await decryptEntries(backend, await readBackup(await fileOf(request)), { withoutSecrets });
  if (isTrial) return jsonResponse(200, report(backup, await planRestore(backend, backup)));
  const { time, revision } = backup;
  backend.logger.warn({ user: user.name, time, revision }, 'restoring a backup');
  return jsonResponse(200, report(backup, await restore(backend, backup)));
}

export async function handleBackup(
  { stored, cache, clock }: Backend,
  { method }: ApiRequest,
): Promise<ApiResponse> {
  if (method !== 'GET') throw methodNotAllowed(method);
  const { revision, entries } = await storedNow(stored);
  const cluster = cache.kind(names.Namespace).get(systemNamespace)?.parse().metadata.uid ?? '';
  const head = { cluster, time: timestamp(clock.now()), revision };
  const all = async function* (): AsyncGenerator<BackupEntry> {
    yield* entries;
    yield* scanPrefix(stored, versionPrefix, { revision });
  };
  return bytesResponse(200, writeBackup(head, all()), {
    'content-type': 'application/gzip',
  });
}

async function fileOf(request: ApiRequest): Promise<Buffer> {
  if (!request.bodyStream) return request.body;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request.bodyStream()) {
    bytes += chunk.length;
    if (bytes > maxFileBytes)
      throw new ApiError(
        'RequestEntityTooLarge',
        `the backup file exceeds the limit of ${maxFileBytes} bytes`,
      );
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Returns the response body of a restore: the backup's metadata and the list of user-visible changes. */
function report({ time, cluster, revision, entries }: Backup, steps: readonly Step[]): object {
  const changes = steps.flatMap(({ reportedChange }) => {
    if (!reportedChange) return [];
    const { kind, metadata } = reportedChange.object;
    return [{ effect: reportedChange.effect, kind, namespace: metadata.namespace, name: metadata.name }];
  });
  return { time, cluster, revision, entries: entries.length, changes };
}
