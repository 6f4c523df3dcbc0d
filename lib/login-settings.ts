/** The settings of an OpenID Connect login that differ between providers, and their validation. */

export interface LoginSettings {
  /** The scopes to request besides `openid`. If unset, the usual scopes that the provider advertises are requested. */
  scopes?: string[];
  /** The loopback URL at which `gantry login` receives the provider's redirect. Without a port, any free port is used. */
  redirectUrl?: string;
  /** Additional parameters of the authorization request, such as `prompt`. */
  parameters?: Record<string, string>;
}

/** The parameters that the login sets itself. */
const reservedParameters =
  /^(client_id|client_secret|response_type|response_mode|redirect_uri|scope|state|nonce|code_challenge(_method)?)$/;

/** Returns each invalid setting with the reason. */
export function loginProblems({
  scopes = [],
  redirectUrl,
  parameters = {},
}: LoginSettings): { setting: keyof LoginSettings; message: string }[] {
  const badScopes = scopes.filter((scope) => !/^[!#-[\]-~]+$/.test(scope));
  const reserved = Object.keys(parameters).filter((name) => reservedParameters.test(name));
  const problems = {
    scopes: badScopes.length > 0 && `${JSON.stringify(badScopes[0])} is not a valid scope`,
    redirectUrl:
      redirectUrl !== undefined &&
      !isLoopbackUrl(redirectUrl) &&
      `must be an http URL on localhost, 127.0.0.1 or [::1] without a query, such as http://localhost:8000/callback, not ${JSON.stringify(redirectUrl)}`,
    parameters: reserved.length > 0 && `cannot set ${reserved.join(', ')}, which the login sets itself`,
  };
  return Object.entries(problems).flatMap(([setting, message]) =>
    message ? [{ setting: setting as keyof LoginSettings, message }] : [],
  );
}

function isLoopbackUrl(text: string): boolean {
  return /^http:\/\/(localhost|127\.0\.0\.1|\[::1\])(:\d+)?(\/[^?#\s]*)?$/.test(text) && URL.canParse(text);
}
