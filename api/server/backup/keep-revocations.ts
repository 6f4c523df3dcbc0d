/**
 * Adjusts a backup so that restoring it does not undo certificate revocations. The result contains the
 * revocations of both the cluster and the backup. Pure functions.
 *
 * The progress of a credential rotation is never taken from the backup. It describes files on the machines,
 * and a restore does not change those files. Join tokens and the records of removed nodes are preserved
 * separately, in machine-records.ts.
 */
import type { RecordData } from '../../kinds/access/credentials-record.ts';
import { Revocations } from '../../kinds/access/revocations.ts';
import { names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { credentialsKey } from '../access/revoked-certificates.ts';
import { storeKey } from '../objects/keys.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import type { Entry, RegistryState } from './registry-state.ts';

const recordKey = storeKey(names.ConfigMap, credentialsKey);

/**
 * Adds the cluster's current certificate revocations to a backup, so that a restore does not undo them.
 * Returns the backup's entries, of which only the ConfigMap that lists revocations is changed.
 */
export function keepRevocations(saved: readonly Entry[], now: RegistryState): Entry[] {
  const entries = new Map(saved.map((entry) => [entry.key, entry]));
  const savedRecord: AnyObject | undefined =
    JSON.parse(entries.get(recordKey)?.value.toString() ?? 'null') ?? undefined;
  const record = mergedRecord(savedRecord, now.objects.get(recordKey)?.object);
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
