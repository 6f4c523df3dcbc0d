/**
 * Selects the files of a build context that are not ignored, and copies them, so that buildah never interprets an
 * ignore file. Only the paths that the Dockerfile reads are visited.
 */
import { constants, type Stats } from 'node:fs';
import { chmod, copyFile, lstat, mkdir, readdir, readlink, symlink, utimes } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { withSlashes } from '../../lib/platform.ts';
import { type IgnoreRule, isIgnored, matcherOf, matchingRules, mayHaveExceptions } from './dockerignore.ts';
import { withoutWildcards } from './stage.ts';

export interface ContextFilter {
  context: string;
  rules: readonly IgnoreRule[];
  /** The paths and patterns that the Dockerfile reads, relative to the context. */
  sources: readonly string[];
  /** The build cache, which is never selected, even if it is inside the context. */
  cacheDirectory: string;
  signal: AbortSignal;
}

export interface ContextFile {
  /** Relative to the context. */
  path: string;
  stats: Pick<Stats, 'mode' | 'mtime'>;
  type: 'file' | 'directory' | 'link';
}

interface Visit {
  /** The path segments of the COPY source that remain to be matched. */
  rest: readonly string[];
  /** The ignore rules that match the path or one of its parents. */
  matching: readonly IgnoreRule[];
  links: number;
}

/** The maximum length of a chain of symbolic links, as in Linux. */
const maxLinks = 40;

/** Returns each directory before its content. Throws the errors of the file system. */
export async function listContext({
  context,
  rules,
  sources,
  cacheDirectory,
  signal,
}: ContextFilter): Promise<ContextFile[]> {
  const files = new Map<string, ContextFile>();
  /** Maps each source path to the number of symbolic links that were followed to reach it. */
  const wanted = new Map(sources.map((source) => [source, 0]));

  /** Visits the directory's entries, and returns whether any of them was selected. */
  async function visitContent(directory: string, { rest, matching, links }: Visit): Promise<boolean> {
    const names = (await readdir(join(context, directory))).filter(segmentMatcher(rest[0]));
    let isAnyKept = false;
    for (const name of names) {
      const path = posix.join(directory, name);
      const next = { rest: rest.slice(1), matching: matchingRules(rules, path, matching), links };
      // COPY follows the links in the path of its source, but not those inside a directory that it copies.
      if (await visit(path, next, rest.length > 0)) isAnyKept = true;
    }
    return isAnyKept;
  }

  async function visit(path: string, position: Visit, followsLink: boolean): Promise<boolean> {
    signal.throwIfAborted();
    const absolute = join(context, path);
    let isKept = !isIgnored(position.matching);
    if (absolute === cacheDirectory || (!isKept && !mayHaveExceptions(rules, path))) return false;
    const stats = await lstat(absolute);
    const type = stats.isDirectory() ? 'directory' : stats.isSymbolicLink() ? 'link' : 'file';
    if (type === 'directory' && (await visitContent(path, position))) isKept = true;
    if (!isKept || (type === 'file' && !stats.isFile())) return false;
    files.set(path, { path, type, stats: { mode: stats.mode, mtime: stats.mtime } });
    if (type === 'link' && followsLink && position.links < maxLinks) {
      const target = posix.resolve('/', posix.dirname(path), withSlashes(await readlink(absolute)));
      const source = posix.join(withoutWildcards(target), ...position.rest);
      if (!wanted.has(source)) wanted.set(source, position.links + 1);
    }
    return true;
  }

  for (const [source, links] of wanted)
    await visitContent('', { rest: segmentsOf(source), matching: [], links });
  return [...files.keys()].sort().map((path) => files.get(path)!);
}

/** Returns whether a source of COPY, which may have wildcards, matches the path or one of its parents. */
export function matchesCopySource(path: string, source: string): boolean {
  const names = path.split('/');
  return segmentsOf(source).every(
    (segment, index) => index < names.length && segmentMatcher(segment)(names[index]!),
  );
}

/** Returns whether the source matches one of the files, or leads through one that is a link. */
export function mayMatch(files: readonly ContextFile[], source: string): boolean {
  const matchers = segmentsOf(source).map(segmentMatcher);
  return files.some(({ path, type }) => {
    const names = path.split('/').slice(0, matchers.length);
    return (
      (type === 'link' || names.length === matchers.length) &&
      names.every((name, index) => matchers[index]!(name))
    );
  });
}

/** Splits a source into path segments. Stops before a `**`, which can stand for any number of directories. */
function segmentsOf(source: string): string[] {
  const segments = source.split('/').filter((segment) => segment !== '' && segment !== '.');
  return segments.includes('**') ? segments.slice(0, segments.indexOf('**')) : segments;
}

function segmentMatcher(segment: string | undefined): (name: string) => boolean {
  return segment === undefined ? () => true : matcherOf(segment.replace(/\*+/g, '*'));
}

export async function copyContext(
  files: readonly ContextFile[],
  { context, signal }: ContextFilter,
  target: string,
): Promise<void> {
  await mkdir(target);
  for (const { path, type } of files) {
    signal.throwIfAborted();
    const [from, to] = [join(context, path), join(target, path)];
    if (type === 'directory') await mkdir(to);
    else if (type === 'link') await symlink(await readlink(from), to);
    else await copyFile(from, to, constants.COPYFILE_FICLONE);
  }
  for (const { path, type, stats } of files.toReversed()) {
    if (type === 'link') continue;
    await Promise.all([
      chmod(join(target, path), stats.mode),
      utimes(join(target, path), stats.mtime, stats.mtime),
    ]);
  }
}
