/**
 * The node's own logins: the Docker configuration that --registry-auth names, read at every pull, and what the programs it
 * names say (docker-credential-<name>, as `docker login` uses them).
 */
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { defaultRegistry, type ImageName } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { messageOf } from '../../../lib/errors.ts';
import { toolEnvironment, tryCommand } from '../../command.ts';
import { type Credential, credentialOf } from './credentials.ts';
import { type DockerConfig, parseDockerConfig } from './docker-config.ts';

const helperTimeoutMs = 30_000;
/** What a helper gives as the user's name when the password is an identity token. */
const tokenUser = '<token>';

/** Throws ApiError ServiceUnavailable when the file is there and wrong, or a program fails. */
export async function nodeLogins(
  file: string | undefined,
  { registry }: Pick<ImageName, 'registry'>,
): Promise<Credential[]> {
  if (file === undefined) return [];
  try {
    const { logins, helpers } = parseDockerConfig(await readFile(file, 'utf8'));
    const kept = await loginKept(helpers, registry);
    return kept ? [kept, ...logins] : logins;
  } catch (error) {
    const problem = messageOf(error);
    throw new ApiError('ServiceUnavailable', `the node's own registry logins: ${problem}`);
  }
}

async function loginKept(
  { byHost, other }: DockerConfig['helpers'],
  registry: string,
): Promise<Credential | undefined> {
  // Docker knows its own registry by an address of its first years.
  const server = registry === defaultRegistry ? `https://index.${defaultRegistry}/v1/` : registry;
  const name = byHost[registry] ?? byHost[server] ?? other;
  if (name === undefined) return undefined;
  if (!/^[\w.-]+$/.test(name)) throw new Error(`${JSON.stringify(name)} is no name of a credential helper`);
  const { exitCode, stdout, stderr } = await tryCommand(`docker-credential-${name}`, ['get'], {
    input: server,
    timeoutMs: helperTimeoutMs,
    env: { ...toolEnvironment, HOME: homedir() },
  });
  if (exitCode === 0) return credentialIn(stdout, server);
  // It has none for this registry: others may be asked by nobody in particular.
  if (/credentials not found/i.test(stdout)) return undefined;
  throw new Error(`docker-credential-${name}: ${stdout.trim() || stderr.trim() || `exit ${exitCode}`}`);
}

function credentialIn(answer: string, server: string): Credential | undefined {
  const { Username: username, Secret: secret } = JSON.parse(answer);
  return credentialOf(
    server,
    username === tokenUser ? { identitytoken: secret } : { username, password: secret },
  );
}
