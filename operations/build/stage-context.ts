/** Creates the directory that a stage reads in place of the build context. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { startInGroup } from '../../lib/process-group.ts';
import type { Runner } from './build-tools.ts';
import { copyContext, listContext } from './context-files.ts';
import { errorAtLine } from './dockerfile.ts';
import type { StageContext } from './stage.ts';
import { applyMode } from './symbolic-mode.ts';

interface Place extends Runner {
  /** The directory to create. */
  directory: string;
  /** The build context without its ignored files. */
  context: string;
  line: number;
}

/** Throws ApiError BadRequest. */
export async function createStageContext(source: StageContext, place: Place): Promise<void> {
  if (source.type === 'chmod') return copyWithMode(source, place);
  await mkdir(place.directory);
  if (source.type === 'git') return checkOut(source, place);
  for (const [name, text] of Object.entries(source.files)) await writeFile(join(place.directory, name), text);
}

async function copyWithMode(
  { sources, mode: text }: StageContext & { type: 'chmod' },
  place: Place,
): Promise<void> {
  const filter = { ...place, sources, rules: [] };
  const files = (await listContext(filter)).map((file) => {
    const mode = applyMode(text, { mode: file.stats.mode, isDirectory: file.type === 'directory' });
    if (file.type !== 'link' && mode & 0o6000)
      throw errorAtLine(
        place.line,
        `buildah would remove the setuid or setgid bit of ${file.path}; use an octal mode in --chmod`,
      );
    return { ...file, stats: { ...file.stats, mode } };
  });
  await copyContext(files, filter, place.directory);
}

async function checkOut(
  { url, ref, checksum = '', keepsGitDirectory }: StageContext & { type: 'git' },
  { directory, env, signal, line }: Place,
): Promise<void> {
  const git = async (...args: string[]): Promise<string> => {
    // The files get the modes of BuildKit's, whatever the user's umask is.
    const { failed, stdout, stderr } = await startInGroup({ signal, mayPrompt: true }, (group) =>
      execa('sh', ['-c', 'umask 022 && exec git "$@"', 'sh', ...args], {
        ...group,
        cwd: directory,
        env: {
          ...env,
          GIT_TERMINAL_PROMPT: '0',
          GIT_DIR: undefined,
          GIT_WORK_TREE: undefined,
          GIT_INDEX_FILE: undefined,
        },
        cleanup: false,
        stdin: 'ignore',
        reject: false,
      }),
    ).child;
    signal.throwIfAborted();
    if (failed) throw errorAtLine(line, `git ${args[0]} failed: ${stderr.trim().split('\n')[0]}`);
    return stdout;
  };
  await git('init', '--quiet', '--template=');
  await git('remote', 'add', '--', 'origin', url);
  await git('fetch', '--quiet', '--depth=1', '--', 'origin', ref);
  const [commit = '', fetched = ''] = (await git('rev-parse', 'FETCH_HEAD^{commit}', 'FETCH_HEAD')).split(
    '\n',
  );
  if (![commit, fetched].some((id) => id.startsWith(checksum)))
    throw errorAtLine(line, `${ref} is the commit ${commit}, but --checksum expects ${checksum}`);
  // Builds keep the directory for `git describe`, which needs the tag.
  const head = await readFile(join(directory, '.git/FETCH_HEAD'), 'utf8');
  const [, tag] = /\ttag '([^']+)' of /.exec(head) ?? [];
  if (tag) await git('update-ref', `refs/tags/${tag}`, fetched);
  await git('checkout', '--quiet', commit);
  await git('submodule', '--quiet', 'update', '--init', '--recursive', '--depth=1');
  if (!keepsGitDirectory) await rm(join(directory, '.git'), { recursive: true });
}
