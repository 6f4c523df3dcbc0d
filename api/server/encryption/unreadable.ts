/**
 * When a stored Secret cannot be decrypted, a placeholder object takes its place. The placeholder contains
 * only the Secret's name and the reason for the failure. Clients cannot create such an object.
 */
import { deflateRawSync } from 'node:zlib';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
import type { CachedObject } from '../objects/cached-object.ts';

/**
 * Returns a serialized placeholder Secret, which is used in place of a Secret that cannot be decrypted. `key`
 * is the Secret's `namespace/name`.
 */
export function unreadableSecret(key: string, why: string): Buffer {
  const { namespace, name } = splitKey(key);
  // Derive the UID from the name, so that it stays stable while the Secret is unreadable.
  const uid = sha256Hex(key, 32);
  const metadata = { name, namespace, uid };
  return Buffer.from(
    JSON.stringify({ apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque', unreadable: why }),
  );
}

/**
 * Returns a placeholder that stands for an earlier version of a Secret when that version's contents are
 * unavailable. Earlier versions are stored in the object history (writes/versions.ts).
 */
export function unreadableVersion(why: string): Buffer {
  return deflateRawSync(JSON.stringify({ time: new Date(0).toISOString(), user: '', unreadable: why }));
}

export function whyUnreadable({ unreadable }: AnyObject): string | undefined {
  return typeof unreadable === 'string' ? unreadable : undefined;
}

/**
 * Throws ApiError InternalError if the object is a Secret that the API server could not decrypt. Such a
 * Secret is cached as a placeholder object.
 */
export function refuseUnreadable(kind: AnyKind, object: CachedObject): void {
  if (kind.plural !== names.Secret.plural || kind.group !== names.Secret.group) return;
  const why = object.fact(whyUnreadable);
  if (why === undefined) return;
  throw new ApiError('InternalError', `Secret ${JSON.stringify(object.key)} cannot be read: ${why}`);
}
