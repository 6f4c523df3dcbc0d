/**
 * Reads and updates the ConfigMap `kube-system/gantry-credentials`, which records certificate revocations and
 * key rotations. Requires administrator permissions.
 */
import { credentialsRecord, type RecordData } from '../../api/kinds/access/credentials-record.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../client.ts';

export async function readCredentialsRecord(
  client: Pick<Client, 'get'>,
  signal?: AbortSignal,
): Promise<RecordData> {
  return (await client.get(ConfigMap, credentialsRecord, { signal }).catch(undefinedIfNotFound))?.data ?? {};
}

/** Updates the given entries of the ConfigMap in a single write. A null value deletes its entry. */
export async function writeCredentialsRecord(
  client: Pick<Client, 'create' | 'patch'>,
  entries: Readonly<Record<string, object | null>>,
): Promise<void> {
  const texts = Object.entries(entries).map(([key, entry]) => [key, entry && JSON.stringify(entry)]);
  const body = { data: Object.fromEntries(texts) };
  const patch = (): Promise<unknown> => client.patch(ConfigMap, credentialsRecord, { type: 'merge', body });
  if (await patch().catch(undefinedIfNotFound)) return;
  await client.create(ConfigMap, { metadata: { ...credentialsRecord } }).catch(undefinedIf('AlreadyExists'));
  await patch();
}
