/**
 * The backup and restore endpoints. `GET /backup` returns the contents of the store as one file. `POST
 * /restore` restores such a file, and `POST /restore-namespace?name=NAME` one namespace of it; with `?dryRun=All`
 * they only report what would change. All require cluster administrator permissions.
 */

import { readBounded } from '../../../lib/read-all.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type { PersistentVolumeClaim, VolumeBackup } from '../../kinds/resources.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type BackupEntry, readBackup, writeBackup } from '../../meta/backup-file.ts';
import { type AnyObject, timestamp } from '../../meta/object-meta.ts';
import { flagOf } from '../../meta/query-values.ts';
import type { RestoreReport } from '../../meta/restore-report.ts';
import type { Backend } from '../call.ts';
import { isDryRun } from '../http/parameters.ts';
import {
  type ApiRequest,
  type ApiResponse,
  type AuthenticatedRequest,
  bytesResponse,
  jsonResponse,
} from '../http/request.ts';
import { methodNotAllowed } from '../http/routing-errors.ts';
import { kindId, storeKey, versionPrefix } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import { type DecryptedBackup, decryptEntries } from './decrypt-entries.ts';
import { planRestore, restore, storedNow } from './restore.ts';
import type { RestorePlan } from './restore-plan.ts';
import { restoredVolumes } from './revived-volumes.ts';

/** The maximum size of an uploaded backup file, in its compressed form. */
const maxFileBytes = 1024 ** 3;

/**
 * Handles both paths of a restore. Throws ApiError BadRequest, before changing anything, if the file is not a
 * complete backup.
 */
export async function handleRestore(
  backend: Backend,
  { request, query, user }: AuthenticatedRequest,
  scope: 'cluster' | 'namespace',
): Promise<ApiResponse> {
  if (request.method !== 'POST') throw methodNotAllowed(request.method);
  const isTrial = isDryRun(query.getAll('dryRun'));
  const withoutSecrets = flagOf(query, 'withoutSecrets');
  const namespace = scope === 'namespace' ? (query.get('name') ?? '') : undefined;
  const backup = await decryptEntries(backend, await readBackup(await fileOf(request)), {
    withoutSecrets,
    namespace,
  });
  if (isTrial)
    return jsonResponse(200, report(backup, await planRestore(backend, backup, namespace), namespace));
  const { time, revision } = backup;
  backend.logger.warn({ user: user.name, time, revision, namespace }, 'restoring a backup');
  return jsonResponse(
    200,
    report(backup, await restore(backend, backup, { user: user.name, namespace }), namespace),
  );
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
  const message = `the backup file exceeds the limit of ${maxFileBytes} bytes`;
  return readBounded(
    request.bodyStream(),
    maxFileBytes,
    () => new ApiError('RequestEntityTooLarge', message),
  );
}

/** Returns the response body of a restore: the backup's metadata and the list of user-visible changes. */
function report(
  { time, cluster, revision, entries, skipped }: DecryptedBackup,
  plan: RestorePlan,
  namespace?: string,
): RestoreReport {
  const { exceptions, warnings } = plan;
  const namespaceKey = namespace && storeKey(names.Namespace, namespace);
  const saved = entries.find(({ key }) => key === namespaceKey);
  const namespaceUid = saved && (JSON.parse(saved.value.toString()) as AnyObject).metadata.uid;
  const volumeBackups = plan
    .revived<VolumeBackup>(kindId(names.VolumeBackup))
    .filter(({ object }) => object.status.phase === 'Unknown')
    .map(
      ({
        object: {
          metadata: { namespace = '', name, uid = '' },
          spec,
        },
      }) => ({ namespace, name, targetName: spec.targetName, tag: spec.source?.tag ?? uid }),
    );
  const unboundClaims = plan
    .revived<PersistentVolumeClaim>(kindId(names.PersistentVolumeClaim))
    .filter(({ object }) => object.spec.volumeName === undefined)
    .map(({ object: { metadata } }) => ({ namespace: metadata.namespace ?? '', name: metadata.name }));
  return {
    time,
    cluster,
    revision,
    entries: entries.length,
    changes: plan.changes(),
    exceptions: [...exceptions, ...skipped],
    warnings,
    volumeBackups,
    volumes: restoredVolumes(plan),
    unboundClaims,
    namespaceUid,
  };
}
