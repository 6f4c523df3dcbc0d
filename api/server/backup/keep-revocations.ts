/**
 * Adjusts a backup so that restoring it undoes no revocation: revoked certificates and removed nodes are those of the cluster
 * and of the backup together, and a deleted join token stays deleted. The progress of a rotation describes files on the
 * machines, which a restore does not change, so it is never taken from a backup. Pure.
 */
import { bootstrapSecretName } from '../../kinds/access/bootstrap-secret.ts';
import type { RecordData } from '../../kinds/access/credentials-record.ts';
import { Revocations } from '../../kinds/access/revocations.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { removalPrefix } from '../access/removed-nodes.ts';
import { credentialsKey } from '../access/revoked-certificates.ts';
import { storeKey } from '../objects/keys.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import { clusterKey, type Entry, type RegistryState } from './registry-state.ts';

const recordKey = storeKey(names.ConfigMap, credentialsKey);
const removalKeys = storeKey(names.ConfigMap, `${systemNamespace}/${removalPrefix}`);
const joinTokenKeys = storeKey(names.Secret, `${systemNamespace}/${bootstrapSecretName('')}`);

/** The entries to restore instead of `saved`. */
export function keepRevocations(saved: readonly Entry[], now: RegistryState): Entry[] {
  const entries = new Map(saved.map((entry) => [entry.key, entry]));
  const objectAt = (key: string): AnyObject | undefined =>
    JSON.parse(entries.get(key)?.value.toString() ?? 'null') ?? undefined;
  // In a new cluster, the absence of a token does not mean that an administrator deleted it.
  if (objectAt(clusterKey)?.metadata.uid === now.cluster)
    for (const key of entries.keys())
      if (key.startsWith(joinTokenKeys) && !now.objects.has(key)) entries.delete(key);
  for (const [key, item] of now.objects) if (key.startsWith(removalKeys)) entries.set(key, item);
  const record = mergedRecord(objectAt(recordKey), now.objects.get(recordKey)?.object);
  if (record)
    entries.set(recordKey, { key: recordKey, value: encodeObject({ group: '' }, record), modRevision: 0 });
  return [...entries.values()];
}

function mergedRecord(saved: AnyObject | undefined, current: AnyObject | undefined): AnyObject | undefined {
  const [before = {}, present = {}] = [saved, current].map(
    (each) => each?.['data'] as RecordData | undefined,
  );
  const known = new Revocations(present).entries;
  const missing = [...new Revocations(before).entries].filter(
    ([key, { revokedAt }]) => !(Date.parse(known.get(key)?.revokedAt ?? '') >= Date.parse(revokedAt)),
  );
  if (current && missing.length === 0) return current;
  const data = { ...present, ...Object.fromEntries(missing.map(([key]) => [key, before[key]])) };
  const base = current ?? saved;
  return base && { ...base, data };
}
