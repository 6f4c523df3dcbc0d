/**
 * Reads the OpenID Connect client secrets for the dashboard's login. They come directly from the API server's
 * authentication configuration file, because the API server publishes only the public settings.
 */
import { readFile } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Provider } from '../../client/access/provider-login.ts';
import { hasCode } from '../../lib/errors.ts';

interface AuthenticationConfiguration {
  jwt?: { issuer?: { url?: string }; login?: { clientSecret?: string } }[];
}

/** Adds each provider's client secret, if `file` exists and has one. */
export async function withClientSecrets(
  providers: Provider[],
  file: string | undefined,
): Promise<Provider[]> {
  if (file === undefined || providers.length === 0) return providers;
  const { default: yaml } = await import('yaml');
  try {
    const { jwt = [] } = yaml.parse(await readFile(file, 'utf8')) as AuthenticationConfiguration;
    return providers.map((provider) => ({
      ...provider,
      clientSecret: jwt.find(({ issuer }) => issuer?.url === provider.url)?.login?.clientSecret,
    }));
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return providers;
    // Leave out the cause: anonymous users see this message, and a YAML error would quote the file's secrets.
    throw new ApiError(
      'ServiceUnavailable',
      'the dashboard cannot read the authentication configuration file',
    );
  }
}
