/**
 * Lists the files of a directory that `gantry run` or a bind mount of a Compose file uploads.
 *
 * Invariant: no symbolic link is followed, so nothing outside the directory is listed.
 */
import { existsSync, type Stats } from 'node:fs';
import { lstat, readdir, readFile, readlink, realpath, stat } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import { maxUploadBytes, maxUploadEntries } from '../../api/kinds/tasks/upload-volume.ts';
import { ifMissing } from '../../lib/errors.ts';
import { isWithin, linuxPermissions, withSlashes } from '../../lib/platform.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { excludingLine, type IgnoreRules, parseIgnoreRules } from './ignore-rules.ts';

/** `path` is relative to the directory, with `/` between its parts on every system. */
export type ProjectEntry = { path: string; bytes: number } & (
  | { type: 'file'; isExecutable: boolean }
  | { type: 'directory' }
  | { type: 'symlink'; target: string }
);

export interface ProjectFiles {
  /** The real, absolute path. */
  directory: string;
  /** Each directory comes before its contents. */
  entries: ProjectEntry[];
  /** The paths that a pattern excludes, each with the file and line of that pattern. */
  ignored: Map<string, string>;
  /** The paths that cannot be uploaded, each with the reason. */
  skipped: Map<string, string>;
}

/** The rules of .gantryignore files are kept apart, because they override those of every .gitignore. */
interface Rules {
  git: readonly IgnoreRules[];
  gantry: readonly IgnoreRules[];
}

export interface Selection {
  usesGitignore: boolean;
  /** Paths to leave out, relative to the directory. */
  omitted: readonly string[];
  /** What the user can do if the directory holds too much. */
  advice: string;
}

const runSelection: Selection = {
  usesGitignore: true,
  omitted: [],
  advice:
    "Add what the job does not need to .gantryignore. Put data on a volume ('gantry cp', then --volume), and libraries in an image (--image). --no-upload sends no files.",
};

type Listing = ProjectFiles & Selection;

/** Throws UsageError if the directory does not exist or holds too much. */
export async function listProjectFiles(
  path: string,
  selection: Selection = runSelection,
): Promise<ProjectFiles> {
  const directory = await realpath(path).catch(ifMissing(undefined));
  if (directory === undefined || !(await stat(directory)).isDirectory())
    throw new UsageError(`cannot upload ${JSON.stringify(path)}: it is not a directory`);
  const files: Listing = { ...selection, directory, entries: [], ignored: new Map(), skipped: new Map() };
  await addDirectory(files, directory, await inheritedRules(directory));
  if (totalBytes(files) > maxUploadBytes) throw tooLarge(files);
  return files;
}

export function totalBytes({ entries }: Pick<ProjectFiles, 'entries'>): number {
  return entries.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function sizeText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  if (power === 0) return `${bytes} B`;
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${'KMGT'[power - 1]}iB`;
}

export function isExecutable(path: string, stats: Stats): boolean {
  return (linuxPermissions(path, stats) & 0o111) !== 0;
}

/** In a git repository, the ignore files of the parent directories apply too. */
async function inheritedRules(directory: string): Promise<Rules> {
  const parents: string[] = [];
  let top = directory;
  while (!existsSync(join(top, '.git'))) {
    if (top === dirname(top)) return { git: [], gantry: [] };
    top = dirname(top);
    parents.unshift(top);
  }
  let rules: Rules = { git: await readRules(top, '.git/info/exclude', directory), gantry: [] };
  for (const parent of parents) rules = await withRulesOf(parent, rules, directory);
  return rules;
}

async function withRulesOf(directory: string, { git, gantry }: Rules, root: string): Promise<Rules> {
  return {
    git: [...git, ...(await readRules(directory, '.gitignore', root))],
    gantry: [...gantry, ...(await readRules(directory, '.gantryignore', root))],
  };
}

async function readRules(directory: string, name: string, root: string): Promise<IgnoreRules[]> {
  const path = join(directory, name);
  if (!(await stat(path).catch(ifMissing(undefined)))?.isFile()) return [];
  const bytes = await readFile(path);
  // Detect UTF-16, which PowerShell writes. Reading it as UTF-8 would upload the files that it excludes.
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  const file = relative(root, path);
  if (text.includes('\0')) throw new UsageError(`cannot read the patterns in ${file}: save it as UTF-8`);
  return [parseIgnoreRules(text, { base: withSlashes(join(directory, '/')), file })];
}

async function addDirectory(files: Listing, directory: string, inherited: Rules): Promise<void> {
  const rules = await withRulesOf(directory, inherited, files.directory);
  const ordered = [...(files.usesGitignore ? rules.git : []), ...rules.gantry];
  const children = await readdir(directory, { withFileTypes: true }).catch(unreadable(files, directory));
  for (const child of children.sort((left, right) => (left.name < right.name ? -1 : 1))) {
    if (child.name === '.git') continue;
    const absolute = join(directory, child.name);
    if (files.omitted.some((path) => join(files.directory, path) === absolute)) continue;
    const line = excludingLine(ordered, withSlashes(absolute), child.isDirectory());
    if (line !== undefined) {
      files.ignored.set(withSlashes(relative(files.directory, absolute)), line);
      continue;
    }
    const stats = await lstat(absolute).catch(unreadable(files, absolute));
    await addEntry(files, absolute, stats);
    if (files.entries.length > maxUploadEntries) throw tooMany(files);
    if (stats.isDirectory()) await addDirectory(files, absolute, rules);
  }
}

async function addEntry(files: ProjectFiles, absolute: string, stats: Stats): Promise<void> {
  const { directory, entries, skipped } = files;
  const path = withSlashes(relative(directory, absolute));
  if (stats.isDirectory()) entries.push({ path, bytes: 0, type: 'directory' });
  else if (stats.isFile())
    entries.push({ path, bytes: stats.size, type: 'file', isExecutable: isExecutable(absolute, stats) });
  else if (!stats.isSymbolicLink()) skipped.set(path, 'it is not a regular file, directory or symbolic link');
  else {
    const written = await readlink(absolute);
    const place = resolve(dirname(absolute), written);
    const target = withSlashes(relative(dirname(absolute), place)) || '.';
    if (isWithin(directory, place)) entries.push({ path, bytes: 0, type: 'symlink', target });
    else skipped.set(path, `it is a symbolic link to ${written}, which is outside the directory`);
  }
}

/** Returns a handler that turns a file system error into advice. */
export function unreadable({ directory }: Pick<ProjectFiles, 'directory'>, absolute: string) {
  return ({ code }: NodeJS.ErrnoException): never => {
    const path = relative(directory, absolute) || '.';
    const why = path.includes('\ufffd') ? 'its name is not UTF-8' : code;
    throw new UsageError(`cannot read ${path} (${why}); to leave it out, add it to .gantryignore`);
  };
}

function tooLarge(files: Listing): UsageError {
  const table = (title: string, sizes: [string, number][]): string[] =>
    sizes.length === 0 ? [] : [title, ...largest(sizes, sizeText)];
  const regular = files.entries.filter(({ type }) => type === 'file');
  return new UsageError(
    [
      `${files.directory} holds ${sizeText(totalBytes(files))}, and at most ${sizeText(maxUploadBytes)} can be uploaded`,
      ...table(
        'The largest files:',
        regular.map(({ path, bytes }) => [path, bytes]),
      ),
      ...table(
        'The largest directories:',
        sumsByDirectory(regular, ({ bytes }) => bytes),
      ),
      files.advice,
    ].join('\n'),
  );
}

function tooMany({ directory, entries, advice }: Listing): UsageError {
  return new UsageError(
    [
      `${directory} holds more than ${maxUploadEntries} files, which is the most that can be uploaded`,
      ...largest(
        sumsByDirectory(entries, () => 1),
        (count) => `${count}+`,
      ),
      advice,
    ].join('\n'),
  );
}

function sumsByDirectory(
  entries: readonly ProjectEntry[],
  amountOf: (entry: ProjectEntry) => number,
): [string, number][] {
  const sums = new Map<string, number>();
  for (const entry of entries) {
    const top = entry.path.slice(0, entry.path.indexOf('/') + 1);
    if (top !== '') sums.set(top, (sums.get(top) ?? 0) + amountOf(entry));
  }
  return [...sums];
}

function largest(amounts: readonly [string, number][], format: (amount: number) => string): string[] {
  const first = amounts.toSorted(([, left], [, right]) => right - left).slice(0, 5);
  return first.map(([path, amount]) => `  ${format(amount).padStart(10)}  ${path}`);
}
