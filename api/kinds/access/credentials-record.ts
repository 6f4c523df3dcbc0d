/**
 * The ConfigMap `kube-system/gantry-credentials`: which certificates are revoked, and how far a rotation of the cluster CA or
 * of the service account keys has come. Every value is JSON. Only administrators write it; API servers, node agents and the
 * supervisors of servers follow it (docs/security/credentials.md).
 */
import { systemNamespace } from '../names.ts';

export const credentialsRecord = { namespace: systemNamespace, name: 'gantry-credentials' } as const;

export type RecordData = Readonly<Record<string, string>>;

/** Undefined when there is no such entry, or it is not a JSON object. */
export function entryIn<T>(data: RecordData | undefined, key: string): T | undefined {
  try {
    const value: unknown = JSON.parse(data?.[key] ?? '');
    return typeof value === 'object' && value !== null ? (value as T) : undefined;
  } catch {
    return undefined;
  }
}

/** The entries whose keys begin with `prefix`, by key. */
export function entriesIn<T>(data: RecordData | undefined, prefix: string): Map<string, T> {
  const entries = new Map<string, T>();
  for (const key of Object.keys(data ?? {})) {
    const entry = key.startsWith(prefix) ? entryIn<T>(data, key) : undefined;
    if (entry) entries.set(key, entry);
  }
  return entries;
}
