/**
 * `gantry login` obtains tokens from the cluster's OpenID Connect provider and configures the kubeconfig
 * context to use them. `gantry credential` is the exec credential plugin that refreshes the tokens and passes
 * them to kubectl and other clients.
 */
import { existsSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { KubeconfigUser } from '../../client/access/kubeconfig-fields.ts';
import { logInWith, type Provider, providersOf, renewTokens } from '../../client/access/provider-login.ts';
import { isHttpsUrl } from '../../lib/https-url.ts';
import { type LoginSettings, loginProblems } from '../../lib/login-settings.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';
import { TokenCache, tokenExpiryMs } from './token-cache.ts';

export interface ProviderOptions {
  issuerUrl?: string;
  clientId?: string;
  caData?: string;
}

interface LoginOptions extends ProviderOptions {
  device?: boolean;
  clientSecret?: string;
  redirectUrl?: string;
  scopes?: string;
  authParameters?: string;
}

export const login: CommandFunction<LoginOptions> = async (context, _args, options) => {
  const { io, signal, env } = context;
  const settings = settingsOf(options);
  const [{ cluster, namespace, contextName }, http, { putContextUser }] = await Promise.all([
    context.session(),
    import('../../client/http-client.ts'),
    import('../../client/access/kubeconfig-file.ts'),
  ]);
  // Connect anonymously, because the context's current credentials may have expired.
  const providers = await http.withClient({ ...cluster, namespace }, providersOf);
  const chosen = chosenProvider(providers, options);
  const cache = new TokenCache(chosen, env);
  const clientSecret =
    options.clientSecret ?? env['GANTRY_OIDC_CLIENT_SECRET'] ?? (await cache.read())?.clientSecret;
  const provider = { ...chosen, ...settings, clientSecret };
  const showInstructions = (text: string): void => io.err(text);
  const tokens = await logInWith(provider, { signal, device: options.device ?? false, showInstructions });
  await cache.write({ ...tokens, clientSecret });
  const user = userEntry(provider);
  for (const file of context.kubeconfigFiles)
    if (contextName !== undefined && existsSync(file) && (await putContextUser(file, contextName, user))) {
      io.out(
        `Logged in. Both gantry and kubectl now use this login for context ${contextName} in ${file}.\n`,
      );
      return 0;
    }
  throw new ApiError('NotFound', 'cannot save the login: no kubeconfig context found');
};

const settingFlags = { scopes: '--scopes', redirectUrl: '--redirect-url', parameters: '--auth-parameters' };

/** Returns the settings that override those of the cluster. Throws UsageError if one is invalid. */
function settingsOf({ scopes, redirectUrl, authParameters }: LoginOptions): LoginSettings {
  const settings = {
    ...(scopes === undefined ? {} : { scopes: scopes.split(/[\s,]+/).filter(Boolean) }),
    ...(redirectUrl === undefined ? {} : { redirectUrl }),
    ...(authParameters === undefined
      ? {}
      : { parameters: Object.fromEntries(new URLSearchParams(authParameters)) }),
  };
  const [problem] = loginProblems(settings);
  if (problem) throw new UsageError(`${settingFlags[problem.setting]}: ${problem.message}`);
  return settings;
}

/**
 * Chooses one of the OpenID Connect providers that the API server advertises. The --issuer-url and
 * --client-id flags override the advertised values.
 */
function chosenProvider(
  known: readonly Provider[],
  { issuerUrl, clientId, caData }: ProviderOptions,
): Provider {
  const matching = known.filter(({ url }) => issuerUrl === undefined || url === issuerUrl);
  const [found, ...others] = matching;
  if (found && others.length === 0) return clientId === undefined ? found : { ...found, clientId };
  if (issuerUrl !== undefined && clientId !== undefined) return providerOf({ issuerUrl, clientId, caData });
  if (known.length === 0)
    throw new ApiError(
      'NotFound',
      'the cluster has no OpenID Connect provider; start its API server with --oidc-issuer-url',
    );
  throw new UsageError(
    `choose an OpenID Connect provider with --issuer-url, one of: ${known.map(({ url }) => url).join(', ')}`,
  );
}

function providerOf({
  issuerUrl: url,
  clientId,
  caData,
}: Partial<Record<keyof ProviderOptions, string | undefined>>): Provider {
  if (!url || !clientId) throw new UsageError('--issuer-url and --client-id are required');
  if (!isHttpsUrl(url)) throw new UsageError('--issuer-url: must be an https URL');
  return {
    url,
    clientId,
    ...(caData ? { certificateAuthority: Buffer.from(caData, 'base64').toString() } : {}),
  };
}

function userEntry({ url, clientId, certificateAuthority: ca }: Provider): KubeconfigUser {
  const args = ['credential', '--issuer-url', url, '--client-id', clientId];
  if (ca !== undefined) args.push('--ca-data', Buffer.from(ca).toString('base64'));
  return {
    exec: {
      apiVersion: 'client.authentication.k8s.io/v1',
      command: 'gantry',
      args,
      interactiveMode: 'Never',
      installHint: 'the gantry command must be on your PATH; install Gantry or its npm package',
    },
  };
}

/** Prints an ExecCredential. Throws ApiError Unauthorized if the user must log in again. */
export const credential: CommandFunction<ProviderOptions> = async ({ io, clock, env }, _args, options) => {
  const provider = providerOf(options);
  const tokens = await new TokenCache(provider, env).current(clock.now(), async (old) => {
    if (!old?.refreshToken) throw new ApiError('Unauthorized', "the login has expired; run 'gantry login'");
    const { refreshToken, clientSecret } = old;
    const renewed = await renewTokens({ ...provider, clientSecret }, refreshToken).catch((error: unknown) => {
      throw new ApiError('Unauthorized', `${(error as Error).message}; run 'gantry login'`, {}, error);
    });
    return { ...renewed, clientSecret };
  });
  const status = { token: tokens.idToken, expirationTimestamp: timestamp(tokenExpiryMs(tokens)) };
  io.out(
    `${JSON.stringify({ apiVersion: 'client.authentication.k8s.io/v1', kind: 'ExecCredential', status })}\n`,
  );
  return 0;
};
