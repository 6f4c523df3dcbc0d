/** Reads the files of a bind mount, for a cluster whose nodes get a copy of them. */
import { realpathSync, statSync } from 'node:fs';
import { basename, join, posix } from 'node:path';
import { maxUploadBytes } from '../../../api/kinds/tasks/upload-volume.ts';
import { linuxPermissions } from '../../../lib/platform.ts';
import { type PackedUpload, packUpload } from '../../run/pack-upload.ts';
import {
  isExecutable,
  listProjectFiles,
  type ProjectFiles,
  sizeText,
  totalBytes,
} from '../../run/project-files.ts';
import { readLocalFile, shownPath } from '../file/local-file.ts';
import { isBelow, type Mount } from '../file/mounts.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';

export interface CopiedFile {
  /** Relative to the mounted directory, or the file's name. */
  path: string;
  content: Buffer;
  mode?: number | undefined;
  isSecret: boolean;
}

export type CopiedSource =
  | { type: 'file'; file: CopiedFile; readOnly: boolean }
  | { type: 'files'; files: CopiedFile[] }
  | { type: 'upload'; upload: PackedUpload; subPath?: string };

/** Limits on the bind-mounted files that go into a ConfigMap, which should stay small enough to read. */
const maxInlineBytes = 128 * 1024;
const maxInlineFiles = 32;

const configurationPath = /^(\/usr\/local)?\/etc\/|^\/docker-entrypoint/;
const databaseFiles = /(^|\/)(PG_VERSION|ibdata1|WiredTiger|dump\.rdb|appendonlydir)$/;

const advice = "Put large files in the image, or copy them to a named volume with 'gantry cp'.";

export async function copyOfFile(mount: Mount, project: Project): Promise<CopiedSource> {
  const { source, readOnly } = mount;
  const stats = statSync(source);
  const { size } = stats;
  const path = basename(source);
  if (!readOnly && /\.(db|sqlite3?)$/.test(path))
    throw new Error(
      `${shownPath(source)} is a database, whose changes would be lost; add :ro, or mount a named volume at its directory and copy the file to it with 'gantry cp'`,
    );
  warnOfLostWrites(mount, project);
  if (size <= maxInlineBytes) return { type: 'file', file: copiedFile(source, path), readOnly };
  if (size > maxUploadBytes)
    throw new Error(`the file is larger than ${sizeText(maxUploadBytes)}. ${advice}`);
  const real = realpathSync(source);
  const entry = {
    path: basename(real),
    bytes: size,
    type: 'file',
    isExecutable: isExecutable(source, stats),
  } as const;
  const files = { directory: join(real, '..'), entries: [entry], ignored: new Map(), skipped: new Map() };
  return { type: 'upload', upload: await packUpload(files), subPath: entry.path };
}

export async function copyOfDirectory(
  mount: Mount,
  { mounts }: ComposeService,
  project: Project,
): Promise<CopiedSource> {
  const { at, source, target, readOnly } = mount;
  const covered = mounts
    .filter((other) => isBelow(other, mount))
    .map((other) => posix.relative(target, other.target));
  const files = await listProjectFiles(source, {
    usesGitignore: false,
    omitted: covered,
    advice: `Add what the container does not need to .gantryignore. ${advice}`,
  });
  for (const [path, reason] of files.skipped) project.warn(at, `${path} is not copied, because ${reason}`);
  warnOfLostWrites(mount, project);
  if ((readOnly || configurationPath.test(target)) && fitsInline(files)) {
    const regular = files.entries.filter(({ type }) => type === 'file');
    return { type: 'files', files: regular.map(({ path }) => copiedFile(join(source, path), path)) };
  }
  const database = files.entries.find(({ path }) => databaseFiles.test(path));
  if (!readOnly && database)
    throw new Error(
      `${shownPath(source)} holds a database (${database.path}), whose changes would be lost; use a named volume, and copy the files to it with 'gantry cp'`,
    );
  return { type: 'upload', upload: await packUpload(files) };
}

function warnOfLostWrites({ at, source, readOnly }: Mount, { warn }: Project): void {
  if (!readOnly)
    warn(
      at,
      `each task gets a copy of ${shownPath(source)}, and what it writes there is lost; add :ro, or use a named volume for data`,
    );
}

function fitsInline(files: ProjectFiles): boolean {
  const types = files.entries.map(({ type }) => type);
  return (
    types.length <= maxInlineFiles &&
    totalBytes(files) <= maxInlineBytes &&
    types.includes('file') &&
    !types.includes('symlink')
  );
}

function copiedFile(absolute: string, path: string): CopiedFile {
  const mode = linuxPermissions(absolute, statSync(absolute));
  const content = readLocalFile(absolute).bytes;
  const looksSecret = /\.(env|key|p12|pfx|jks)\b|secret|passw|credential|token/i.test(path);
  return {
    path,
    content,
    // The modes of other files depend on the umask of a checkout, which should not cause a rollout.
    mode: isPrivate(mode) ? mode : mode & 0o111 ? 0o755 : undefined,
    isSecret: looksSecret || isPrivate(mode) || content.includes('PRIVATE KEY'),
  };
}

export function isPrivate(mode: number | undefined): boolean {
  return mode !== undefined && (mode & 0o004) === 0;
}
