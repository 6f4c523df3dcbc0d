/** Reads a remote Git repository with the real git, and checks out one commit at a time. */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { GitSource } from '../../../api/kinds/applications/application-shapes.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { didYouMean, suggestionText } from '../../../api/meta/field-path.ts';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import type { AppAccess } from '../app-access.ts';
import { runTool, type ToolContext } from '../render/run-tool.ts';

export interface RemoteRefs {
  /** The full name and the commit of the branch or tag that the application follows. */
  followed: { ref: string; commit: string };
  /** The commit of every other branch, by its name. */
  branches: Map<string, string>;
}

export interface Commit {
  commit: string;
  subject: string;
  author: string;
}

const listTimeoutMs = 60_000;
const localRef = 'refs/gantry/head';

/** A full name means only that ref, because a branch can be named `refs/tags/v1`. */
function fullNamesOf(ref: string): string[] {
  return ref.startsWith('refs/') ? [ref] : [`refs/heads/${ref}`, `refs/tags/${ref}`];
}

export class GitRepository {
  /** The root of the checkout. The repository itself is elsewhere, so that no build context contains it. */
  readonly directory: string;
  readonly #home: string;
  readonly #env: ToolContext['env'];

  /** `home` is a directory that only this object uses. */
  constructor(home: string, env: ToolContext['env']) {
    this.directory = join(home, 'source');
    this.#home = home;
    this.#env = env;
  }

  /** Throws ApiError if the server does not answer, or does not have exactly one such branch or tag. */
  async listRefs(access: AppAccess, source: GitSource): Promise<RemoteRefs> {
    const tool = { ...(await this.#remoteTool(access, source)), directory: this.#home };
    // Without these flags, the server also lists its pull requests. With them, it omits the default branch.
    const kinds = source.ref === undefined ? ['--symref'] : ['--heads', '--tags'];
    const { stdout } = await runTool(tool, ['git', 'ls-remote', ...kinds, '--', source.url], listTimeoutMs);
    // The flag `m` would also end a line at U+2028, which the name of a branch may contain.
    const lines = stdout.matchAll(/(?<=^|\n)([0-9a-f]{40,64})\t(\S+?)(?:\^\{\})?(?=\n|$)/g);
    const commits = new Map([...lines].map(([, commit = '', ref = '']) => [ref, commit]));
    const head = /^ref: (\S+)\tHEAD$/m.exec(stdout)?.[1] ?? 'HEAD';
    const candidates = source.ref === undefined ? [head] : fullNamesOf(source.ref);
    const [ref, other] = candidates.filter((each) => commits.has(each));
    if (other !== undefined)
      throw new ApiError(
        'Conflict',
        `${source.url} has both a branch and a tag "${source.ref}"; delete one, or set spec.source.ref to ${ref} or ${other}`,
      );
    const branches = new Map(
      [...commits].flatMap(([name, commit]) =>
        name !== ref && name.startsWith('refs/heads/') ? [[name.slice(11), commit] as const] : [],
      ),
    );
    if (ref !== undefined) return { followed: { ref, commit: commits.get(ref)! }, branches };
    const problem =
      source.ref === undefined
        ? 'has no commit on its default branch; push one, or set spec.source.ref'
        : `has no branch or tag "${source.ref}"${suggestionText(didYouMean(source.ref, branches.keys()))}`;
    throw new ApiError('NotFound', `${source.url} ${problem}`);
  }

  /** Checks out the newest commit of the ref with its submodules, and removes all other files. */
  async checkOut(access: AppAccess, source: GitSource, ref: string): Promise<Commit> {
    const tool = await this.#remoteTool(access, source);
    const git = async (...args: string[]): Promise<string> => (await runTool(tool, ['git', ...args])).stdout;
    await mkdir(this.directory, { recursive: true });
    try {
      if (!existsSync(join(this.directory, '.git')))
        await git('init', '--quiet', `--separate-git-dir=${join(this.#home, 'git')}`);
      await git('config', 'remote.origin.url', source.url);
      await git(
        'fetch',
        '--quiet',
        '--depth=1',
        '--no-tags',
        '--no-recurse-submodules',
        'origin',
        `+${ref}:${localRef}`,
      );
      await git('checkout', '--quiet', '--force', '--detach', localRef);
      await git('clean', '--quiet', '-ffdx');
      if (existsSync(join(this.directory, '.gitmodules'))) {
        await git('submodule', '--quiet', 'sync', '--recursive');
        await git('submodule', '--quiet', 'update', '--init', '--recursive', '--force');
      }
    } catch (error) {
      // A git that was killed leaves lock files, so start afresh next time.
      for (const name of ['source/.git', 'git'])
        await rm(join(this.#home, name), { recursive: true, force: true });
      throw error;
    }
    const [commit = '', author = '', subject = ''] = (await git('log', '-1', '--format=%H%n%an%n%s')).split(
      '\n',
    );
    return { commit, author: author.slice(0, 100), subject: subject.slice(0, 200) };
  }

  /** Returns the files of the checkout that match a pathspec of git. */
  async files(signal: AbortSignal, pathspec: string): Promise<string[]> {
    const tool = { directory: this.directory, env: this.#env, signal };
    const { stdout } = await runTool(tool, ['git', 'ls-files', '-z', '--', pathspec]);
    return stdout.split('\0').filter((file) => file !== '');
  }

  /** Passes the credentials in variables and private files, so that no command line or message has them. */
  async #remoteTool(
    { client, namespace, signal }: AppAccess,
    { url, secretName }: GitSource,
  ): Promise<ToolContext> {
    const data =
      secretName === undefined
        ? {}
        : ((await client.get(Secret, { namespace, name: secretName })).data ?? {});
    const text = (key: string): string | undefined =>
      data[key] && Buffer.from(data[key], 'base64').toString().trim();
    const file = async (key: string): Promise<string> => {
      const path = join(this.#home, key);
      const draft = `${path}.${randomUUID()}`;
      await writeFile(draft, `${text(key)?.replaceAll('\r', '')}\n`, { mode: 0o600 });
      await rename(draft, path);
      return path;
    };
    const isHttp = /^https?:/.test(url);
    const required = isHttp
      ? [text('ca.crt') ? 'ca.crt' : 'password']
      : url.startsWith('git:')
        ? []
        : ['ssh-privatekey', 'known_hosts'];
    const missing = secretName === undefined && isHttp ? [] : required.filter((key) => !text(key));
    if (missing.length > 0)
      throw new ApiError(
        'BadRequest',
        `${url} needs ${missing.join(' and ')} in the Secret that spec.source.secretName names`,
      );
    const env: Record<string, string | undefined> = {
      ...this.#env,
      GIT_TERMINAL_PROMPT: '0',
      GIT_ALLOW_PROTOCOL: 'https:http:ssh:git',
      LC_ALL: 'C',
    };
    if (text('ca.crt')) env['GIT_SSL_CAINFO'] = await file('ca.crt');
    if (isHttp && text('password'))
      Object.assign(env, {
        GIT_CONFIG_COUNT: '1',
        GIT_CONFIG_KEY_0: `credential.${new URL(url).origin}.helper`,
        GIT_CONFIG_VALUE_0:
          '!f() { printf "username=%s\\npassword=%s\\n" "$GANTRY_GIT_USER" "$GANTRY_GIT_PASSWORD"; }; f',
        GANTRY_GIT_USER: text('username') ?? 'git',
        GANTRY_GIT_PASSWORD: text('password'),
      });
    if (text('ssh-privatekey') && text('known_hosts')) {
      const options = [
        'BatchMode=yes',
        'IdentitiesOnly=yes',
        'StrictHostKeyChecking=yes',
        `UserKnownHostsFile=${await file('known_hosts')}`,
      ];
      const words = [
        'ssh',
        '-F',
        'none',
        '-i',
        await file('ssh-privatekey'),
        ...options.map((option) => `-o${option}`),
      ];
      env['GIT_SSH_COMMAND'] = words.map(shellQuoted).join(' ');
    }
    return { directory: this.directory, env, signal };
  }
}
