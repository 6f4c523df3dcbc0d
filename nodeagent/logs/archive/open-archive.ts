/** Parses the `--log-archive` flag and opens the archive that it specifies. */
import { isAbsolute } from 'node:path';
import type { LogArchive } from './archive.ts';
import { BucketArchive } from './bucket-archive.ts';
import type { CredentialsSource } from './bucket-credentials.ts';
import { DirectoryArchive } from './directory-archive.ts';

export type ArchiveLocation = { directory: string } | { bucket: string; prefix: string };

/**
 * Parses an absolute directory such as `/srv/logs`, or `s3://bucket/prefix`. Returns undefined for anything
 * else.
 */
export function parseArchiveLocation(text: string): ArchiveLocation | undefined {
  if (isAbsolute(text)) return { directory: text };
  const [, bucket, prefix = ''] =
    /^s3:\/\/([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:\/([\w./=-]*))?$/.exec(text) ?? [];
  return bucket === undefined ? undefined : { bucket, prefix: prefix.replace(/^\/+|\/+$/g, '') };
}

export function openArchive(place: ArchiveLocation, credentials: CredentialsSource = {}): LogArchive {
  if ('directory' in place) return new DirectoryArchive(place.directory);
  return new BucketArchive(place, credentials);
}
