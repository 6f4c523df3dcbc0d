/**
 * Finds the credentials that `docker login`, `buildah login` or `podman login` saved, in files or with a credential
 * helper. Under sudo, the login of the user who ran sudo counts too.
 */
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Credential } from '../../../api/registry/credentials.ts';
import { parseDockerConfig } from '../../../api/registry/docker-config.ts';
import { messageOf, undefinedIfCode } from '../../../lib/errors.ts';
import type { Environment } from '../../../lib/outbound/environment.ts';
import { startInGroup } from '../../../lib/process-group.ts';
import type { CommandOutcome } from '../../command.ts';
import { credentialFromHelper } from './node-credentials.ts';

interface LoginFile {
  path: string;
  /** The user who runs the file's credential helpers, if that is not the current user. */
  owner?: { uid: number; gid: number; home: string };
}

interface LoginOptions {
  env: Environment;
  signal: AbortSignal;
  onOutput: (line: string) => void;
  /** The default is long enough to unlock a keychain. */
  helperTimeoutMs?: number;
}

export function homeOf(env: Environment): string {
  return env['HOME'] || env['USERPROFILE'] || homedir();
}

/** A file or helper that fails causes only a warning, because most images need no login. */
export async function userLogins(
  registries: readonly string[],
  options: LoginOptions,
): Promise<Credential[]> {
  const { env, signal, onOutput } = options;
  const found: Credential[] = [];
  for (const { path, owner } of await loginFiles(env)) {
    const run = (program: string, input: string) => runHelper(program, input, { ...options, owner });
    try {
      const text = await readFile(path, 'utf8').catch(undefinedIfCode('ENOENT', 'ENOTDIR', 'EACCES'));
      if (text === undefined) continue;
      const { logins, helpers } = parseDockerConfig(text);
      // A helper's credentials take precedence, and those in the file still count if the helper fails.
      const position = found.length;
      found.push(...logins);
      for (const registry of new Set(registries)) {
        const login = await credentialFromHelper(helpers, registry, run);
        if (login) found.splice(position, 0, login);
      }
    } catch (error) {
      signal.throwIfAborted();
      onOutput(`Warning: cannot use the registry login of ${path}: ${messageOf(error)}`);
    }
  }
  return found;
}

async function runHelper(
  program: string,
  input: string,
  { env, signal, owner, helperTimeoutMs = 60_000 }: LoginOptions & Pick<LoginFile, 'owner'>,
): Promise<CommandOutcome> {
  const { execa } = await import('execa');
  const { child, stoppedBy } = startInGroup(
    { timeoutMs: helperTimeoutMs, signal, graceMs: 1000, mayPrompt: true },
    (group) =>
      execa(program, ['get'], {
        ...group,
        input,
        env: owner ? { ...env, HOME: owner.home, XDG_RUNTIME_DIR: `/run/user/${owner.uid}` } : env,
        ...(owner && { uid: owner.uid, gid: owner.gid }),
        reject: false,
      }),
  );
  const { exitCode, stdout = '', stderr = '', code } = await child;
  const isLate = stoppedBy() === 'timeout';
  const failure = (code === 'ENOENT' && 'it is not on the PATH') || (isLate && 'it did not respond');
  return failure ? { exitCode: undefined, stdout: '', stderr: failure } : { exitCode, stdout, stderr };
}

async function loginFiles(env: Environment): Promise<LoginFile[]> {
  const home = homeOf(env);
  const runtime = env['XDG_RUNTIME_DIR'];
  const paths = [
    env['REGISTRY_AUTH_FILE'],
    process.platform === 'linux' &&
      (runtime ? join(runtime, 'containers/auth.json') : `/run/containers/${process.getuid?.()}/auth.json`),
    join(env['XDG_CONFIG_HOME'] || join(home, '.config'), 'containers', 'auth.json'),
    join(env['DOCKER_CONFIG'] || join(home, '.docker'), 'config.json'),
    join(home, '.dockercfg'),
  ];
  const owner = await sudoUser(env);
  const invoking = owner
    ? [
        `/run/user/${owner.uid}/containers/auth.json`,
        join(owner.home, '.config', 'containers', 'auth.json'),
        join(owner.home, '.docker', 'config.json'),
      ]
    : [];
  const own = paths.flatMap((path) => (path && !invoking.includes(path) ? [{ path }] : []));
  return [...own, ...invoking.map((path) => ({ path, owner }))];
}

async function sudoUser(env: Environment): Promise<LoginFile['owner']> {
  const [uid, gid] = [Number(env['SUDO_UID']), Number(env['SUDO_GID'])];
  if (process.getuid?.() !== 0 || !(uid > 0 && gid >= 0)) return undefined;
  // Only recent versions of sudo set SUDO_HOME.
  const accounts = (await readFile('/etc/passwd', 'utf8').catch(() => '')).split('\n');
  const home =
    env['SUDO_HOME'] || accounts.map((line) => line.split(':')).find((fields) => fields[2] === `${uid}`)?.[5];
  return home ? { uid, gid, home } : undefined;
}
