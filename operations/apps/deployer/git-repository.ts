/** Reads a remote Git repository with the real git, and checks out one commit at a time. */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { GitSource } from '../../../api/kinds/applications/application-shapes.ts';
import { otherBranches, type RemoteHeads, refsNamed } from '../../../api/kinds/applications/git-refs.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { didYouMean, suggestionText } from '../../../api/meta/field-path.ts';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import type { AppAccess } from '../app-access.ts';
import { runTool, type ToolContext } from '../render/run-tool.ts';

export interface Commit {
  commit: string;
  subject: string;
  author: string;
}

const listTimeoutMs = 60_000;
const localRef = 'refs/gantry/head';
/** A clone keeps the objects of each commit that it has fetched, so it is replaced after this many. */
const checkoutsPerClone = 10;

export class GitRepository {
  /** The root of the checkout. It has no `.git`, so that a build context depends only on the commit's files. */
  readonly directory: string;
  readonly #home: string;
  readonly #env: ToolContext['env'];
  /** The variables that tell git where the repository and the checkout are. */
  readonly #places: Readonly<Record<string, string>>;
  /** The number of complete checkouts from the current clone. */
  #checkouts = 0;
  /** The contents of the submodules' `.git` files, by path. They exist only during a checkout. */
  readonly #submoduleLinks = new Map<string, string>();

  /** `home` is a directory that only this object uses. */
  constructor(home: string, env: ToolContext['env']) {
    this.directory = join(home, 'clone/source');
    this.#home = home;
    this.#env = env;
    this.#places = { GIT_DIR: join(home, 'clone/.git'), GIT_WORK_TREE: this.directory };
  }

  /** Throws ApiError if the server does not answer, or does not have exactly one such branch or tag. */
  async listRefs(access: AppAccess, source: GitSource): Promise<RemoteHeads> {
    const tool = { ...(await this.#remoteTool(access, source)), directory: this.#home };
    // Without these flags, the server also lists its pull requests. With them, it omits the default branch.
    const kinds = source.ref === undefined ? ['--symref'] : ['--heads', '--tags'];
    const { stdout } = await runTool(tool, ['git', 'ls-remote', ...kinds, '--', source.url], listTimeoutMs);
    // The flag `m` would also end a line at U+2028, which the name of a branch may contain.
    const lines = stdout.matchAll(/(?<=^|\n)([0-9a-f]{40,64})\t(\S+?)(?:\^\{\})?(?=\n|$)/g);
    const commits = new Map([...lines].map(([, commit = '', ref = '']) => [ref, commit]));
    const head = /^ref: (\S+)\tHEAD$/m.exec(stdout)?.[1] ?? 'HEAD';
    const [ref, other] = refsNamed({ commits, head }, source.ref);
    if (other !== undefined)
      throw new ApiError(
        'Conflict',
        `${source.url} has both a branch and a tag "${source.ref}"; delete one, or set spec.source.ref to ${ref} or ${other}`,
      );
    const branches = otherBranches({ commits, head }, ref);
    if (ref !== undefined) return { followed: { ref, commit: commits.get(ref)! }, branches };
    const problem =
      source.ref === undefined
        ? 'has no commit on its default branch; push one, or set spec.source.ref'
        : `has no branch or tag "${source.ref}"${suggestionText(didYouMean(source.ref, branches.keys()))}`;
    throw new ApiError('NotFound', `${source.url} ${problem}`);
  }

  /** Checks out the newest commit of the ref with its submodules, and removes all other files. */
  async checkOut(access: AppAccess, source: GitSource, ref: string): Promise<Commit> {
    const remote = await this.#remoteTool(access, source);
    const tool = { ...remote, env: { ...remote.env, ...this.#places } };
    const git = async (...args: string[]): Promise<string> => (await runTool(tool, ['git', ...args])).stdout;
    const earlier = this.#checkouts % checkoutsPerClone;
    // A git that was killed leaves lock files, so a checkout that fails is followed by a new clone.
    this.#checkouts = 0;
    if (earlier === 0) {
      await this.#clear();
      await git('init', '--quiet', '--template=');
    }
    for (const [path, text] of this.#submoduleLinks) await writeFile(path, text);
    this.#submoduleLinks.clear();
    await git('config', 'remote.origin.url', source.url);
    await git(
      'fetch',
      '--quiet',
      '--depth=1',
      '--no-tags',
      '--no-recurse-submodules',
      '--no-auto-gc',
      'origin',
      `+${ref}:${localRef}`,
    );
    await git('checkout', '--quiet', '--force', '--detach', localRef);
    await git('clean', '--quiet', '-ffdx');
    if (existsSync(join(this.directory, '.gitmodules'))) {
      await git('submodule', '--quiet', 'sync', '--recursive');
      await git('submodule', '--quiet', 'update', '--init', '--recursive', '--force');
      const folders = await git('submodule', '--quiet', 'foreach', '--recursive', 'printf "%s\\0" "$PWD"');
      for (const folder of folders.split('\0').slice(0, -1)) {
        const path = join(folder, '.git');
        this.#submoduleLinks.set(path, await readFile(path, 'utf8'));
        await rm(path);
      }
    }
    this.#checkouts = earlier + 1;
    const [commit = '', author = '', subject = ''] = (await git('log', '-1', '--format=%H%n%an%n%s')).split(
      '\n',
    );
    return { commit, author: author.slice(0, 100), subject: subject.slice(0, 200) };
  }

  /** Returns the files of the checkout that match a pathspec of git. */
  async files(signal: AbortSignal, pathspec: string): Promise<string[]> {
    const tool = { directory: this.directory, env: { ...this.#env, ...this.#places }, signal };
    const { stdout } = await runTool(tool, ['git', 'ls-files', '-z', '--', pathspec]);
    return stdout.split('\0').filter((file) => file !== '');
  }

  /** Deletes the clone, the checkout and the charts that Helm has downloaded. The process may be in `directory`. */
  async #clear(): Promise<void> {
    this.#submoduleLinks.clear();
    await mkdir(this.directory, { recursive: true });
    const files = (await readdir(this.directory)).map((name) => join('clone/source', name));
    // An earlier release kept the clone in `git` and `source`.
    for (const name of [...files, 'clone/.git', 'git', 'source', '.cache/helm'])
      await rm(join(this.#home, name), { recursive: true, force: true });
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
