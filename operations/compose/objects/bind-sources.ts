/**
 * Decides what stands in for each bind mount, and reads its files. Nodes are other machines, so they get a copy
 * of what the project's directory holds.
 */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, join, posix, relative } from 'node:path';
import { maxUploadBytes } from '../../../api/kinds/tasks/upload-volume.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isWindows, isWithin, linuxPermissions } from '../../../lib/platform.ts';
import { type PackedUpload, packUpload } from '../../run/pack-upload.ts';
import {
  isExecutable,
  listProjectFiles,
  type ProjectFiles,
  sizeText,
  totalBytes,
} from '../../run/project-files.ts';
import { readLocalFile, shownPath } from '../file/local-file.ts';
import type { Mount } from '../file/mounts.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import { suggestion } from '../file/value.ts';
import { objectName } from './compose-object.ts';

export interface CopiedFile {
  /** Relative to the mounted directory, or the file's name. */
  path: string;
  content: Buffer;
  mode?: number | undefined;
  isSecret: boolean;
}

export type BindSource =
  | { type: 'file'; file: CopiedFile }
  | { type: 'files'; files: CopiedFile[] }
  | { type: 'upload'; upload: PackedUpload; subPath?: string }
  | { type: 'claim'; name: string }
  | { type: 'hostPath' | 'omitted' };

export type BindSources = ReadonlyMap<Mount, BindSource>;

/** Limits on the bind-mounted files that go into a ConfigMap, which should stay small enough to read. */
const maxInlineBytes = 128 * 1024;
const maxInlineFiles = 32;

const timeZoneFiles = ['/etc/localtime', '/etc/timezone'];
const configurationPath = /^(\/usr\/local)?\/etc\/|^\/docker-entrypoint/;
const databaseFiles = /(^|\/)(PG_VERSION|ibdata1|WiredTiger|dump\.rdb|appendonlydir)$/;

export async function readBindSources(project: Project): Promise<BindSources> {
  const sources = new Map<Mount, BindSource>();
  for (const service of project.services)
    for (const mount of service.mounts.filter(({ type }) => type === 'bind'))
      try {
        sources.set(mount, await sourceOf(mount, service, project));
      } catch (error) {
        throw mount.at.error(messageOf(error));
      }
  return sources;
}

async function sourceOf(mount: Mount, service: ComposeService, project: Project): Promise<BindSource> {
  const { at, source } = mount;
  if (basename(source) === 'docker.sock') {
    project.warn(at, 'is not mounted, because nodes do not run Docker');
    return { type: 'omitted' };
  }
  const isTimeZone = timeZoneFiles.includes(source);
  // On Windows, a path that starts with a slash can only mean a file of the node.
  const isOnNodeOnly = isWindows && mount.isAbsolute;
  if (mount.isAbsolute && !isTimeZone && (isOnNodeOnly || !isWithin(project.directory, source))) {
    project.warn(at, `mounts ${source} of the node that runs the task, which needs a privileged namespace`);
    return { type: 'hostPath' };
  }
  const stats = isOnNodeOnly ? undefined : statSync(source, { throwIfNoEntry: false });
  if (!stats && isTimeZone) {
    project.warn(at, 'is not mounted, because this machine has no such file');
    return { type: 'omitted' };
  }
  if (!stats) refuseMissingFile(source);
  else if (!stats.isDirectory()) return fileSource(mount, project);
  else if (readdirSync(source).some((name) => !/^\.(gitkeep|keep|gitignore|DS_Store)$/.test(name)))
    return directorySource(mount, service, project);
  const name = bindClaimName(mount, project);
  project.warn(at, `${shownPath(source)} is empty or missing, so the volume pvc/${name} takes its place`);
  return { type: 'claim', name };
}

export function bindClaimName({ source }: Mount, { directory }: Project): string {
  return objectName(relative(directory, source));
}

/** Throws for a missing source that looks like a file, such as nginx.conf. Docker would create a directory there. */
function refuseMissingFile(path: string): void {
  if (!/.\.[a-z]{2,10}$/i.test(basename(path))) return;
  const parent = join(path, '..');
  const siblings = statSync(parent, { throwIfNoEntry: false }) ? readdirSync(parent) : [];
  throw new Error(`${shownPath(path)} does not exist${suggestion(basename(path), siblings)}`);
}

async function fileSource({ at, source, readOnly }: Mount, { warn }: Project): Promise<BindSource> {
  const stats = statSync(source);
  const { size } = stats;
  const path = basename(source);
  if (!readOnly && (size === 0 || /\.(db|sqlite3?|log)$/.test(path)))
    warn(at, 'the container gets a read-only copy of the file; keep data that changes in a named volume');
  if (size <= maxInlineBytes) return { type: 'file', file: copiedFile(source, path) };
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

const advice = "Put large files in the image, or copy them to a named volume with 'gantry cp'.";

async function directorySource(
  mount: Mount,
  { mounts }: ComposeService,
  { warn }: Project,
): Promise<BindSource> {
  const { at, source, target, readOnly } = mount;
  const covered = mounts
    .filter((other) => isBelow(other, mount))
    .map((other) => posix.relative(target, other.target));
  const files = await listProjectFiles(source, {
    usesGitignore: false,
    omitted: covered,
    advice: `Add what the container does not need to .gantryignore. ${advice}`,
  });
  for (const [path, reason] of files.skipped) warn(at, `${path} is not copied, because ${reason}`);
  const isWritable = !readOnly && !configurationPath.test(target);
  if (!isWritable && fitsInline(files)) {
    const regular = files.entries.filter(({ type }) => type === 'file');
    return { type: 'files', files: regular.map(({ path }) => copiedFile(join(source, path), path)) };
  }
  const database = files.entries.find(({ path }) => databaseFiles.test(path));
  if (isWritable && database)
    throw new Error(
      `${shownPath(source)} holds a database (${database.path}), whose changes would be lost; use a named volume, and copy the files to it with 'gantry cp'`,
    );
  if (!readOnly)
    warn(
      at,
      `each task gets a copy of ${shownPath(source)}, and what it writes there is lost; add :ro, or use a named volume for data`,
    );
  return { type: 'upload', upload: await packUpload(files) };
}

export function isBelow({ target }: Mount, parent: Mount): boolean {
  return target.startsWith(`${parent.target}/`);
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
    mode: mode & 0o111 ? 0o755 : undefined,
    isSecret: looksSecret || (mode & 0o004) === 0 || content.includes('PRIVATE KEY'),
  };
}
