/**
 * The ConfigMap `kube-system/gantry-credentials` records revoked certificates and the progress of rotations
 * of the cluster CA and the service account keys. Every value is JSON. Only administrators write it; API
 * servers, node agents and server supervisors act on it (docs/security/credentials.md).
 */
import { tryParseJson } from '../../../lib/json.ts';
import { systemNamespace } from '../names.ts';

export const credentialsRecord = { namespace: systemNamespace, name: 'gantry-credentials' } as const;

export type RecordData = Readonly<Record<string, string>>;

/** Parses an entry of the credentials ConfigMap. Returns undefined if it is missing or is not a JSON object. */
export function entryIn<T>(data: RecordData | undefined, key: string): T | undefined {
  const value = tryParseJson(data?.[key]);
  return typeof value === 'object' && value !== null ? (value as T) : undefined;
}

/** Parses the ConfigMap entries whose keys begin with `prefix`, and returns them in a map indexed by key. */
export function entriesIn<T>(data: RecordData | undefined, prefix: string): Map<string, T> {
  const entries = new Map<string, T>();
  for (const key of Object.keys(data ?? {})) {
    const entry = key.startsWith(prefix) ? entryIn<T>(data, key) : undefined;
    if (entry) entries.set(key, entry);
  }
  return entries;
}
