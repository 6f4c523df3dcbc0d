/**
 * Defines the tags of a restic snapshot, from which another cluster can rebuild the VolumeBackup. The first tag is
 * the UID of the VolumeBackup. Snapshots by earlier Gantry releases have only that tag. Pure functions.
 */
import type { VolumeBackup } from '../../../api/kinds/resources.ts';
import { isJsonObject } from '../../../lib/json.ts';

/** What a snapshot records about its VolumeBackup. */
export type BackupDescription = Pick<VolumeBackup['status'], 'startTime' | 'claim'> & { name?: string };

export const tagPrefixes = {
  /** Starts the tag of a restic snapshot that describes its VolumeBackup. */
  description: 'gantry.dev/backup=',
  /** Starts the tag of a restic snapshot that holds the size of a restore. */
  bytes: 'gantry.dev/restore-bytes=',
} as const;

/** The tag of a snapshot that restic has saved although its backup failed. */
export const failedTag = 'gantry.dev/failed';

/** restic splits tags at commas, so the JSON is encoded. */
export function descriptionTag({ metadata, status: { startTime, claim } }: VolumeBackup): string {
  const text = JSON.stringify({ name: metadata.name, startTime, claim });
  return tagPrefixes.description + Buffer.from(text).toString('base64url');
}

export function parseTags(tags: readonly string[]): BackupDescription & { restoreBytes?: number } {
  const tagValue = (prefix: string): string | undefined =>
    tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length);
  const restoreBytes = Number.parseInt(tagValue(tagPrefixes.bytes) ?? '', 10);
  return {
    ...parseDescription(tagValue(tagPrefixes.description) ?? ''),
    ...(Number.isSafeInteger(restoreBytes) ? { restoreBytes } : {}),
  };
}

/** The API server validates the values when the backup is imported. */
function parseDescription(encoded: string): BackupDescription {
  try {
    const value: unknown = JSON.parse(Buffer.from(encoded, 'base64url').toString());
    const { name, startTime, claim } = isJsonObject(value) ? value : ({} as Record<string, unknown>);
    return {
      ...(typeof name === 'string' ? { name } : {}),
      ...(typeof startTime === 'string' ? { startTime } : {}),
      ...(isJsonObject(claim) ? { claim: claim as NonNullable<BackupDescription['claim']> } : {}),
    };
  } catch {
    return {};
  }
}
