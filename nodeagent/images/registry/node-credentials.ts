/**
 * Reads the node's own registry credentials on every pull. They come from the Docker config file that
 * `--registry-auth` specifies. If that file configures credential helpers (docker-credential-<name>), they
 * are queried too.
 */
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { defaultRegistry, type ImageName } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Credential, credentialOf } from '../../../api/registry/credentials.ts';
import { type DockerConfig, parseDockerConfig } from '../../../api/registry/docker-config.ts';
import { messageOf } from '../../../lib/errors.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { type CommandOutcome, toolEnvironment, tryCommand } from '../../command.ts';

const helperTimeoutMs = 30_000;
/**
 * A Docker credential helper returns this special username when the secret is an identity token rather than a
 * password.
 */
const tokenUser = '<token>';

/**
 * Returns the node's credentials. Throws ApiError ServiceUnavailable if the file is invalid or a credential
 * helper fails.
 */
export async function nodeRegistryCredentials(
  file: string | undefined,
  { registry }: Pick<ImageName, 'registry'>,
): Promise<Credential[]> {
  if (file === undefined) return [];
  try {
    const { logins, helpers } = parseDockerConfig(await readFile(file, 'utf8'));
    const kept = await credentialFromHelper(helpers, registry, (program, input) =>
      tryCommand(program, ['get'], {
        input,
        timeoutMs: helperTimeoutMs,
        env: { ...toolEnvironment, HOME: homedir() },
      }),
    );
    return kept ? [kept, ...logins] : logins;
  } catch (error) {
    const problem = messageOf(error);
    throw new ApiError(
      'ServiceUnavailable',
      `failed to read the node's registry credentials (--registry-auth): ${problem}`,
    );
  }
}

/** Asks the registry's helper, if it has one. `run` runs `PROGRAM get` with the input. Throws if the helper fails. */
export async function credentialFromHelper(
  { byHost, other }: DockerConfig['helpers'],
  registry: string,
  run: (program: string, input: string) => Promise<CommandOutcome>,
): Promise<Credential | undefined> {
  // Docker stores Docker Hub credentials under the legacy v1 index URL.
  const server = registry === defaultRegistry ? `https://index.${defaultRegistry}/v1/` : registry;
  const name = byHost[registry] ?? byHost[server] ?? other;
  if (name === undefined || name === '') return undefined;
  if (!/^[\w.-]+$/.test(name))
    throw new Error(`${JSON.stringify(name)} is not a valid credential helper name`);
  const { exitCode, stdout, stderr } = await run(`docker-credential-${name}`, server);
  if (exitCode === 0) return credentialIn(stdout, server);
  // The helper has no credentials for this registry, but an anonymous pull may still work.
  if (/credentials not found/i.test(stdout)) return undefined;
  throw new Error(`docker-credential-${name}: ${stdout.trim() || stderr.trim() || `exit ${exitCode}`}`);
}

function credentialIn(answer: string, server: string): Credential | undefined {
  // The message of a JSON syntax error would quote the secret.
  const fields = tryParseJson<{ Username?: string; Secret?: string }>(answer);
  if (!fields) throw new Error('the credential helper did not print JSON');
  const { Username: username, Secret: secret } = fields;
  return credentialOf(
    server,
    username === tokenUser ? { identitytoken: secret } : { username, password: secret },
  );
}
