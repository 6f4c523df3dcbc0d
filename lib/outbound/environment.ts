/**
 * The environment variables that configure connections to hosts outside the cluster: the proxy and the
 * trusted CAs.
 */

export type Environment = Readonly<Record<string, string | undefined>>;

/** These variables also have a lowercase form. If both forms are set, the uppercase one applies, as in Go. */
const proxyVariables = ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY'] as const;
export const caVariables = ['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE', 'SSL_CERT_DIR'] as const;
const variables = [...proxyVariables, 'GANTRY_PROXY_TRUSTED_HOSTS', ...caVariables] as const;

export type OutboundVariables = Partial<Record<(typeof variables)[number], string>>;

/** Returns the outbound variables that are set in `env`, including empty ones, under their uppercase names. */
export function outboundVariables(env: Environment = process.env): OutboundVariables {
  const found: OutboundVariables = {};
  for (const name of variables) {
    const lowercase = proxyVariables.some((each) => each === name) ? env[name.toLowerCase()] : undefined;
    const value = env[name] || (lowercase ?? env[name]);
    if (value !== undefined) found[name] = value;
  }
  return found;
}

/** Adds the lowercase proxy variables, for programs such as curl and wget that read only that form. */
export function inBothCases(given: OutboundVariables): Record<string, string> {
  const all: Record<string, string> = { ...given };
  for (const name of proxyVariables) if (given[name] !== undefined) all[name.toLowerCase()] = given[name];
  return all;
}

export function isOutboundVariable(name: string): boolean {
  return Object.keys(outboundVariables({ [name]: '' })).length > 0;
}
