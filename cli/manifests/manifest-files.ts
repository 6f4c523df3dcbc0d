/** Reads manifests and Compose files, in order, from the files, directories and standard input given with `-f`. */
import { readFile, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { Manifest } from '../../operations/apply/manifest.ts';
import { manifestFiles } from '../../operations/apply/manifest-directory.ts';
import { defaultComposeFiles, looksLikeCompose } from '../../operations/compose/detect.ts';
import type { SourceFile } from '../../operations/compose/file/local-file.ts';
import type { Project } from '../../operations/compose/file/project.ts';
import type { CommandContext } from '../command.ts';
import { printServerWarning } from '../output/server-warning.ts';

export interface FileOptions {
  filename?: string[];
  recursive?: boolean;
  projectName?: string;
  envFile?: string[];
  /** The Compose profiles. */
  profile?: string[];
}

export interface Sources {
  manifests: Manifest[];
  /** All Compose files together. */
  project?: Project;
}

/** Reads and parses what `-f` names. Throws if that is nothing, or if any source is unreadable or invalid. */
export async function readSources(context: CommandContext, options: FileOptions): Promise<Sources> {
  const { filename: sources = [], recursive = false } = options;
  if (sources.length === 0)
    throw new UsageError('specify the manifests with -f FILE, -f DIRECTORY or -f - (standard input)');
  const { parseManifests } = await import('../../operations/apply/manifest.ts');
  const manifests: Manifest[] = [];
  const composeFiles: SourceFile[] = [];
  const add = (bytes: Buffer, file: string, isNamed: boolean): void => {
    try {
      manifests.push(...parseManifests(bytes, file));
    } catch (error) {
      if (!looksLikeCompose(bytes, file)) throw error;
      // The order of Compose files matters, and those of one directory are often alternatives.
      if (!isNamed)
        throw new ApiError('BadRequest', `${file} looks like a Compose file; name it with its own -f`);
      composeFiles.push({ file, bytes });
    }
  };
  for (const source of sources) {
    if (source === '-') {
      add(await context.stdin(), 'stdin', true);
      continue;
    }
    const defaults = await composeFilesIn(source);
    composeFiles.push(...defaults);
    if (defaults.length === 0)
      for (const file of await filesOf(source, recursive)) add(await readFile(file), file, file === source);
  }
  if (composeFiles.length > 0) return { manifests, project: await projectOf(context, composeFiles, options) };
  if (manifests.length === 0) throw new ApiError('BadRequest', `no objects found in ${sources.join(', ')}`);
  if (options.envFile ?? options.profile)
    throw new UsageError('--env-file and --profile apply only to Compose files');
  return { manifests };
}

async function composeFilesIn(directory: string): Promise<SourceFile[]> {
  const files = await Promise.all(
    defaultComposeFiles(directory).map(async (file) => ({ file, bytes: await readFile(file) })),
  );
  return files.every(({ bytes, file }) => looksLikeCompose(bytes, file)) ? files : [];
}

async function projectOf(
  { env, io }: CommandContext,
  files: SourceFile[],
  options: FileOptions,
): Promise<Project> {
  const { loadProject } = await import('../../operations/compose/file/project.ts');
  const onWarning = (text: string): void => printServerWarning(io, text);
  const [first = '', ...others] = options.filename ?? [];
  const [main = '', override] = defaultComposeFiles(dirname(first));
  if (override && others.length === 0 && resolve(main) === resolve(first))
    onWarning(`${override} is not read; to use it, name it too, or name the directory`);
  return loadProject({
    files,
    env,
    onWarning,
    name: options.projectName,
    envFiles: options.envFile,
    profiles: options.profile,
  });
}

async function filesOf(source: string, recursive: boolean): Promise<string[]> {
  if (/^https?:\/\//.test(source))
    throw new UsageError(
      `${source}: URLs are not supported; download the manifest first (curl … | gantry apply -f -)`,
    );
  const stats = await stat(source).catch((error: NodeJS.ErrnoException) => {
    throw new ApiError(
      'BadRequest',
      `${source}: ${error.code === 'ENOENT' ? 'no such file or directory' : error.message}`,
    );
  });
  return stats.isDirectory() ? manifestFiles(source, recursive) : [source];
}
