/** What stands for a Secret whose key is lost: its name, and why there is no more of it. Nobody can write such an object. */
import { createHash } from 'node:crypto';
import { deflateRawSync } from 'node:zlib';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
import type { CachedObject } from '../objects/cached-object.ts';

/** `key`: `namespace/name`. */
export function unreadableSecret(key: string, why: string): Buffer {
  const { namespace, name } = splitKey(key);
  // The same as long as it is not read.
  const uid = createHash('sha256').update(key).digest('hex').slice(0, 32);
  const metadata = { name, namespace, uid };
  return Buffer.from(
    JSON.stringify({ apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque', unreadable: why }),
  );
}

/** Of a Secret's past (writes/versions.ts). */
export function unreadableVersion(why: string): Buffer {
  return deflateRawSync(JSON.stringify({ time: new Date(0).toISOString(), user: '', unreadable: why }));
}

export function whyUnreadable({ unreadable }: AnyObject): string | undefined {
  return typeof unreadable === 'string' ? unreadable : undefined;
}

/** Throws ApiError InternalError for a Secret that nobody can read. */
export function refuseUnreadable(kind: AnyKind, object: CachedObject): void {
  if (kind.plural !== names.Secret.plural || kind.group !== names.Secret.group) return;
  const why = object.fact(whyUnreadable);
  if (why === undefined) return;
  throw new ApiError('InternalError', `Secret ${JSON.stringify(object.key)} cannot be read: ${why}`);
}
